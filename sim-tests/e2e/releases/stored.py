"""Data folders and backups: written by a release once, and opened by today's programs."""

import json
import re
import shutil
from pathlib import Path
from typing import Any

import moderated
from system import (
    ENCRYPTION_LEVEL,
    System,
    eventually,
    files_with,
    has_level,
    includes,
    move_to_free_ports,
    pack,
    require,
    run,
    succeed,
    unpack,
)
from visitor import Visitor, fetch

ENGINES = ["sled", "segment"]
FORUMS = ["ajps_one", "ajps_two", "ajps_three", "ajps_日本"]
SESSIONS = {"Ann": "ann0000000000000000000000a", "Bob": "bob0000000000000000000000b", "Zoë": "zoe0000000000000000000000c"}
STRANGER = "str0000000000000000000000d"
TEXTS = ["hello", "a<b & \"c\" 'd'", "see http://example.org/a?b=1", "Grüße 👋 日本語", "back\\slash"]
ACCOUNT = ("carol@example.org", "correct horse")
PRIVATE = "for Bob only"
ENCRYPTED = "[encrypted-v1]"
PUBLISHED = "body { color: teal }\n"

# With these, a few hundred messages are enough for snapshots, and for a task log that has lost its beginning.
SMALL_LOG = {"LOOP_HUB_SNAPSHOT_ENTRIES": "100", "LOOP_HUB_RETAINED_RECORDS": "1000"}


def record(programs: Path, work: Path, out: Path) -> None:
    contents = {"sled": record_stopped(programs, work, out), "segment": record_crashed(programs, work)}
    for engine in ENGINES:
        shutil.rmtree(work / engine / "logs")
        (work / engine / "contents.json").write_text(json.dumps(contents[engine]))
        pack(work / engine, out / f"{engine}.tar.xz")


def record_stopped(programs: Path, work: Path, out: Path) -> dict[str, Any]:
    """Four forums of 18 messages in a system that was stopped with Ctrl-C, and its backup."""
    backup = work / "backup"
    with System(programs, work / "sled", "--log-engine", "sled") as system:
        converse(system, range(16))
        whisper_and_delete(system)
        succeed(system.hubctl("peer", "pause", "p2"))
        contents = moderated.record(system) | begin_draft(system) | describe(system) | record_accounts_and_files(system, work)
        has_backup = system.hubctl("backup", "--help").returncode == 0
        if has_backup:
            succeed(system.hubctl("backup", backup))
    if not has_backup:
        backup.mkdir()
        for at, forum in enumerate(FORUMS):
            export = ["export", forum, "--out", str(backup / f"{at}.sql"), "--data-dir", str(work / "sled/peer-1")]
            succeed(run([programs / "loop-peer", *export]))
    (backup / "contents.json").write_text(json.dumps(contents))
    pack(backup, out / "backup.tar.xz")
    return contents


def record_crashed(programs: Path, work: Path) -> dict[str, Any]:
    """A system that was killed. Its oldest messages are only on peers, and its newest only on hubs."""
    data, flags = work / "segment", ("--log-engine", "segment")
    with System(programs, data, *flags, env=SMALL_LOG) as system:
        converse(system, range(90))
        trimmed = json.loads(system.hubctl("--json", "status").stdout)["trimmed_through"]
        require(trimmed > 0, "the hubs still have the whole log")
    for peer in data.glob("peer-*"):
        shutil.copytree(peer, work / "behind" / peer.name)
    with System(programs, data, *flags, env=SMALL_LOG) as system:
        converse(system, range(90, 92))
        whisper_and_delete(system)
        contents = moderated.record(system) | begin_draft(system) | describe(system)
        system.crash()
    for peer in (work / "behind").iterdir():
        shutil.rmtree(data / peer.name)
        peer.rename(data / peer.name)
    return contents


