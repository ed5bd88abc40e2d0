"""The community's backup, which is restored into a new server, and from which a lost server is rebuilt.

Its private messages are plain, and its file `message.key` decrypts those that volunteers store.
"""

from pathlib import Path
from typing import Any

import archived
import private
from community import SERVICES, VOLUNTEERS, Community
from system import free_ports, require, unpack


def new_community(programs: Path, folder: Path) -> Community:
    """The backup has no push subscription and no device, so its new server can use any ports."""
    folder.mkdir()
    ports = free_ports(len(SERVICES))
    return Community(programs, folder, {service: f"127.0.0.1:{port}" for service, port in zip(SERVICES, ports, strict=True)})


def check(programs: Path, release: Path, work: Path) -> None:
    old, recorded = archived.open_stored(programs, release, work)
    backup = unpack(release / archived.BACKUP, work / "backup")
    check_restored(new_community(programs, work / "restored"), backup, recorded)
    check_rebuilt(new_community(programs, work / "rebuilt"), backup, old.folder / VOLUNTEERS[0], recorded)


def check_restored(community: Community, backup: Path, recorded: dict[str, Any]) -> None:
    """A new server takes the backup's keys, and encrypts for its volunteer as the old server would."""
    with community.server(), community.new_peer("nina", "--owner", "nina"):
        community.hubctl("restore", backup)
        private.check_readers(community, recorded["private"], private.IN_BACKUP)
        private.check_new_volunteer(community.folder / "nina", recorded["private"])
        archived.check_backed_up(community, recorded)


def check_rebuilt(community: Community, backup: Path, volunteer: Path, recorded: dict[str, Any]) -> None:
    """The message that is newer than the backup exists only as a volunteer's ciphertext, and needs the backup's key."""
    code = community.recover("--backup", backup, "--peer", volunteer)
    # Exit code 3 lists losses. Whatever peers do not store is lost if it is newer than the backup.
    require(code in (0, 3), f"the recovery exits with {code}:\n{community.log('recovery')}")
    with community.server():
        private.check_readers(community, recorded["private"], private.ALL)
        archived.check_backed_up(community, recorded)
