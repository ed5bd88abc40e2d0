//! Keeps the cluster's configuration in force on this hub, and stores what this hub's start changes in it.
//!
//! Those changes hold here from the start. So a hub of a cluster that cannot store a configuration yet simply uses its own options.

use std::{sync::Arc, time::Duration};

use futures::future::{BoxFuture, join};
use loop_hub_chat::mail;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::{AgreedLog, PROPOSE_WITHIN},
    raft::HubRaftNode,
};
use loop_hub_edge::gateway::configurable::Configurable;
use loop_hub_options::{
    cluster::{PUBLIC_URL, SMTP_URL, names},
    options::Options,
};
use loop_proto::{
    problems::{Action, Urgency},
    v1::{self, extension::Command},
};
use loop_raft_store::machine::{HubState, level};
use parking_lot::Mutex;

use super::{
    live_config::LiveConfig,
    option_rules::{DOMAIN, MailTrial, Start, find, is_copied_permission, leads_to, put},
};
use crate::config::{HubConfig, OPERATOR, lacks_password, shown_value};

/// A busy log is looked at only this often. A start that is not stored yet is retried as often.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// An operator's value may be this long. The configuration is in the first frame of a snapshot, which must stay small.
const VALUE_BYTES_MAX: usize = 4096;

const PASSWORD_IS_LOST: &str = "no mail is sent, because a backup does not have the mail password: enter it again in the dashboard, or \
                                with `hubctl config set smtp-url=-`";

const CONFIGURATION: Duty = Duty {
    name: "configuration",
    about: "stores this hub's options for the whole cluster",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(4),
    patience: Duration::from_secs(600),
    remedy: Action::ReadLog,
};

/// One hub's view of the cluster's configuration.
pub(super) struct ClusterConfig {
    config: Arc<HubConfig>,
    /// This has all of the hub's options, including those that [`Self::own`] leaves out.
    started_with: v1::StartOptions,
    /// These values hold where the cluster has none.
    defaults: Options,
    live: LiveConfig,
    log: AgreedLog,
    in_force: Mutex<InForce>,
}

/// The options in force can change only when one of these facts does.
#[derive(PartialEq)]
struct Basis {
    version: u64,
    members: Vec<u64>,
    can_store: bool,
}

#[derive(Default)]
struct InForce {
    basis: Option<Basis>,
    options: Vec<v1::ClusterOption>,
    /// The stored configuration has all that this hub's start changes.
    is_stored: bool,
    lacks_assist: bool,
    /// This says why this hub cannot use the options.
    error: Option<String>,
}

impl ClusterConfig {
    pub fn new(config: Arc<HubConfig>, folder_id: u64, live: LiveConfig, log: AgreedLog) -> Arc<Self> {
        let domain = config.domain_url.clone().map(|url| v1::ClusterOption {
            name: DOMAIN.to_owned(),
            value: Some(url),
            ..Default::default()
        });
        let started_with = v1::StartOptions {
            hub_id: config.hub_id.get(),
            folder_id,
            options: config.start_options.0.iter().cloned().chain(domain).collect(),
        };
        let defaults = config.with_cluster_options(&[]).map(|plain| plain.to_options()).unwrap_or_default();
        let cluster = Self { config, started_with, defaults, live, log, in_force: Mutex::default() };
        cluster.follow_state();
        Arc::new(cluster)
    }

    /// Runs for as long as the hub does.
    pub async fn run(self: Arc<Self>, raft: HubRaftNode) {
        let new_work = || Box::new(&*self) as Box<dyn Work>;
        join(self.follow_log(), duties::run(&CONFIGURATION, &self.log, &raft, &new_work)).await;
    }

    /// Returns sentences for the status about options that have no effect.
    pub fn notes(&self) -> Vec<String> {
        let overruled = self.describe().into_iter().filter(|option| !option.overruled_hubs.is_empty());
        let mut notes = Vec::from_iter(overruled.map(|option| overruled_note(&option)));
        let stored = self.stored();
        let public_url = find(&stored.options, PUBLIC_URL).and_then(|option| option.value.as_deref());
        if let Some((public_url, domain)) = public_url.zip(self.sole_domain())
            && !leads_to(public_url, domain)
        {
            notes.push(format!(
                "links lead to {public_url}, and not to this server's --domain: `hubctl config set public-url={domain}` changes that"
            ));
        }
        if self.in_force.lock().lacks_assist {
            notes.push(
                "this hub introduces no browsers to one another until it is started without `--assist false`"
                    .to_owned(),
            );
        }
        notes
    }

