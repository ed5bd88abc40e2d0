//! Stories told in a real browser: runs scripts of `browser/` with node and passes their words on.

use std::{path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    process::{Child, Command},
    time::timeout,
};

/// A story that has printed nothing for this long hangs. Each prints a line when it begins and when it ends.
const STORY_WITHIN: Duration = Duration::from_secs(300);

const NO_NODE: &str = "node does not start: run scripts/install-tools.sh";

/// How a line begins in which a story asks for something.
const WISH: &str = "please ";

/// The forum of a story, of those whose names begin so.
pub fn forum_of(story: &str, forums: &str) -> String {
    format!("{forums}_{story}")
}

/// Runs `browser/<story>.mjs` for each of these stories in one browser, against these hubs (`http://host:port`), one of which serves
/// operators there. `steps` follow one another, and in a step (`a,b,c`) two stories at a time are told. Each has a forum of its
/// own, as [`forum_of`] says.
pub async fn tell(steps: &[&str], hubs: &[String], operators: &str, forums: &str) -> Result<()> {
    tell_with_help(steps, hubs, operators, forums, async |wish: &str| -> Result<()> {
        bail!("nobody here can {wish}")
    })
    .await
}

/// The same for stories that ask for what a browser cannot do, such as `kill hub 1`: they go on when `help` has done it.
pub async fn tell_with_help(
    steps: &[&str],
    hubs: &[String],
    operators: &str,
    forums: &str,
    help: impl AsyncFnMut(&str) -> Result<()>,
) -> Result<()> {
    follow(begin(steps, hubs, operators, forums, &[])?, STORY_WITHIN, help).await
}

/// Tells one story about a standalone server, whose script finds these variables in its environment.
pub async fn tell_standalone(story: &str, hub: &str, variables: &[(&str, &str)]) -> Result<()> {
    let no_help = async |wish: &str| -> Result<()> { bail!("nobody here can {wish}") };
    tell_standalone_with_help(story, hub, variables, no_help).await
}

/// This is the same for a story that asks for what a browser cannot do.
pub async fn tell_standalone_with_help(
    story: &str,
    hub: &str,
    variables: &[(&str, &str)],
    help: impl AsyncFnMut(&str) -> Result<()>,
) -> Result<()> {
    let child = begin(&[story], &[(); 3].map(|()| hub.to_owned()), "", "standalone", variables)?;
    follow(child, STORY_WITHIN, help).await
}

/// Runs `browser/<script>.mjs`, which starts its own servers from the folder `programs`.
pub async fn run_script(script: &str, programs: &Path) -> Result<()> {
    let child = node(script)?.arg(programs).spawn().context(NO_NODE)?;
    follow(child, STORY_WITHIN * 2, async |wish: &str| -> Result<()> { bail!("nobody here can {wish}") })
        .await
}

async fn follow(mut child: Child, within: Duration, help: impl AsyncFnMut(&str) -> Result<()>) -> Result<()> {
    let (said, errors) = listen(&mut child, within, help).await?;
    let status = child.wait().await?;
    if !status.success() {
        bail!("{status}\n{said}{errors}");
    }
    Ok(())
}

fn begin(
    steps: &[&str],
    hubs: &[String],
    operators: &str,
    forums: &str,
    variables: &[(&str, &str)],
) -> Result<Child> {
    node("tell")?
        .args(steps)
        .env("LOOP_HUBS", hubs.join(","))
        .env("LOOP_OPERATORS", operators)
        .env("LOOP_FORUM", forums)
        .envs(variables.iter().copied())
        .spawn()
        .context(NO_NODE)
}

fn node(script: &str) -> Result<Command> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/browser");
    for package in ["playwright-core", "axe-core", "simple-peer", "http_ece", "jose"] {
        ensure!(
            folder.join("node_modules").join(package).is_dir(),
            "{package}, which stories need, is missing: run scripts/install-tools.sh"
        );
    }
    let mut command = Command::new("node");
    command
        .arg(folder.join(format!("{script}.mjs")))
        .current_dir(&folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    Ok(command)
}

/// Hears stories to their end: what they said, and their errors. Each line must come `within` that time.
async fn listen(
    child: &mut Child,
    within: Duration,
    mut help: impl AsyncFnMut(&str) -> Result<()>,
) -> Result<(String, String)> {
    let mut answers = child.stdin.take().context("a story that hears nothing")?;
    let mut lines = BufReader::new(child.stdout.take().context("a story without words")?).lines();
    let mut errors = child.stderr.take().context("a story without errors")?;
    let words = async {
        let mut said = String::new();
        let hangs = || format!("the stories have printed nothing for {within:?}");
        while let Some(line) = timeout(within, lines.next_line()).await.with_context(hangs)?? {
            match line.strip_prefix(WISH) {
                Some(wish) => {
                    help(wish).await?;
                    answers.write_all(b"done\n").await?;
                }
                None => {
                    println!("{line}");
                    said.push_str(&line);
                    said.push('\n');
                }
            }
        }
        anyhow::Ok(said)
    };
    let troubles = async {
        let mut bytes = Vec::new();
        errors.read_to_end(&mut bytes).await?;
        anyhow::Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    tokio::try_join!(words, troubles)
}