def converse(system: System, numbers: range) -> None:
    visitors = [Visitor(system.hub(at), session) for at, session in enumerate(SESSIONS.values())]
    for forum in FORUMS:
        for number in numbers:
            visitor, text = visitors[number % 3], f"{number} in {forum}: {TEXTS[number % len(TEXTS)]}"
            if number < len(visitors):
                visitor.post(forum, text, your_name=list(SESSIONS)[number])
            else:
                visitor.type_and_post(forum, text, number)


def whisper_and_delete(system: System) -> None:
    """Adds a private and a public message to each forum, and deletes Ann's first one."""
    ann, bob = Visitor(system.hub(), SESSIONS["Ann"]), Visitor(system.hub(), SESSIONS["Bob"])
    for forum in FORUMS:
        rows = ann.read(forum)
        recipient = re.findall(r'whisper\("([^"]+)"', rows[-2]["text"])[0]
        ann.post(forum, f"{PRIVATE} in {forum}", whisper_to=recipient)
        bob.post(forum, f"oops in {forum}")
        bob.post(forum, f"the last word in {forum}")
        ann.delete(forum, int(rows[-1]["id"]))


def begin_draft(system: System) -> dict[str, Any]:
    """Zoë begins a message, and pauses."""
    zoe = Visitor(system.hub(), SESSIONS["Zoë"])
    draft = zoe.post(FORUMS[1], "", typing="on", msg_id=999)
    zoe.call("de.php", FORUMS[1], mid=draft, just_typing="on")
    return {"draft": draft}


def record_accounts_and_files(system: System, work: Path) -> dict[str, Any]:
    if system.hubctl("accounts", "--help").returncode != 0:
        return {}
    answer = Visitor(system.hub(), "car0000000000000000000000e").log_in(FORUMS[0], *ACCOUNT)
    require(answer.startswith("NEW_USER,"), answer)
    (work / "files").mkdir()
    (work / "files/site.css").write_text(PUBLISHED)
    succeed(system.hubctl("static", "publish", work / "files"))
    return {"account": answer.split(",")[1], "published": "/site.css"}


def describe(system: System) -> dict[str, Any]:
    """What visitors and operators see."""
    sessions = [*SESSIONS.values(), STRANGER]
    messages = {session: {forum: Visitor(system.hub(), session).read(forum) for forum in FORUMS} for session in sessions}
    show = ["--json", "forum", "show", "--name"]
    forums = {forum: json.loads(succeed(system.hubctl(*show, forum)))["forum"] for forum in FORUMS}
    peers = json.loads(succeed(system.hubctl("--json", "peers")))["peers"]
    return {
        "messages": messages,
        "forums": forums,
        "peers": {peer["name"]: [peer["peer"], peer["state"]] for peer in peers},
        "feature_level": json.loads(system.hubctl("--json", "status").stdout)["feature_level"],
    }


def open_stored(release: Path, engine: str, work: Path) -> tuple[Path, dict[str, Any]]:
    """Unpacks a data folder, and returns it with a description of what it contains."""
    data = unpack(release / f"{engine}.tar.xz", work / engine)
    move_to_free_ports(data)
    return data, json.loads((data / "contents.json").read_text())


def check_data(programs: Path, release: Path, work: Path) -> None:
    for engine in ENGINES:
        data, recorded = open_stored(release, engine, work)
        # The peers of the killed system are behind, and get their private messages only after the upgrade.
        stored_form = ENCRYPTED if has_level(recorded, ENCRYPTION_LEVEL) else PRIVATE
        require(engine == "segment" or peer_files_with(data, stored_form), f"the record's peers have no {stored_form!r}")
        with System(programs, data) as system:
            await_encryption(system)
            check_whole(system, recorded)


def peer_files_with(data: Path, text: str) -> list[Path]:
    return [path for peer in data.glob("peer-*/") for path in files_with(peer, text)]