    async fn follow_log(&self) {
        let mut has_caught_up = false;
        loop {
            let applied = self.log.state().applied_index();
            self.follow_state();
            if self.log.state().wait_applied(applied + 1).await.is_err() {
                return;
            }
            // A hub that has just started must not begin to serve with the values from an old part of its log.
            if has_caught_up {
                self.log.next_tick(LOOK_EVERY).await;
            }
            has_caught_up = has_caught_up || self.log.freshness().is_current();
        }
    }

    /// Puts the stored configuration into force, if it or the cluster has changed.
    fn follow_state(&self) {
        let mut in_force = self.in_force.lock();
        let basis = Some(Basis {
            version: self.log.read(|state| state.configuration().version),
            members: self.members(),
            can_store: self.can_store(),
        });
        if in_force.basis == basis {
            return;
        }
        let stored = self.stored();
        let merged = self.merge(&stored, MailTrial::Undecided);
        let config = self.config.with_cluster_options(&merged.options);
        if let Ok(config) = &config {
            self.live.set(config);
            if config.is_public() {
                config.on_public.notify_one();
            }
        }

        let before = std::mem::replace(
            &mut *in_force,
            InForce {
                basis,
                is_stored: merged == stored,
                options: merged.options,
                lacks_assist: config.as_ref().is_ok_and(HubConfig::lacks_assist),
                error: config.err().map(|error| error.to_string()),
            },
        );
        if in_force.is_stored {
            self.log_changes(before.is_stored.then_some(&before.options[..]), &in_force.options);
        }
    }

    /// Without earlier options, this logs each one that the cluster or this hub has.
    fn log_changes(&self, before: Option<&[v1::ClusterOption]>, options: &[v1::ClusterOption]) {
        let is_news = |name: &&str| match before {
            Some(before) => find(before, name) != find(options, name),
            None => find(options, name).or(find(&self.started_with.options, name)).is_some(),
        };
        for option in names().filter(is_news) {
            let taken = find(options, option);
            let value = taken.and_then(shown_value).unwrap_or_else(|| "its default".to_owned());
            let source = source(taken);
            let own = find(&self.started_with.options, option);
            if own.is_some_and(|own| taken.is_none_or(|taken| taken.value != own.value)) {
                tracing::warn!(
                    option,
                    value,
                    source,
                    "the cluster uses this value, and not the one with which this hub was started"
                );
            } else {
                tracing::info!(option, value, source, "the cluster uses this value");
            }
        }
    }

    async fn store_start(&self) -> Result<(), Failure> {
        self.log.fresh(self.log.deadline(PROPOSE_WITHIN)).await.map_err(Failure::retry)?;
        let stored = self.stored();
        let merged = self.merge(&stored, self.try_mail(&stored).await);
        if merged != stored {
            let next = v1::Configuration { version: stored.version + 1, ..merged };
            self.log.propose(Command::Configure(next), PROPOSE_WITHIN).await.map_err(Failure::retry)?;
        }
        Ok(())
    }

    /// Tries both mail servers if two hubs have brought different ones, so that an outdated password on one hub does not end all mail.
    async fn try_mail(&self, stored: &v1::Configuration) -> MailTrial {
        if !(Start { stored, own: &self.own(), members: &[] }).contests_mail() {
            return MailTrial::Undecided;
        }
        let of_cluster =
            self.config.with_cluster_options(&stored.options).ok().and_then(|config| config.scripts.mail);
        let Some((own, of_cluster)) = self.config.scripts.mail.as_ref().zip(of_cluster) else {
            return MailTrial::Undecided;
        };
        match join(mail::is_usable(own), mail::is_usable(&of_cluster)).await {
            (true, false) => MailTrial::OnlyOwnWork,
            (false, true) => MailTrial::OnlyStoredWork,
            _ => MailTrial::Undecided,
        }
    }

    fn merge(&self, stored: &v1::Configuration, trial: MailTrial) -> v1::Configuration {
        let start = Start { stored, own: &self.own(), members: &self.members() };
        start.merge(trial, |options| self.config.with_cluster_options(options).is_ok())
    }

    fn describe(&self) -> Vec<v1::OptionInForce> {
        let stored = self.stored();
        let start = Start { stored: &stored, own: &self.own(), members: &self.members() };
        let in_force = self.in_force.lock();
        let describe = |name: &str| {
            let option = find(&in_force.options, name);
            v1::OptionInForce {
                name: name.to_owned(),
                value: option.map_or_else(|| self.default_value(name), shown_value),
                source: source(option),
                overruled_hubs: start.overruled_hubs(name),
            }
        };
        names().map(describe).collect()
    }

    /// Returns no value for an option whose default cannot be written as one.
    fn default_value(&self, name: &str) -> Option<String> {
        match name {
            PUBLIC_URL => self.sole_domain().map(str::to_owned),
            _ => self.defaults.cluster_option(name),
        }
    }

