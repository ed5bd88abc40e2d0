"""The data folder of an academic's device: written by a release once, and opened by today's program."""

import json
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from system import DEADLINE_S, eventually, free_ports, includes, pack, require, unpack
from visitor import Response, fetch

PAPER = b"On the persistence of papers\n" * 100


class Page:
    """The API behind the owner's page."""

    def __init__(self, url: str) -> None:
        self.base, _, self.token = url.strip().partition("/#")

    def call(self, method: str, path: str, body: object = None) -> Response:
        headers = {"authorization": f"Bearer {self.token}", "content-type": "application/json"}
        encoded = body if isinstance(body, bytes | None) else json.dumps(body).encode()
        response = fetch(f"{self.base}/api{path}", method, encoded, headers)
        require(response.status < 300, f"{method} {path}: {response.status} {response.body!r}")
        return response

    def describe(self, paper: str, room: str) -> dict[str, Any]:
        state = self.call("GET", "/state").json()
        return {
            "owner": [state["id"], state["profile"]],
            "papers": state["papers"],
            "paper": self.call("GET", f"/papers/{paper}").body.decode(),
            "said": self.call("GET", f"/rooms/{room}").json(),
        }


def await_page(process: subprocess.Popen[bytes], data: Path) -> Page:
    """Waits until a device that was just started has written the address of its page."""
    # The file is created before it is written.
    url = data / "page-url"
    eventually(lambda: require(process.poll() is not None or (url.exists() and url.read_text() != ""), "no page"))
    require(process.poll() is None, "loop-device does not open the folder")
    return Page(url.read_text())


@contextmanager
def running(programs: Path, data: Path) -> Iterator[Page]:
    passphrase = data.with_name("passphrase")
    passphrase.write_text("a passphrase for tests\n")
    (data / "page-url").unlink(missing_ok=True)
    no_hub = f"127.0.0.1:{free_ports(1)[0]}"
    with subprocess.Popen(
        [programs / "loop-device", "--data-dir", data, "--passphrase-file", passphrase, "--hub", no_hub, "--log", "off"],
        stdout=subprocess.DEVNULL,
    ) as process:
        try:
            yield await_page(process, data)
        finally:
            process.send_signal(signal.SIGINT)
            process.wait(DEADLINE_S)


def record(programs: Path, work: Path, out: Path) -> None:
    data = work / "device"
    with running(programs, data) as page:
        page.call("PUT", "/profile", {"name": "Ann", "email": "ann@example.org"})
        paper = page.call("POST", "/papers?name=persistence.txt", PAPER).json()["hash"]
        colleague = "ab" * 32
        room = page.call("POST", "/rooms", {"name": "Seminar", "members": [colleague]}).json()["id"]
        page.call("POST", f"/rooms/{room}", {"text": "Grüße 👋"})
        contents = {"paper": paper, "room": room, "seen": page.describe(paper, room)}
    (data / "contents.json").write_text(json.dumps(contents))
    pack(data, out / "device.tar.xz")


def check(programs: Path, release: Path, work: Path) -> None:
    data = unpack(release / "device.tar.xz", work / "device")
    recorded = json.loads((data / "contents.json").read_text())
    for entry in recorded["seen"]["said"]:
        # This flag of the page was about colleagues with devices from before 0.3.0, which are not served.
        entry.pop("missed", None)
    with running(programs, data) as page:
        found = page.describe(recorded["paper"], recorded["room"])
    require(includes(found, recorded["seen"]), f"the device had {recorded['seen']}, and has {found}")
