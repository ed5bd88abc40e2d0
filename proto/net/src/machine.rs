//! Identifies the machine that this process runs on, so that a hub can tell which peers would be lost together with it.
//!
//! The id follows from the kernel's boot id. Containers on one host share that, and clones of one disk image do not.

use std::{env, fs, sync::LazyLock};

use sha2::{Digest, Sha256};

/// This variable replaces the boot id. The packages' units set it, because their sandbox hides [`BOOT_ID`].
const VARIABLE: &str = "LOOP_MACHINE";
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

#[expect(clippy::disallowed_methods, reason = "only `Io::system` asks for this part of the real outside")]
static OWN: LazyLock<Option<u64>> = LazyLock::new(|| {
    let name = env::var(VARIABLE).ok().or_else(|| fs::read_to_string(BOOT_ID).ok())?;
    id_of(&name)
});

/// Returns the id of this machine, if the system tells it.
pub(crate) fn own() -> Option<u64> {
    *OWN
}

/// The id is a hash, so that a volunteer's boot id stays on their machine. It is never 0.
fn id_of(name: &str) -> Option<u64> {
    // systemd writes a boot id without dashes, and the kernel writes it with them.
    let name = name.trim().replace('-', "");
    let hash = Sha256::new().chain_update("loop machine ").chain_update(&name).finalize();
    let id = u64::from_be_bytes(*hash.first_chunk()?) | 1;
    (!name.is_empty()).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_and_systemd_name_the_same_machine() {
        let of_kernel = id_of("0f3c6a1e-52b7-4c1d-9a60-7d1e8b2f4c55\n");
        assert_eq!(of_kernel, id_of("0f3c6a1e52b74c1d9a607d1e8b2f4c55"));
        assert_ne!(of_kernel, id_of("1f3c6a1e52b74c1d9a607d1e8b2f4c55"));
        assert_eq!(id_of(""), None);
    }
}