    /// Returns the `--domain` of a cluster's only hub. In a larger cluster each hub has its own name.
    fn sole_domain(&self) -> Option<&str> {
        self.config.domain_url.as_deref().filter(|_| self.members().len() == 1)
    }

    /// Returns this hub's start. A copied permission counts only while the hub cannot learn whether the original still exists.
    fn own(&self) -> v1::StartOptions {
        let mut own = self.started_with.clone();
        if self.can_store() {
            own.options.retain(|option| !is_copied_permission(option));
        }
        own
    }

    fn can_store(&self) -> bool {
        self.log.read(HubState::level) >= level::RELEASE_2_0
    }

    fn stored(&self) -> v1::Configuration {
        self.log.read(|state| state.configuration().clone())
    }

    fn members(&self) -> Vec<u64> {
        self.log.state().membership().nodes().map(|(id, _)| *id).collect()
    }

    fn has_work(&self) -> bool {
        !self.in_force.lock().is_stored
    }
}

impl Work for &ClusterConfig {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            self.follow_state();
            // A hub that has been removed must not bring its permissions back.
            let is_member = self.members().contains(&self.started_with.hub_id);
            if self.has_work() && self.can_store() && is_member && self.log.freshness().has_quorum() {
                self.store_start().await?;
            }
            if self.in_force.lock().options.iter().any(lacks_password) {
                return Err(Failure::alarm(Urgency::NotUrgent, PASSWORD_IS_LOST));
            }
            let error = self.in_force.lock().error.clone();
            error.map_or(Ok(()), |why| {
                let sentence = format!(
                    "this hub cannot use the cluster's configuration ({why}): see `hubctl config show`"
                );
                Err(Failure::alarm(Urgency::Urgent, sentence))
            })
        })
    }

    fn pause(&self) -> Option<Duration> {
        // An upgrade can take days, while a new cluster reaches its feature level in a moment.
        let is_upgrading = (level::FIRST + 1..level::RELEASE_2_0).contains(&self.log.read(HubState::level));
        self.has_work().then_some(if is_upgrading { LOOK_EVERY * 5 } else { LOOK_EVERY })
    }
}

impl Configurable for ClusterConfig {
    fn refresh(&self) -> Vec<v1::OptionInForce> {
        self.follow_state();
        self.describe()
    }

    fn with_changes(&self, changes: &[v1::OptionChange]) -> Result<v1::Configuration, String> {
        let stored = self.stored();
        // The operator sees this hub's own options as being in force, even if they are not stored yet.
        let mut next =
            v1::Configuration { version: stored.version + 1, ..self.merge(&stored, MailTrial::Undecided) };
        for v1::OptionChange { name, value } in changes {
            let value = value.as_deref().map(str::trim).filter(|value| !value.is_empty());
            let mut parsed = Options::default();
            parsed.set_cluster_option(name, value).map_err(|error| error.to_string())?;
            if value.is_some_and(|value| value.len() > VALUE_BYTES_MAX || value.contains(char::is_control)) {
                return Err(format!("--{name} is one line of at most {VALUE_BYTES_MAX} bytes"));
            }
            let option = v1::ClusterOption {
                name: name.clone(),
                value: parsed.cluster_option(name),
                hub_id: OPERATOR,
                is_implied: false,
                allows_plaintext: name == SMTP_URL && self.config.insecure_plaintext,
            };
            put(&mut next.options, name, Some(&option));
        }
        // As at a start, `--domain` says where the links in mails lead, unless the operator does.
        let has_value = |name| find(&next.options, name).is_some_and(|option| option.value.is_some());
        if has_value(SMTP_URL) && !has_value(PUBLIC_URL) {
            let option = v1::ClusterOption {
                name: PUBLIC_URL.to_owned(),
                value: self.config.domain_url.clone(),
                hub_id: OPERATOR,
                ..Default::default()
            };
            put(&mut next.options, PUBLIC_URL, Some(&option));
        }
        self.config.with_cluster_options(&next.options).map_err(|error| error.to_string())?;
        Ok(next)
    }
}

fn source(option: Option<&v1::ClusterOption>) -> String {
    match option.map(|option| option.hub_id) {
        None => "default".to_owned(),
        Some(OPERATOR) => "operator".to_owned(),
        Some(hub) => format!("h{hub}"),
    }
}

fn overruled_note(option: &v1::OptionInForce) -> String {
    let v1::OptionInForce { name, value, source, overruled_hubs } = option;
    let value = value.as_deref().unwrap_or("its default");
    let hubs = Vec::from_iter(overruled_hubs.iter().map(|hub| format!("h{hub}"))).join(" and ");
    format!(
        "for --{name} the cluster uses {value} (source: {source}). The other value in the options of {hubs} has no effect: remove it \
         there, or choose it with `hubctl config set`"
    )
}
