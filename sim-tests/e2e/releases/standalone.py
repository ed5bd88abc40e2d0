"""A standalone server and its backup: a desk, a guest's address, a webhook, a bot, a members-only site and a search index."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from moderated import act, log_in, sign_on
from system import ENCRYPTION_LEVEL, eventually, free_ports, has_level, includes, pack, require, run, succeed, unpack
from visitor import Visitor, fetch

GUESTS = {"Ann": "ann0000000000000000000000a", "Bob": "bob0000000000000000000000b"}
ADDRESS = "ann@example.org"
# More than a hub caches, so that only the index finds the first one.
SEARCHED_MESSAGES = 300


@dataclass
class Server:
    programs: Path
    data: Path
    url: str
    ops: str
    sink: str

    def hubctl(self, *words: str | Path) -> str:
        token = (self.data / "admin-token").read_text().strip()
        return succeed(run([self.programs / "hubctl", "--hub", self.ops, *words], {"LOOP_HUBCTL_ADMIN_TOKEN": token}))

    def mailed(self, pattern: str) -> str:
        """The first match in the mails to the guest."""
        mails = [mail["text"] for mail in fetch(f"{self.sink}/mails").json() if mail["to"] == [ADDRESS]]
        found: list[str] = re.findall(pattern, "\n".join(mails))
        require(found, f"no mail has {pattern}: {mails}")
        return found[0]


@contextmanager
def serve(programs: Path, data: Path, more_flags: str = "", public_url: str = "") -> Iterator[Server]:
    """Runs a server with a sink for its mails. Without `public_url`, it names its own loopback address as its URL."""
    http, grpc, ops, smtp, sink = free_ports(5)
    server = Server(programs, data, f"http://127.0.0.1:{http}", f"127.0.0.1:{ops}", f"http://127.0.0.1:{sink}")
    flags = f"""--standalone --http-listen 127.0.0.1:{http} --grpc-listen 127.0.0.1:{grpc} --ops-listen {server.ops}
        --smtp-url smtp://127.0.0.1:{smtp} --mail-from chat@example.org --public-url {public_url or server.url}
        --webhook-networks 127.0.0.1 --address-messages-per-min 0 --forum-messages-per-min 0 {more_flags}"""
    with (
        data.with_suffix(".log").open("w") as log,
        subprocess.Popen([sys.executable, Path(__file__).parents[1] / "tests/sink/sink.py", str(smtp), str(sink)]) as mail,
        subprocess.Popen([programs / "loop-hub", "--data-dir", data, *flags.split()], stdout=log, stderr=log) as hub,
    ):
        try:
            eventually(lambda: fetch(f"{server.sink}/mails"))
            eventually(lambda: require("Ready." in data.with_suffix(".log").read_text(), "the hub is not ready"))
            yield server
        finally:
            hub.terminate()
            mail.terminate()


def call(visitor: Visitor, line: str, **fields: object) -> Any:
    response = visitor.api(line, **fields)
    require(response.status < 300, f"{line}: {response.status} {response.body!r}")
    return response.json()


def record(programs: Path, work: Path, out: Path) -> None:
    folder = work / "standalone"
    folder.mkdir()
    with serve(programs, folder / "data") as server:
        owner = log_in(server.url, "olg0000000000000000000000j")
        desk = eventually(lambda: act(owner, "", "create", name="Shop", desk=True))["sites"][0]["id"]
        act(owner, desk, "set_support", mail=True, mail_delay_s=1, greeting="Ask us")
        for name, session in GUESTS.items():
            call(Visitor(server.url, session), "POST messages", forum=f"{desk}/chat", name=name, text=f"{name}'s order")
        bobs = act(owner, desk, "list_conversations")["conversations"][0]
        call(owner, "POST messages", forum=bobs["forum"], to=bobs["user_id"], text="sent on Monday")
        act(owner, desk, "resolve_conversation", id=bobs["id"], done=True)
        act(Visitor(server.url, GUESTS["Ann"]), desk, "leave_address", email=ADDRESS)
        require(fetch(eventually(lambda: server.mailed(r"http://\S+\?\S+")), "POST").status == 200, "not confirmed")
        # Nothing is reported later, so no check calls this address.
        act(owner, desk, "create_webhook", url=f"{server.sink}/hook/json", topics={"reports": True})

        club = act(owner, "", "create", name="Club", confinement={"members_only": True})["sites"][0]
        member = sign_on(server.url, "sam0000000000000000000000k", club)
        call(member, "POST messages", forum=f"{club['id']}/chat", text="for members")
        bot = act(owner, club["id"], "create_bot", name="Echo", right="write")["token"]
        for number in range(SEARCHED_MESSAGES):
            Visitor(server.url, f"wri{number // 10:023}").post("archive", f"tea {number}" if number else "Darjeeling")

        names = {"desk": desk, "club": club["id"], "owner": owner.session, "member": member.session, "bot": bot}
        level = json.loads(eventually(lambda: server.hubctl("--json", "status")))["feature_level"]
        contents = {"names": names, "seen": describe(server, names), "feature_level": level}
        (folder / "contents.json").write_text(json.dumps(contents))
        server.hubctl("backup", folder / "backup")
    (folder / "data.log").unlink()
    pack(folder, out / "standalone.tar.xz")


def describe(server: Server, names: dict[str, str]) -> dict[str, Any]:
    """What each role sees."""
    owner, member = (Visitor(server.url, names[role]) for role in ("owner", "member"))
    guests = [Visitor(server.url, session) for session in GUESTS.values()]
    desk, club = names["desk"], f"messages?forum={names['club']}/chat"
    sites = [act(owner, names[site], "show")["sites"][0] for site in ("desk", "club")]
    return {
        # The embed line has the server's port.
        "sites": [{key: value for key, value in site.items() if key != "embed"} for site in sites],
        "inbox": [act(owner, desk, "list_conversations", done=done)["conversations"] for done in (False, True)],
        "guests": [call(guest, f"GET messages?forum={desk}/chat")["messages"] for guest in guests],
        "member": call(member, f"GET {club}")["messages"],
        "bot": fetch(f"{server.url}/api/v1/{club}", headers={"authorization": f"Bearer {names['bot']}"}).json().get("messages"),
        "outsider": guests[0].api(f"GET {club}").status,
        "found": call(guests[0], "GET search?forum=archive&q=darjeeling")["messages"],
    }


def correct_staff_names(seen: dict[str, Any]) -> None:
    """Release 0.2.0 has shown an owner without a name as "Anon 03". Such messages have their site's name."""
    authors = [message["author"] for messages in seen["guests"] for message in messages]
    for author in authors:
        if author.get("role") == "owner" and author["name"].startswith("Anon "):
            author["name"] = seen["sites"][0]["settings"]["name"]


