"""Public servers in use, whose operators have chosen whose chats they host.

The record of 1.0.0 also has the server `unchosen`, which was open because its operator had made no choice. An upgrade must
neither open a closed server, nor close one on which strangers have their chats.
"""

import json
import shutil
from pathlib import Path

import accounts
from standalone import Server, call, serve
from system import eventually, pack, require, unpack
from visitor import Response, fetch

RECORD = "hosting.tar.xz"
PUBLIC_URL = "https://chat.example.org"
# Each of these values of `--serve` has a folder of its name.
CHOICES = ["own-sites", "anybody"]
# A proxy adds this, so the request does not count as one from the server's own machine.
FORWARDED = {"x-forwarded-for": "203.0.113.7"}


def record(programs: Path, work: Path, out: Path) -> None:
    folder = work / "hosting"
    folder.mkdir()
    forums = {}
    for name in CHOICES:
        with serve(programs, folder / name, f"--serve {name}", PUBLIC_URL) as server:
            forums[name] = create_site_chat(server) if name == "own-sites" else "ajps_strangers"
            call(accounts.guest(server.url, "Early"), "POST messages", forum=forums[name], text="in use")
            if name == "own-sites":
                server.hubctl("backup", folder / "own-sites-backup")
        (folder / f"{name}.log").unlink()
    (folder / "contents.json").write_text(json.dumps({"forums": forums}))
    pack(folder, out / RECORD)


def create_site_chat(server: Server) -> str:
    created = json.loads(server.hubctl("--json", "site", "create", "Tea", "--owner", accounts.email("Olga")))
    accounts.accept(accounts.log_in(server.url, "Olga"), created)
    return f"{created['id']}/chat"


def as_stranger(server: Server, route: str, session: str, **fields: object) -> Response:
    headers = {"loop-session": session, "content-type": "application/json", **FORWARDED}
    return fetch(f"{server.url}/api/v1/{route}", "POST", json.dumps(fields).encode(), headers)


def check_server(server: Server, forum: str, stranger: str, *, is_open: bool) -> None:
    """The server's chat goes on, and a stranger can open a forum and create a site exactly if the server is open."""
    read = eventually(lambda: accounts.texts(accounts.guest(server.url, "Passerby"), forum))
    require("in use" in read, f"{server.data.name}: its chat has {read}")

    session = accounts.log_in(server.url, stranger).session
    found = {
        "write in its chat": as_stranger(server, "messages", session, forum=forum, text="hello").status,
        "open a forum": as_stranger(server, "messages", session, forum=f"ajps_{stranger}", text="hello").status,
        "create a site": as_stranger(server, "site", session, action={"create": {"name": stranger}}).status,
    }
    expected = {"write in its chat": 201, "open a forum": 201 if is_open else 403, "create a site": 200 if is_open else 403}
    require(found == expected, f"{server.data.name}: a stranger gets {found}, and should get {expected}")


def check(programs: Path, release: Path, work: Path) -> None:
    folder = unpack(release / RECORD, work / "hosting")
    forums = json.loads((folder / "contents.json").read_text())["forums"]
    shutil.copytree(folder / "own-sites", folder / "own-sites-on-loopback")

    # No server gets `--serve` again. The second start shows that the first one has not changed its mind for later.
    for name, forum in forums.items():
        for stranger in ["Sam", "Sue"]:
            with serve(programs, folder / name, public_url=PUBLIC_URL) as server:
                check_server(server, forum, stranger, is_open=name != "own-sites")

    # A new server on loopback is open, so these two are closed only by the stored choice.
    with serve(programs, folder / "own-sites-on-loopback") as server:
        check_server(server, forums["own-sites"], "Sam", is_open=False)
    with serve(programs, folder / "restored") as server:
        server.hubctl("restore", folder / "own-sites-backup")
        check_server(server, forums["own-sites"], "Sam", is_open=False)
