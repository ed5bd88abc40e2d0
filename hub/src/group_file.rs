//! The options that a hub keeps in its data folder: the secrets that a standalone hub makes, or that a new hub gets for its code.
//!
//! Flags, the environment and `--config` override them. A secret that is overridden is also replaced in the file.

use std::{
    fs::{self, File},
    io,
    path::Path,
    time::Duration,
};

use anyhow::{Context, bail, ensure};
use data_encoding::HEXLOWER;
use loop_hub::{
    config::{HubConfig, Options, data_dir},
    recovery::{Lock, RECOVER, noted_hubs},
    run::claim_format,
};
use loop_net::{
    channel,
    io::Io,
    join_code::{JoinCode, restore, wrong_link},
    private_file,
    tls::{Client, Insecure, PlainText, is_this_machine},
};
use loop_proto::{
    credentials::with_join_token,
    hub_folder::{ADMIN_TOKEN_FILE, GROUP_FILE, LOG_FOLDER, NO_GROUP_FILE},
    v1::{self, enrolment_service_client::EnrolmentServiceClient},
};
use loop_raft_store::log_store::REPLACE;
use sha2::{Digest, Sha256};
use tokio::{runtime::Builder, time::timeout};

/// A secret by which this hub can redeem its code again, if it stops before the answer is on its disk.
const CLAIM_FILE: &str = "hub-code-claim";
/// How long one hub may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// People edit this file by hand, and a recovery would cost the secrets in it.
const UNDO: &str = "If you have edited or moved it, correct that";

const HEADER: &str = "# Written by loop-hub. It holds the secrets of the group: keep it to yourself.\n";

/// The options of the data folder; `None`: this hub keeps none there. If the file is yet to be made and `is_dry_run`, they are
/// placeholders: nothing is written, and no code is spent.
pub fn load(given: &Options, is_dry_run: bool) -> anyhow::Result<Option<Options>> {
    let dir = data_dir(given);
    let path = dir.join(GROUP_FILE);
    match read(given)? {
        Stored::Intact(stored) if is_dry_run => return Ok(Some(*stored)),
        Stored::Intact(stored) => return replace_secrets(*stored, given, &path).map(Some),
        Stored::Damaged(damage) if is_of_group(&dir) => {
            bail!("{damage}. {UNDO}. Otherwise replace this hub: {REPLACE}")
        }
        Stored::Damaged(damage) => bail!("{damage}. {UNDO}. Otherwise {RECOVER}"),
        Stored::None => {}
    }
    let is_standalone = given.standalone == Some(true);
    if !is_standalone && given.join_code.is_none() {
        return Ok(None);
    }
    let made = Options {
        standalone: given.standalone,
        node_id: (!is_standalone).then_some(1),
        group_secret: Some(given.group_secret.clone().unwrap_or_else(new_secret)),
        admin_token: Some(given.admin_token.clone().unwrap_or_else(new_secret)),
        ..Options::default()
    };
    // A mistake in the other options must not spend the code.
    let config = HubConfig::try_from(given.clone().or(made.clone()))?;
    let invitation =
        given.join_code.as_deref().map(|code| Invitation::read(code, given, &config)).transpose()?;
    if is_dry_run {
        return Ok(Some(made));
    }
    claim_format(&dir).with_context(|| format!("cannot open the data in {}", dir.display()))?;
    let stored = invitation.map_or(Ok(made), |invitation| invitation.redeem(&dir))?;
    let text = format!("{HEADER}{}", stored.to_toml()?);
    private_file::replace(&path, text.as_bytes())
        .with_context(|| format!("cannot write {}", path.display()))?;
    private_file::remove(&dir.join(CLAIM_FILE))?;
    Ok(Some(stored))
}

