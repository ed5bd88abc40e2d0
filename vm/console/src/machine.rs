//! This machine: where things are on the image, what is seen of them, and what is done to them. Owns all that touches the
//! outside but the terminal.

use std::{
    fs::{self, File},
    io::{self, Read},
    os::unix::{fs::MetadataExt, process::CommandExt},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    thread,
    time::Duration,
};

use anyhow::Context;
use loop_peer::{
    config::{Config, Flags, HubAddr, JoinToken},
    identity::Identity,
    image,
    limits::Limits,
    said::ENDED,
};

use super::{
    frame::Seen,
    join::Join,
    keyboard::Layout,
    proc, seed,
    seed::Seed,
    settings,
    stage::{Stage, Trouble, Unit, judge},
    status::Status,
};

/// The peer's unit.
const UNIT: &str = "loop-peer.service";
/// The unit that makes the peer's folder that of a new one. To the console it is closed.
const RESET: &str = "loop-reset.service";
/// The file beside the settings that names the keyboard's keymap.
const KEYMAP: &str = "keymap";
/// The unit that looks for what keeps the peer from working, and the file of its runtime folder in which it says what it has found.
const DOCTOR: &str = "loop-doctor.service";
const DOCTOR_SAID: &str = "doctor";
/// The unit that fetches AtomJump's scripts, and what that server says of itself: in the full image only.
const OWN_SERVER: &str = "loop-server-get.service";
const OWN_SERVER_SAID: &str = "/run/loop-server/said";
/// Characters of it that have room on a screen.
const OWN_SERVER_CHARS_MAX: usize = 300;
/// The argument of the kernel that has a join string.
const ARGUMENT: &str = "loop-peer.join";
/// Where the host of a virtual machine may leave one.
const FW_CFG: &str = "/sys/firmware/qemu_fw_cfg/by_name/opt/loop-peer/join/raw";
/// Volumes that may have one, and the files that are looked for there, the first one first.
const VOLUMES: [(&str, &str, &[&str]); 4] = [
    ("the seed volume", "/dev/disk/by-label/cidata", &["loop-peer.txt", "user-data"]),
    ("the seed volume", "/dev/disk/by-label/CIDATA", &["loop-peer.txt", "user-data"]),
    // As OpenStack has it, and clouds that are made with it.
    ("the configuration drive", "/dev/disk/by-label/config-2", &["openstack/latest/user_data"]),
    ("the boot partition", "/dev/disk/by-partlabel/esp", &["loop-peer.txt"]),
];
/// What copies of forums may take of the volunteer's line: 8 Mbit/s, which leaves room for others on most.
const COPIES_BYTES_PER_SECOND: u32 = 1 << 20;
/// How old the hubs' word on switching off may be, seconds. Each question costs traffic.
const STATUS_AGE_S: &str = "30";
/// Lines of the peer's log that are looked at.
const WORDS_MAX: &str = "20";
/// How often it is looked whether a new system is well, how often it must be so in a row, and how often it is looked at most: a quarter
/// of an hour.
const SETTLES_EVERY: Duration = Duration::from_secs(5);
const LOOKS_WELL: u32 = 12;
const LOOKS_MAX: u32 = 180;

/// Where everything is.
pub struct Machine {
    data: PathBuf,
    settings: PathBuf,
    runtime: PathBuf,
    peer: PathBuf,
    version: String,
}