def correct_numbers(people: list[dict[str, Any]], id_field: str) -> None:
    """Up to 0.3.0, the API has given a person without a name another number than the pages, which show the user's id."""
    for person in people:
        if person["name"].startswith("Anon "):
            person["name"] = f"Anon {person[id_field]}"


def check(programs: Path, release: Path, work: Path) -> None:
    folder = unpack(release / "standalone.tar.xz", work / "standalone")
    recorded = json.loads((folder / "contents.json").read_text())
    correct_staff_names(recorded["seen"])
    correct_numbers([message["author"] for message in recorded["seen"]["found"]], "id")
    correct_numbers([person for site in recorded["seen"]["sites"] for person in site["staff"]], "user_id")
    with serve(programs, folder / "data") as server:
        check_whole(server, recorded)
        if not has_level(recorded, ENCRYPTION_LEVEL):
            # The club's forum is confined, so it needs no encryption, and is read only for its subscribers.
            log = server.data.with_suffix(".log")
            eventually(lambda: require("has got its list of subscribers" in log.read_text(), "the club's forum gets no list"))
    with serve(programs, folder / "restored") as server:
        server.hubctl("restore", folder / "backup")
        check_whole(server, recorded)


def check_whole(server: Server, recorded: dict[str, Any]) -> None:
    def compare() -> None:
        for key, found in describe(server, recorded["names"]).items():
            require(includes(found, recorded["seen"][key]), f"{key}: was {recorded['seen'][key]}, and is {found}")

    eventually(compare)
    anns, owner = recorded["seen"]["inbox"][0][0], Visitor(server.url, recorded["names"]["owner"])
    call(owner, "POST messages", forum=anns["forum"], to=anns["user_id"], text="sent on Tuesday")
    eventually(lambda: server.mailed("sent on Tuesday"))