/// Stores the secrets that the operator has changed. Otherwise a start without the option would bring a leaked one back.
fn replace_secrets(mut stored: Options, given: &Options, path: &Path) -> anyhow::Result<Options> {
    let former = stored.to_toml()?;
    let mut replaced = Vec::new();
    for (option, old, new) in [
        ("--group-secret", &mut stored.group_secret, &given.group_secret),
        ("--admin-token", &mut stored.admin_token, &given.admin_token),
        ("--join-token", &mut stored.join_token, &given.join_token),
        ("--smtp-url", &mut stored.smtp_url, &given.smtp_url),
    ] {
        if old.is_some() && new.is_some() && old != new {
            old.clone_from(new);
            replaced.push(option);
        }
    }
    if replaced.is_empty() {
        return Ok(stored);
    }
    if replaced.contains(&"--group-secret") {
        stored.group_secret_old = None;
    }

    // A start that fails for a bad option, or because the hub still runs, must not cost the only copy of a secret.
    let config = HubConfig::try_from(given.clone().or(stored.clone()))?;
    let text = format!("{HEADER}{}", stored.to_toml()?);
    // The new secret may be a mistake, so the former ones stay in a file that no start reads.
    let mut former_paths =
        (1_u64..=u64::MAX).map(|number| path.with_extension(format!("replaced-{number}.toml")));
    let former_path = former_paths.find(|path| !path.exists()).context("no file name is free")?;
    let written = Lock::take(&config.data_dir).and_then(|_lock| {
        private_file::replace(&former_path, former.as_bytes())?;
        Ok(private_file::replace(path, text.as_bytes())?)
    });
    let options = replaced.join(" and ");
    match written {
        Ok(()) => eprintln!(
            "loop-hub: {} now has the new {options}. Delete {}, which has the former secrets, once all works",
            path.display(),
            former_path.display()
        ),
        Err(error) => eprintln!("loop-hub: {} still has the old {options}: {error:#}", path.display()),
    }
    Ok(stored)
}

/// Changes the file of a hub that is running.
pub fn change(dir: &Path, change: impl FnOnce(&mut Options)) -> io::Result<()> {
    let path = dir.join(GROUP_FILE);
    let mut stored = Options::from_file(&path).map_err(io::Error::other)?;
    change(&mut stored);
    private_file::replace(
        &path,
        format!("{HEADER}{}", stored.to_toml().map_err(io::Error::other)?).as_bytes(),
    )
}

/// What the data folder has of the file.
enum Stored {
    None,
    Intact(Box<Options>),
    Damaged(String),
}