impl Machine {
    /// As vm/root lays it out.
    pub fn of_image() -> Self {
        Self {
            data: "/var/lib/loop-peer".into(),
            settings: "/var/lib/loop-console".into(),
            runtime: "/run/loop-console".into(),
            peer: "/usr/bin/loop-peer".into(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// At each start: takes what was left for this machine unless it has joined, and sees what the peer may have.
    pub fn seed(&self) -> anyhow::Result<()> {
        self.write_limits()?;
        let has_joined = self.identity().is_some_and(|identity| identity.peer_id.is_some());
        if has_joined || self.keep_first(told()) {
            return Ok(());
        }
        // Until all disks are known: for seconds, which is why the whole machine does not wait for it.
        run("udevadm", &["settle"]);
        self.keep_first(self.left_on_volumes());
        Ok(())
    }

    /// Takes the first of these that is of use; whether there is one. Of those before it the screen says what is wrong with them.
    fn keep_first(&self, left: Vec<Left>) -> bool {
        for Left { from, seed } in left {
            match seed.map_err(|wrong| wrong.to_string()).and_then(|seed| self.keep(&seed)) {
                Ok(()) => {
                    eprintln!("loop-console: a join string was found: {from}");
                    return true;
                }
                Err(wrong) => self.say(&format!(
                    "The join string that was left for this machine ({from}) is no use: {wrong}"
                )),
            }
        }
        false
    }

    /// After an update: keeps the new system once the peer works with it. If that takes too long, the machine restarts, with the system it
    /// had before.
    pub fn settle(&self) -> anyhow::Result<()> {
        if !image::is_on_trial()? {
            return Ok(());
        }
        let mut trial = Trial::default();
        let is_kept = loop {
            let (stage, seen, status) = self.look_with_status();
            let is_paused = seen.is_paused || status.paused_until_ms.is_some();
            if let Some(is_kept) = trial.look(stage.is_well(!seen.hubs.is_empty()), is_paused) {
                break is_kept;
            }
            thread::sleep(SETTLES_EVERY);
        };
        if is_kept {
            return Ok(image::keep()?);
        }
        eprintln!("loop-console: the peer does not work with this system: going back to the one before");
        run("systemctl", &["--no-block", "reboot"]);
        Ok(())
    }

    /// What was left on volumes for this machine, in the order in which it counts.
    fn left_on_volumes(&self) -> Vec<Left> {
        let mut left = Vec::new();
        let mount = self.runtime.join("volume");
        for (name, device, files) in VOLUMES {
            if !Path::new(device).exists() || fs::create_dir_all(&mount).is_err() {
                continue;
            }
            if run("mount", &["-o", "ro,nosuid,nodev,noexec", device, &mount.to_string_lossy()]).is_none() {
                continue;
            }
            if let Some(file) = files.iter().find(|file| mount.join(file).is_file()) {
                left.extend(Left::read(format!("{file} on {name}"), &mount.join(file)));
            }
            run("umount", &[&mount.to_string_lossy()]);
        }
        left
    }

    /// The disk but for what the peer keeps free, half of the memory and a part of the line, unless the volunteer said otherwise.
    fn write_limits(&self) -> anyhow::Result<()> {
        let mut text = String::new();
        let said = settings::said(&self.settings).unwrap_or_default();
        let is_said = |key: &str| said.contains_key(key);
        if let Some((_, all)) = disk(&self.settings).filter(|_| !is_said("max-disk")) {
            text.push_str(&format!("LOOP_PEER_MAX_DISK={}\n", all - Limits::default().kept_free(all)));
        }
        if let Some(all) = proc::memory(&read("/proc/meminfo")).filter(|_| !is_said("max-memory")) {
            text.push_str(&format!("LOOP_PEER_MAX_MEMORY={}\n", all / 2));
        }
        if !is_said("max-bandwidth") {
            text.push_str(&format!("LOOP_PEER_MAX_BANDWIDTH={COPIES_BYTES_PER_SECOND}\n"));
        }
        let path = self.runtime.join("limits.env");
        fs::write(&path, text).with_context(|| path.display().to_string())
    }

    fn keep(&self, seed: &Seed) -> Result<(), String> {
        settings::write(&self.settings, seed, &machine_name()).map_err(|error| error.to_string())?;
        self.write_limits().map_err(|error| format!("{error:#}"))
    }

    /// Takes a join string from the screen, and starts the peer with it.
    pub fn join(&self, join: Join) -> Result<(), String> {
        self.keep(&join.into())?;
        self.restart();
        Ok(())
    }

    /// Has the peer go on at other addresses, with its identity and its data.
    pub(crate) fn redirect(&self, hubs: &[HubAddr], token: Option<&JoinToken>) -> Result<(), String> {
        settings::redirect(&self.settings, hubs, token).map_err(|error| error.to_string())?;
        self.restart();
        Ok(())
    }

    fn restart(&self) {
        self.unsay();
        // There is none unless it was paused.
        let _ = fs::remove_file(self.paused());
        run("systemctl", &["reset-failed", UNIT]);
        run("systemctl", &["--no-block", "restart", UNIT]);
    }

    fn config(&self) -> Option<Config> {
        let (config, data_dir) = (Some(settings::path(&self.settings)), Some(self.data.clone()));
        Config::read(Flags { config, data_dir, ..Flags::default() }, "vm").ok()
    }

    /// The addresses that the peer dials, between commas.
    pub(crate) fn addresses(&self) -> String {
        let hubs = self.config().map(|config| config.hubs).unwrap_or_default();
        hubs.iter().map(HubAddr::as_str).collect::<Vec<_>>().join(", ")
    }

    /// Whether a code has the key of the hubs that this machine has joined.
    pub(crate) fn is_for_its_hubs(&self, join: &Join) -> bool {
        let known = self.config().and_then(|config| config.hubs_key);
        known.zip(join.key()).is_some_and(|(known, key)| [known.given, known.now].contains(&key))
    }

    /// Deletes the forums, and joins as a new peer: with this code, or else with the one it has.
    pub(crate) fn reset(&self, join: Option<&Join>) -> Result<(), String> {
        // First, so that nothing is deleted for a code that the peer cannot run with.
        if let Some(Join { hubs, token }) = join {
            settings::redirect(&self.settings, hubs, Some(token)).map_err(|error| error.to_string())?;
        }
        // The original of a copied machine has the same name.
        if self.setting("name").is_some_and(|name| name.starts_with("vm-")) {
            settings::change(&self.settings, &[("name", Some(&machine_name()))])
                .map_err(|error| error.to_string())?;
        }
        let _ = fs::remove_file(self.paused());
        self.become_another()
    }

    /// Has the peer hand everything over. Only the hubs' operator can take that back.
    pub(crate) fn leave(&self) -> Result<(), String> {
        let output = self.ask_peer(&["leave", "--no-wait"]).map_err(|error| error.to_string())?;
        // It also fails if the handover has begun and is stuck, which the status says.
        if output.status.success() || self.status().leaving_text.is_some() {
            return Ok(());
        }
        Err(String::from_utf8_lossy(&output.stderr).replace(ENDED, "It cannot leave now: "))
    }

    /// The keyboard's layout.
    pub(crate) fn layout(&self) -> &'static Layout {
        Layout::of_keymap(&read(self.settings.join(KEYMAP)))
    }

    /// Has the kernel read the keyboard by this layout, also after a restart.
    pub(crate) fn set_layout(&self, layout: &Layout) -> Result<(), String> {
        run("loadkeys", &["--quiet", "--unicode", layout.keymap])
            .ok_or_else(|| format!("The layout {} cannot be loaded.", layout.name))?;
        fs::write(self.settings.join(KEYMAP), layout.keymap)
            .map_err(|error| format!("The layout {} cannot be saved: {error}", layout.name))
    }

    /// What the volunteer has said of one of the peer's settings.
    pub fn setting(&self, key: &str) -> Option<String> {
        settings::said(&self.settings).ok()?.get(key)?.as_str().map(ToOwned::to_owned)
    }

    /// Has the peer go on with other settings.
    pub fn change(&self, changed: &[(&str, Option<&str>)]) -> Result<(), String> {
        settings::change(&self.settings, changed).map_err(|error| error.to_string())?;
        self.write_limits().map_err(|error| format!("{error:#}"))?;
        // One that is paused stays so.
        run("systemctl", &["--no-block", "try-restart", UNIT]);
        Ok(())
    }

    /// What the peer's own doctor finds, line by line. Takes as long as hubs do that do not answer.
    pub fn examine(&self) -> String {
        run("systemctl", &["start", DOCTOR]);
        read(self.runtime.join(DOCTOR_SAID))
    }

    /// Forgets the join string, so that another one is asked for, and why.
    pub fn start_over(&self, why: &str) -> Result<(), String> {
        run("systemctl", &["stop", UNIT]);
        settings::remove(&self.settings).map_err(|error| error.to_string())?;
        self.say(why);
        Ok(())
    }

    /// Makes this machine, which is the copy of another one, a volunteer of its own. It joins with the join string that it
    /// has; if that was a join code, which is good for one machine, it asks for another.
    pub fn become_another(&self) -> Result<(), String> {
        let is_done = run("systemctl", &["start", RESET]).is_some();
        run("systemctl", &["--no-block", "start", UNIT]);
        match is_done {
            true => Ok(()),
            false => {
                Err("That has not worked. Shut this machine down, start it again, and try once more.".into())
            }
        }
    }

    /// Stops the peer, until this is called again or the machine is started again.
    pub fn pause(&self) {
        let mark = self.paused();
        if fs::remove_file(&mark).is_ok() {
            run("systemctl", &["--no-block", "start", UNIT]);
        } else if fs::write(&mark, "").is_ok() {
            run("systemctl", &["stop", UNIT]);
        }
    }

    fn paused(&self) -> PathBuf {
        self.runtime.join("paused")
    }

    /// Has AtomJump's scripts fetched, for the server that the full image has. What comes of it, that says itself.
    pub fn fetch_own_server(&self) {
        run("systemctl", &["--no-block", "start", OWN_SERVER]);
    }

    /// What every screen of this machine shows above the question.
    pub fn said(&self) -> Option<String> {
        let said = read(self.runtime.join("said"));
        (!said.is_empty()).then_some(said)
    }

    fn say(&self, text: &str) {
        eprintln!("loop-console: {text}");
        // The screen then says less; nothing else follows from it.
        let _ = fs::write(self.runtime.join("said"), text);
    }

    fn unsay(&self) {
        let _ = fs::remove_file(self.runtime.join("said"));
    }

    /// How far it has come, and all else that a screen tells.
    pub fn look(&self) -> (Stage, Seen) {
        let (stage, seen, _) = self.look_with_status();
        (stage, seen)
    }

    /// The same, with all that the peer says of itself.
    pub(crate) fn look_with_status(&self) -> (Stage, Seen, Status) {
        let identity = self.identity();
        let peer = identity.and_then(|identity| identity.peer_id).map(|id| id.get());
        let user = owner(&self.data);
        let mut hubs: Vec<_> = ["/proc/net/tcp", "/proc/net/tcp6"]
            .into_iter()
            .flat_map(|table| user.map(|user| proc::connected(&read(table), user)).unwrap_or_default())
            .collect();
        hubs.sort_unstable();
        hubs.dedup();
        let has_settings = settings::path(&self.settings).exists();
        let is_well = peer.is_some() && !hubs.is_empty();
        let (unit, words) = if has_settings { peer_unit(is_well) } else { (Unit::default(), Vec::new()) };
        let mut stage = judge(has_settings, peer.is_some(), unit, &words);
        let status = if peer.is_some() && has_settings { self.status() } else { Status::default() };
        if let (Stage::Member { trouble: trouble @ (None | Some(Trouble::NoHub(_))) }, Some(_)) =
            (&mut stage, status.paused_until_ms)
        {
            *trouble = status.trouble.clone().map(Trouble::NoHub);
        }
        let seen = Seen {
            version: self.version.clone(),
            has_network: proc::has_route(&read("/proc/net/route"))
                || proc::has_route6(&read("/proc/net/ipv6_route")),
            peer,
            forums: status.forums,
            cursor: status.cursor,
            hubs,
            is_paused: self.paused().exists(),
            own_server: Some(read(OWN_SERVER_SAID))
                .filter(|said| !said.is_empty())
                .map(|said| said.chars().take(OWN_SERVER_CHARS_MAX).collect()),
            disk: disk(&self.settings),
            is_short_of_disk: status.is_short_of_disk,
            traffic: proc::traffic(&read("/proc/net/dev")),
            uptime_s: proc::uptime(&read("/proc/uptime")),
        };
        (stage, seen, status)
    }

    fn identity(&self) -> Option<Identity> {
        Identity::load(&self.data).ok().flatten()
    }

    fn status(&self) -> Status {
        let said = self.ask_peer(&["status", "--json", "--max-age", STATUS_AGE_S]).ok();
        said.and_then(|said| serde_json::from_slice(&said.stdout).ok()).unwrap_or_default()
    }

    /// Runs a command of the peer as its user, because it writes into the data folder. That user cannot read the settings, so those
    /// on which the status depends are passed as flags.
    fn ask_peer(&self, arguments: &[&str]) -> io::Result<Output> {
        let folder = fs::metadata(&self.data)?;
        let flags = ["min-free", "max-traffic"].map(|key| Some(format!("--{key}={}", self.setting(key)?)));
        let mut command = Command::new(&self.peer);
        command.uid(folder.uid()).gid(folder.gid()).args(flags.into_iter().flatten());
        command.arg("--data-dir").arg(&self.data).args(arguments).stdin(Stdio::null()).output()
    }
}

/// How a new system does.
#[derive(Default)]
struct Trial {
    /// Looks in a row at which it was well.
    well: u32,
    /// Looks in all.
    all: u32,
}

impl Trial {
    /// After another look: whether the system is kept, once that is clear. While the peer is paused, nobody can tell.
    fn look(&mut self, is_well: bool, is_paused: bool) -> Option<bool> {
        if is_paused {
            return None;
        }
        self.well = if is_well { self.well + 1 } else { 0 };
        self.all += 1;
        let is_kept = self.well == LOOKS_WELL;
        (is_kept || self.all == LOOKS_MAX).then_some(is_kept)
    }
}

/// Something that was left for this machine, and where.
struct Left {
    from: String,
    seed: Result<Seed, seed::NotASeed>,
}

impl Left {
    /// `None`: there is nothing.
    fn read(from: String, path: &Path) -> Option<Self> {
        let bytes = read_bytes(path).ok()?;
        let seed = seed::parse(&bytes).transpose()?;
        Some(Self { from, seed })
    }
}

/// What whoever starts this machine tells it, in the order in which it counts.
fn told() -> Vec<Left> {
    let cmdline = read("/proc/cmdline");
    let argument = proc::argument(&cmdline, ARGUMENT).map(|join| Left {
        from: "the kernel's command line".to_owned(),
        seed: join.parse::<Join>().map(Seed::from).map_err(|wrong| seed::NotASeed::Join { line: 1, wrong }),
    });
    let setting = Left::read("the host's setting opt/loop-peer/join".to_owned(), Path::new(FW_CFG));
    argument.into_iter().chain(setting).collect()
}

/// The unit, and what the peer has said in its latest run; of a member that runs and has a hub nothing is asked for.
fn peer_unit(is_well: bool) -> (Unit, Vec<String>) {
    let properties = ["ActiveState", "SubState", "Result", "InvocationID"].join(",");
    let shown = run("systemctl", &["show", "--property", &properties, UNIT]).unwrap_or_default();
    let value = |name: &str| {
        shown
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
            .unwrap_or_default()
            .to_owned()
    };
    let unit = Unit {
        is_running: value("SubState") == "running",
        has_failed: value("ActiveState") == "failed" || value("SubState") == "auto-restart",
    };
    if is_well && unit.is_running {
        return (unit, Vec::new());
    }
    let run_id = format!("_SYSTEMD_INVOCATION_ID={}", value("InvocationID"));
    let words =
        run("journalctl", &["--quiet", "--output=cat", "--lines", WORDS_MAX, &run_id]).unwrap_or_default();
    (unit, words.lines().map(ToOwned::to_owned).collect())
}

/// What a program prints; `None` if it fails.
fn run(program: &str, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new(program).args(arguments).stdin(Stdio::null()).stderr(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The text of a small file; empty if it cannot be read.
fn read(path: impl AsRef<Path>) -> String {
    read_bytes(path.as_ref()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
}

fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(seed::BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Bytes used and in all, of the file system a path is on.
fn disk(path: &Path) -> Option<(u64, u64)> {
    let stat = rustix::fs::statvfs(path).ok()?;
    let all = stat.f_blocks.saturating_mul(stat.f_frsize);
    Some((all.saturating_sub(stat.f_bfree.saturating_mul(stat.f_frsize)), all))
}

fn owner(path: &Path) -> Option<u32> {
    fs::metadata(path).ok().map(|metadata| metadata.uid())
}

/// For the operator's list of peers, if the volunteer gave none: some name that others do not have.
fn machine_name() -> String {
    let mut bytes = [0; 3];
    let read = File::open("/dev/urandom").and_then(|mut chance| chance.read_exact(&mut bytes));
    match read {
        Ok(()) => format!("vm-{:02x}{:02x}{:02x}", bytes[0], bytes[1], bytes[2]),
        Err(_) => "vm".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_new_system_is_not_given_up_because_somebody_has_paused_the_peer() {
        let mut trial = Trial::default();
        assert!((0..2 * LOOKS_MAX).all(|_| trial.look(false, true).is_none()));
        assert!((1..LOOKS_WELL).all(|_| trial.look(true, false).is_none()));
        assert_eq!(trial.look(true, false), Some(true));
        let mut trial = Trial::default();
        assert!((1..LOOKS_MAX).all(|_| trial.look(false, false).is_none()));
        assert_eq!(trial.look(false, false), Some(false));
    }

    #[test]
    fn how_the_peer_is_follows_from_the_settings_it_runs_with() {
        let dir = tempfile::tempdir().unwrap();
        let [data, settings, peer] = ["data", "settings", "peer"].map(|name| dir.path().join(name));
        // A peer that knows of two forums if it is asked in the right way.
        let asked = format!("--min-free=1G --data-dir {}", data.display());
        for folder in [&data, &settings] {
            fs::create_dir(folder).unwrap();
        }
        fs::write(settings::path(&settings), "min-free = '1G'").unwrap();
        fs::write(
            &peer,
            format!(
                "#!/bin/sh\n[ \"$*\" = '{asked} status --json --max-age 30' ] && echo '{{\"forums\":2}}'\n"
            ),
        )
        .unwrap();
        fs::set_permissions(&peer, fs::Permissions::from_mode(0o700)).unwrap();
        let machine = Machine { data, settings, peer, ..Machine::of_image() };
        assert_eq!(machine.status().forums, Some(2));
    }
}