def await_encryption(system: System) -> None:
    """Once status says that nothing is left to encrypt, volunteers have the public messages and no private one."""

    def is_done() -> None:
        # The notes appear with the feature level, which hubs raise a moment after they have started.
        require(peer_files_with(system.data, ENCRYPTED), "no message is encrypted")
        notes = json.loads(system.hubctl("--json", "status").stdout)["health"]["notes"]
        left = [note for note in notes if note.startswith("encryption: ")]
        if left and "the files of" in left[0]:
            system.hubctl("erase", "wait")
        require(not left, f"status says {left}")

    eventually(is_done)
    readable = eventually(lambda: peer_files_with(system.data, PRIVATE))
    require(not readable, f"private messages are in {readable}")
    require(eventually(lambda: peer_files_with(system.data, "the last word")), "the search finds no public message")


def check_whole(system: System, recorded: dict[str, Any]) -> None:
    """Everybody sees what they saw, under the same ids, and goes on as the same user."""
    found = describe(system)
    for session in recorded["messages"]:
        compare_messages(recorded["messages"][session], found["messages"][session])
    for kind in ("forums", "peers"):
        require(found[kind] == recorded[kind], f"the {kind} were {recorded[kind]}, and are {found[kind]}")
    check_account(system, recorded)
    moderated.check(system, recorded, has_sessions=True)
    if "published" in recorded:
        eventually(lambda: require(fetch(system.hub() + recorded["published"]).body == PUBLISHED.encode(), "no file"))

    zoe = Visitor(system.hub(), SESSIONS["Zoë"])
    zoe.shout(FORUMS[1], "begun before", shout_id=recorded["draft"], msg_id=999)
    require(zoe.read(FORUMS[1])[0]["text"].endswith("begun before"), "a message that was being typed is lost")

    before = recorded["messages"][SESSIONS["Bob"]]
    bob, forum = Visitor(system.hub(), SESSIONS["Bob"]), FORUMS[0]
    written = bob.post(forum, "still here")
    require(all(written > int(row["id"]) for rows in before.values() for row in rows), f"id {written} is an old one")
    author, former = (row["text"].split("&nbsp;")[0] for row in (bob.read(forum)[0], before[forum][0]))
    require(author == former, f"Bob wrote as {former}, and now writes as {author}")
    Visitor(system.hub(), "new0000000000000000000000g").post(forum, "new here")
    users = set(re.findall(r'whisper\(\\"[^:]+:(\d+)', json.dumps(before)))
    newcomer = re.findall(r'whisper\("[^:]+:(\d+)', bob.read(forum)[0]["text"])[0]
    require(users and int(newcomer) > max(map(int, users)), f"the new user has id {newcomer}, the old ones {users}")


def compare_messages(recorded: dict[str, list[dict[str, Any]]], found: dict[str, list[dict[str, Any]]]) -> None:
    for forum, rows in recorded.items():
        require(len(rows) == len(found[forum]), f"{forum} had {len(rows)} messages, and has {len(found[forum])}")
        for was, now in zip(rows, found[forum], strict=True):
            require(includes(now, was), f"a message of {forum} was {was}, and is {now}")


def check_account(system: System, recorded: dict[str, Any]) -> None:
    if "account" in recorded:
        answer = Visitor(system.hub(), "car0000000000000000000000f").log_in(FORUMS[0], *ACCOUNT)
        require(answer.startswith("LOGGED_IN") and answer.endswith(f",{recorded['account']}"), f"log-in: {answer}")


def check_backup(programs: Path, release: Path, work: Path) -> None:
    backup = unpack(release / "backup.tar.xz", work / "backup")
    recorded = json.loads((backup / "contents.json").read_text())
    with System(programs, work / "restored", "--hubs", "1", "--peers", "1") as system:
        if (backup / "backup.json").exists():
            succeed(system.hubctl("restore", backup, "--drill"))
        else:
            peer: list[str | Path] = [programs / "loop-peer", "--data-dir", work / "rows"]
            succeed(run([*peer, "import", backup]))
            succeed(run([*peer, "export", "--for-hubs", work / "forums.loop"]))
            succeed(system.hubctl("import", work / "forums.loop"))
        stranger = Visitor(system.hub(), STRANGER)
        compare_messages(recorded["messages"][STRANGER], {forum: stranger.read(forum) for forum in FORUMS})
        check_account(system, recorded)
        moderated.check(system, recorded, has_sessions=False)
