//! Ends what a launcher has started when the launcher is killed, and so cannot do it itself.

use std::{
    io::Write,
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, Command, Stdio},
};

use super::LocalError;

/// The input ends with the last process that could write to it, which is the launcher. Then all in this group are killed, the shell too.
/// A launcher that exits normally writes a line first, and deletes its folders itself. Otherwise the shell deletes
/// them, with a second try in case a process has just created a file there.
const SCRIPT: &str = r#"read -r nothing || rm -rf -- "$@" || rm -rf -- "$@"; kill -KILL 0"#;

/// A shell that waits for the launcher's end.
pub(super) struct Guard(Child);

impl Guard {
    pub fn start() -> Result<Self, LocalError> {
        Self::start_with_leftovers(&[])
    }

    /// Starts a guard that also deletes these folders if the launcher is killed.
    pub fn start_with_leftovers(folders: &[&Path]) -> Result<Self, LocalError> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT, "guard"]).args(folders).process_group(0);
        let started = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let failed = |source| LocalError::Spawn { name: "a guard".into(), program: "/bin/sh".into(), source };
        started.map(Self).map_err(failed)
    }

    /// The group of processes that it ends.
    pub fn group(&self) -> i32 {
        self.0.id().cast_signed()
    }

    /// Closes the pipe without a line, as the kernel does for a killed launcher.
    #[cfg(test)]
    pub fn lose_launcher(mut self) {
        self.0.stdin = None;
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(mut input) = self.0.stdin.take() {
            // This fails only if the shell has already ended.
            let _ = input.write_all(b"\n");
        }
        let _ended = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leftovers_are_deleted_only_if_the_launcher_is_killed() {
        let folder = tempfile::tempdir().unwrap();
        drop(Guard::start_with_leftovers(&[folder.path()]).unwrap());
        assert!(folder.path().exists());

        Guard::start_with_leftovers(&[folder.path()]).unwrap().lose_launcher();
        assert!(!folder.path().exists());
    }
}
