"""A community with an archive on its peers. It must work as it was stored, and after a recovery from that archive."""

import json
import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import brand
import circle
import evicted
import heir
import imported
import owners
import private
import push
import rotated
import shared_image
from community import KEEPER, VOLUNTEERS, Community, choose_addresses, reserved
from system import ENCRYPTION_LEVEL, ROTATION_LEVEL, eventually, has_level, pack, require, unpack

RECORD = "community.tar.xz"
BACKUP = "community-backup.tar.xz"
KEY_FILE = "recovery-key.txt"


def record(programs: Path, work: Path, out: Path) -> None:
    community = Community(programs, work / "community", choose_addresses())
    community.folder.mkdir()
    contents: dict[str, Any] = {"addresses": community.addresses}

    with ExitStack() as peers:
        with community.server():
            for name in VOLUNTEERS:
                peers.enter_context(community.new_peer(name, "--owner", name))
            conversation = private.Conversation(community)
            conversation.begin()
            contents["evicted"] = evicted.write(community)
            contents["image"] = shared_image.record(community)
            contents["brand"] = brand.record(community)
            contents["owners"] = owners.record(community)
            contents["imported"] = imported.record(community, work / "atomjump")
            contents["rotated"] = rotated.record(community)
            conversation.continue_after_rotation()

        with community.server(*evicted.DISK_LIMIT), push.service(community):
            eventually(lambda: evicted.require_only_at_volunteers(community))
            # This purges the hub's log, which has the private messages in plaintext.
            community.hubctl("erase", "wait")
            community.hubctl("backup", work / "community-backup")

            # The keeper joins only now, so its archive can get the evicted forum only from the volunteers.
            peers.enter_context(community.new_peer(KEEPER, "--archive-only"))
            contents["desk"] = heir.record(community)

            # The archive begins halfway, so that a recovery needs both its snapshot and the log after that.
            key = community.hubctl("archive", "on")["recovery_key"]
            (community.folder / KEY_FILE).write_text(f"{key}\n")
            community.hubctl("archive", "wait")

            contents["private"] = conversation.finish()
            contents["push"] = push.record(community, contents["desk"])
            contents["circle"] = circle.record(community)
            community.hubctl("archive", "wait")
            community.hubctl("archive", "drill", "--key-file", community.folder / KEY_FILE)
            contents["feature_level"] = json.loads(community.run_hubctl("status").stdout)["feature_level"]

    for log in community.folder.glob("*.log"):
        log.unlink()
    (community.folder / "contents.json").write_text(json.dumps(contents))
    pack(community.folder, out / RECORD)
    pack(work / "community-backup", out / BACKUP)


def open_stored(programs: Path, release: Path, work: Path) -> tuple[Community, dict[str, Any]]:
    folder = unpack(release / RECORD, work / "community")
    recorded = json.loads((folder / "contents.json").read_text())
    return Community(programs, folder, recorded["addresses"]), recorded


def check_stored(programs: Path, release: Path, work: Path) -> None:
    community, recorded = open_stored(programs, release, work)
    with reserved(community.addresses):
        check_with_evicted_forum(community, recorded)


def check_recovered(programs: Path, release: Path, work: Path) -> None:
    community, recorded = open_stored(programs, release, work)
    shutil.rmtree(community.folder / "server")

    with reserved(community.addresses):
        code = community.recover("--key-file", KEY_FILE, "--peer", KEEPER, "--yes")
        require(code == 0, f"the recovery exits with {code}:\n{community.log('recovery')}")
        if has_level(recorded, ENCRYPTION_LEVEL):
            check_with_complete_archive(community, recorded)
        else:
            check_with_evicted_forum(community, recorded)


def lacks_subscriber_lists(community: Community) -> bool:
    # The exit code is not 0 while the volunteers are off.
    notes = json.loads(community.run_hubctl("status").stdout)["health"]["notes"]
    return any(note.startswith("subscribers: ") for note in notes)


def check_with_evicted_forum(community: Community, recorded: dict[str, Any]) -> None:
    """Checks a server that needs its volunteers for the evicted forum."""
    with push.service(community), community.server(*evicted.DISK_LIMIT):
        # The volunteers are still off, so the anchor cannot have fetched the forum again.
        evicted.require_only_at_volunteers(community)
        if not has_level(recorded, ENCRYPTION_LEVEL):
            eventually(lambda: require(lacks_subscriber_lists(community), "status does not say that a forum lacks its list"))
        check_with_peers(community, recorded)


def check_with_complete_archive(community: Community, recorded: dict[str, Any]) -> None:
    """Checks a server that has got everything back from the keeper, including what only the volunteers held."""
    with push.service(community), community.server():
        # The volunteers are still off, so all of this has come from the archive.
        evicted.check_messages(community, recorded["evicted"])
        shared_image.check(community, recorded["image"])
        private.check_readers(community, recorded["private"], private.ALL)
        if has_level(recorded, ROTATION_LEVEL):
            imported.check_images(community)
        check_with_peers(community, recorded)


def check_backed_up(community: Community, recorded: dict[str, Any]) -> None:
    """Checks what the folder, the archive and the backup all have, apart from the private messages."""
    if has_level(recorded, ROTATION_LEVEL):
        brand.check(community, recorded["brand"])
        owners.check(community, recorded["owners"])
        imported.check(community, recorded["imported"])
        rotated.check(community, recorded["rotated"])


def check_with_peers(community: Community, recorded: dict[str, Any]) -> None:
    """Starts the peers of a running server, and checks all that was recorded."""
    with community.peers():
        heir.check(community, recorded["desk"])
        # A push is held back for three seconds, in which the other checks run.
        with push.expecting(community, recorded["desk"], recorded["push"]):
            evicted.check(community, recorded["evicted"])
            circle.check(community, recorded["circle"])
            if has_level(recorded, ENCRYPTION_LEVEL):
                private.check(community, recorded["private"])
                shared_image.check(community, recorded["image"])
            check_backed_up(community, recorded)
        eventually(lambda: require(not lacks_subscriber_lists(community), "a forum gets no list of subscribers"))

        # The archive goes on, and the key on the operator's paper still opens it.
        community.hubctl("archive", "wait")
        eventually(lambda: community.hubctl("archive", "drill", "--key-file", community.folder / KEY_FILE))