fn read(given: &Options) -> anyhow::Result<Stored> {
    let dir = data_dir(given);
    let path = dir.join(GROUP_FILE);
    let damaged =
        |how: &str| Stored::Damaged(format!("{}, which holds the group's secrets, {how}", path.display()));
    if !path.exists() {
        // A hub that writes its token had this file, unless it says otherwise. New secrets would lock out its peers and the other hubs.
        let had_it = dir.join(ADMIN_TOKEN_FILE).exists()
            && dir.join(LOG_FOLDER).exists()
            && !dir.join(NO_GROUP_FILE).exists();
        return Ok(if had_it && given.group_secret.is_none() { damaged("is missing") } else { Stored::None });
    }
    File::open(&path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(match Options::from_file(&path) {
        Err(error) => damaged(&format!("is damaged: {error}")),
        Ok(stored)
            if stored.group_secret.is_none() && given.group_secret.is_none() && stored.join.is_none() =>
        {
            damaged("is cut short")
        }
        Ok(stored) => Stored::Intact(Box::new(stored)),
    })
}

fn is_of_group(dir: &Path) -> bool {
    noted_hubs(dir).is_some_and(|hubs| hubs.contains(','))
}

/// Gives a standalone server a new file if its own is damaged, and says so. Returns whether the group secret is lost.
pub fn replace_if_damaged(given: &Options) -> anyhow::Result<bool> {
    let dir = data_dir(given);
    let Stored::Damaged(damage) = read(given)? else { return Ok(false) };
    ensure!(!is_of_group(&dir), "{damage}. Replace this hub: {REPLACE}");
    let path = dir.join(GROUP_FILE);
    let old = fs::read(&path).unwrap_or_default();
    let token =
        private_file::read(&dir.join(ADMIN_TOKEN_FILE)).ok().flatten().map(|token| token.trim().to_owned());
    let made = Options {
        standalone: Some(true),
        group_secret: Some(given.group_secret.clone().unwrap_or_else(new_secret)),
        admin_token: Some(token.filter(|token| !token.is_empty()).unwrap_or_else(new_secret)),
        ..Options::default()
    };
    if !old.is_empty() {
        private_file::replace(&path.with_extension("toml.damaged"), &old)?;
    }
    private_file::replace(&path, format!("{HEADER}{}", made.to_toml()?).as_bytes())?;
    println!("damaged  {damage}");
    if given.group_secret.is_none() {
        println!(
            "LOST     the group secret: volunteers need new codes from `hubctl invite`, and links in sent mails no longer work"
        );
    }
    Ok(given.group_secret.is_none())
}

fn new_secret() -> String {
    let mut bytes = [0; 32];
    Io::system().fill_random(&mut bytes);
    HEXLOWER.encode(&bytes)
}

/// A hub code, and the hubs that it names.
struct Invitation {
    hubs: Vec<String>,
    code: JoinCode,
}

impl Invitation {
    /// Fails unless a hub of this configuration could join by it.
    fn read(typed: &str, given: &Options, config: &HubConfig) -> anyhow::Result<Self> {
        if let Some(why) = wrong_link(typed) {
            bail!("--join-code: {why}");
        }
        let typed = restore(typed).context("--join-code")?;
        let parts = typed.split_once('/').zip(JoinCode::read(&typed)?);
        let ((hubs, _), code) = parts.context("--join-code is not what `hubctl hub invite` prints: addresses, a slash, and ten groups of characters")?;
        let hubs: Vec<String> = hubs.split(',').map(|hub| hub.trim().to_owned()).collect();
        if let Some(hub) = hubs.iter().find(|hub| hub.is_empty() || hub.contains(' ')) {
            bail!("--join-code: {hub:?} is no address: give the code without the words around it");
        }
        ensure!(
            given.node_id.is_none()
                && given.cluster.is_none()
                && given.join.is_none()
                && given.bootstrap != Some(true),
            "--join-code takes the place of --node-id, --cluster, --join and --bootstrap: leave these out"
        );
        ensure!(
            !config.data_dir.join(LOG_FOLDER).exists(),
            "{} holds the data of a hub already: a new hub needs an empty --data-dir",
            config.data_dir.display()
        );
        let own = config.own_node().hub_addr;
        let is_nowhere = own.starts_with("0.0.0.0:") || own.starts_with("[::]:");
        ensure!(
            !is_nowhere && (!is_this_machine(&own) || hubs.iter().all(|hub| is_this_machine(hub))),
            "the other hubs could not reach this one at {own}: give its host name with --domain"
        );
        Ok(Self { hubs, code })
    }

    /// Spends the code. Only hubs that show the key in it are asked.
    fn redeem(self, dir: &Path) -> anyhow::Result<Options> {
        let path = dir.join(CLAIM_FILE);
        let claim = private_file::read(&path)?.unwrap_or_else(new_secret);
        private_file::replace(&path, claim.as_bytes())
            .with_context(|| format!("cannot write {}", path.display()))?;
        let request = v1::EnrolRequest { claimant: Sha256::digest(claim).to_vec().into() };
        let reply = Builder::new_current_thread().enable_all().build()?.block_on(self.ask(request))?;
        let received = Options::from_toml(&reply.options).context(
            "the group has options that this version does not know: install the version that its hubs run",
        )?;
        let mut options = received.shared();
        options.node_id = Some(reply.node_id);
        options.join = Some(reply.join);
        Ok(options)
    }

    async fn ask(&self, request: v1::EnrolRequest) -> anyhow::Result<v1::EnrolReply> {
        let io = Client::new(self.code.key(), PlainText::Never).around(Io::system());
        let mut failures = Vec::new();
        for hub in &self.hubs {
            let channel = channel::connect_lazy(&io, hub)
                .with_context(|| format!("--join-code: {hub:?} is no address"))?;
            let mut client = EnrolmentServiceClient::new(channel);
            let asked = client.enrol(with_join_token(request.clone(), &self.code.hub_token()));
            match timeout(ANSWER_WITHIN, asked).await {
                Ok(Ok(reply)) => return Ok(reply.into_inner()),
                Ok(Err(status)) if status.code() == tonic::Code::NotFound => {
                    bail!("--join-code: {}", status.message())
                }
                Ok(Err(status)) if Insecure::within(&status).is_some() => {
                    failures.push(format!("{hub}: it does not show the key that is in the code"));
                }
                Ok(Err(status)) => failures.push(format!("{hub}: {}", status.message())),
                Err(_) => failures.push(format!("{hub}: timed out")),
            }
        }
        bail!(
            "--join-code: no hub has answered ({}). Check that this port is open there, and start again",
            failures.join("; ")
        )
    }
}
