"""A community with an archive on its peers. It must work as it was stored, and after a recovery from that archive."""

import json
import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import circle
import evicted
import heir
import push
from community import KEEPER, VOLUNTEERS, Community, choose_addresses, reserved
from system import DEADLINE_S, eventually, pack, require, unpack

RECORD = "community.tar.xz"
KEY_FILE = "recovery-key.txt"


def record(programs: Path, work: Path, out: Path) -> None:
    community = Community(programs, work / "community", choose_addresses())
    community.folder.mkdir()
    contents: dict[str, Any] = {"addresses": community.addresses}

    with ExitStack() as peers:
        with community.server():
            for name in VOLUNTEERS:
                peers.enter_context(community.new_peer(name, "--owner", name))
            contents["evicted"] = evicted.write(community)

        with community.server(*evicted.DISK_LIMIT), push.service(community):
            eventually(lambda: evicted.require_only_at_volunteers(community))
            # The keeper joins only now. In release 0.3.0, an eviction would wait for it to take the anchor's copy.
            peers.enter_context(community.new_peer(KEEPER, "--archive-only"))
            contents["desk"] = heir.record(community)

            # The archive begins halfway, so that a recovery needs both its snapshot and the log after that.
            key = community.hubctl("archive", "on")["recovery_key"]
            (community.folder / KEY_FILE).write_text(f"{key}\n")
            community.hubctl("archive", "wait")

            contents["push"] = push.record(community, contents["desk"])
            contents["circle"] = circle.record(community)
            community.hubctl("archive", "wait")
            community.hubctl("archive", "drill", "--key-file", community.folder / KEY_FILE)

    for log in community.folder.glob("*.log"):
        log.unlink()
    (community.folder / "contents.json").write_text(json.dumps(contents))
    pack(community.folder, out / RECORD)


def open_stored(programs: Path, release: Path, work: Path) -> tuple[Community, dict[str, Any]]:
    folder = unpack(release / RECORD, work / "community")
    recorded = json.loads((folder / "contents.json").read_text())
    return Community(programs, folder, recorded["addresses"]), recorded


def check_stored(programs: Path, release: Path, work: Path) -> None:
    community, recorded = open_stored(programs, release, work)
    with reserved(community.addresses):
        check_whole(community, recorded)


def check_recovered(programs: Path, release: Path, work: Path) -> None:
    community, recorded = open_stored(programs, release, work)
    shutil.rmtree(community.folder / "server")

    recover = [*community.server_command(), "recover", "--key-file", KEY_FILE, "--peer", KEEPER, "--yes"]
    with reserved(community.addresses):
        with community.process("recovery", *recover) as recovery:
            code = recovery.wait(DEADLINE_S)
        require(code == 0, f"the recovery exits with {code}:\n{community.log('recovery')}")
        check_whole(community, recorded)


def lacks_subscriber_lists(community: Community) -> bool:
    # The exit code is not 0 while the volunteers are off.
    notes = json.loads(community.run_hubctl("status").stdout)["health"]["notes"]
    return any(note.startswith("subscribers: ") for note in notes)


def check_whole(community: Community, recorded: dict[str, Any]) -> None:
    with push.service(community), community.server(*evicted.DISK_LIMIT):
        # The volunteers are still off, so the anchor cannot have fetched the forum again.
        evicted.require_only_at_volunteers(community)
        eventually(lambda: require(lacks_subscriber_lists(community), "status does not say that a forum lacks its list"))

        with community.peers():
            heir.check(community, recorded["desk"])
            # A push is held back for three seconds, in which the other checks run.
            with push.expecting(community, recorded["desk"], recorded["push"]):
                evicted.check(community, recorded["evicted"])
                circle.check(community, recorded["circle"])
            eventually(lambda: require(not lacks_subscriber_lists(community), "a forum gets no list of subscribers"))

            # The archive goes on, and the key on the operator's paper still opens it.
            community.hubctl("archive", "wait")
            eventually(lambda: community.hubctl("archive", "drill", "--key-file", community.folder / KEY_FILE))
