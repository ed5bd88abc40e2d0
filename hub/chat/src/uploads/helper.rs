//! The hub's program once more, for as long as it takes to make a picture smaller.
//!
//! Decoders of pictures are known to panic, or never to end, over files that were made for it; and a hub ends with its first panic. So
//! each picture has a process of its own: what goes wrong there ends there, and so does the memory it took.

use std::{
    fs,
    io::{self, Read, Write},
    path::Path,
    process::{ExitCode, ExitStatus, Stdio},
};

use loop_net::settings::process_variable;
use loop_proto::uploads::UPLOAD_BYTES_MAX;
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::Command,
};

use super::picture::{self, Picture, Unusable};

/// What the program is told instead of a hub's options.
pub const ARGUMENT: &str = "prepare-picture";

/// Seconds of a processor's time that one picture may take. By the clock it may be any time: that depends on what else the machine does.
const PROCESSOR_SECONDS_MAX: u64 = 20;
/// This variable tells the program how many bytes of memory it may take, whatever a decoder makes of the picture.
const MEMORY_VARIABLE: &str = "LOOP_PICTURE_MEMORY";
/// It may take this much if it is not told. That is enough for an ordinary photo of 40 megapixels.
const MEMORY_BYTES_USUAL: u64 = 256 << 20;
/// What it ends with says why there is nothing to show: the place in this list, counted from [`FIRST_REASON`].
const REASONS: [Unusable; 5] =
    [Unusable::NoPicture, Unusable::TooLarge, Unusable::Damaged, Unusable::TooDetailed, Unusable::Heic];
const FIRST_REASON: u8 = 10;

/// The whole program: what was sent comes in; the length of the small JPEG, that one and the large one go out.
pub fn main() -> ExitCode {
    let told = process_variable(MEMORY_VARIABLE.as_ref()).and_then(|bytes| bytes.to_str()?.parse().ok());
    let memory_bytes = told.unwrap_or(MEMORY_BYTES_USUAL);
    // If the machine runs out of memory all the same, the kernel ends this process, and not the hub.
    let _unchanged = fs::write("/proc/self/oom_score_adj", "1000");
    // A lack of memory aborts the process, also where a decoder panics over it. Any other panic means that the picture is damaged.
    std::panic::set_hook(Box::new(|_| match io::Error::last_os_error().kind() {
        io::ErrorKind::OutOfMemory => std::process::abort(),
        _ => std::process::exit(1),
    }));
    for (resource, most) in [(Resource::Cpu, PROCESSOR_SECONDS_MAX), (Resource::Data, memory_bytes)] {
        // Fails only where the system allows less than that.
        let _unchanged = setrlimit(resource, Rlimit { current: Some(most), maximum: Some(most) });
    }
    let mut sent = Vec::new();
    if io::stdin().read_to_end(&mut sent).is_err() {
        return ExitCode::FAILURE;
    }
    match picture::prepare(&sent) {
        Ok(Picture { small, large }) => {
            let made = [&(small.len() as u32).to_be_bytes()[..], &small, &large].concat();
            let mut out = io::stdout().lock();
            let written = out.write_all(&made).and_then(|()| out.flush());
            written.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
        }
        Err(why) => {
            let place = (FIRST_REASON..).zip(REASONS).find(|(_, reason)| *reason == why);
            place.map_or(ExitCode::FAILURE, |(code, _)| ExitCode::from(code))
        }
    }
}

/// How `program` is started for one picture.
pub fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .arg(ARGUMENT)
        // The hub's secrets may be in it.
        .env_clear()
        // For programs that run a hub with mimalloc, which else begins by taking a GiB, all of which counts as used.
        .env("MIMALLOC_ARENA_EAGER_COMMIT", "0")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Has `program` make both sizes of a picture. Fails if it cannot be started. It ends when nobody waits
/// for it any more.
pub(super) async fn prepare(
    program: &Path,
    sent: &[u8],
    memory_bytes: u64,
) -> io::Result<Result<Picture, Unusable>> {
    let mut child = command(program).env(MEMORY_VARIABLE, memory_bytes.to_string()).spawn()?;
    let worked = async {
        let (mut input, output) = (child.stdin.take()?, child.stdout.take()?);
        // It may end before it has read all. How it ends says more about that.
        let _ = input.write_all(sent).await;
        drop(input);
        let mut made = Vec::new();
        output.take(UPLOAD_BYTES_MAX + 4).read_to_end(&mut made).await.ok()?;
        Some((child.wait().await.ok()?, made))
    };
    Ok(worked.await.map_or(Err(Unusable::Damaged), |(status, made)| result(status, &made)))
}

fn result(status: ExitStatus, made: &[u8]) -> Result<Picture, Unusable> {
    // A signal has ended it, so it has reached its limit of memory or of time.
    if status.code().is_none() {
        return Err(Unusable::TooDemanding);
    }
    if !status.success() {
        let code = status.code().and_then(|code| u8::try_from(code).ok());
        let place = code.and_then(|code| code.checked_sub(FIRST_REASON));
        let reason = place.and_then(|place| REASONS.get(usize::from(place)));
        return Err(reason.copied().unwrap_or(Unusable::Damaged));
    }
    let jpegs = made.split_first_chunk::<4>().and_then(|(length, jpegs)| {
        let (small, large) = jpegs.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        Some(Picture { small: small.to_vec(), large: large.to_vec() })
    });
    jpegs.ok_or(Unusable::Damaged)
}
