"""A closed circle of devices: two members with a room and papers, a delisted paper, and a banned device.

It has no unused invitation, because that would expire.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from community import Community
from device import PAPER, Page, await_page
from system import eventually, includes, require

NAMES = ["Ann", "Bob", "Lost"]


@contextmanager
def devices(community: Community) -> Iterator[list[Page]]:
    with ExitStack() as running:
        pages = []
        for name in NAMES:
            data = community.folder / f"device-{name.lower()}"
            (data / "page-url").unlink(missing_ok=True)
            flags = ["--data-dir", data.name, "--hub", community.url(), "--local-trial"]
            process = running.enter_context(community.process(data.name, community.programs / "loop-device", *flags))
            pages.append(await_page(process, data))
        yield pages


def state(page: Page) -> Any:
    return page.call("GET", "/state").json()


def history(page: Page, room: str) -> list[dict[str, Any]]:
    entries = page.call("GET", f"/rooms/{room}").json()
    return [{key: entry[key] for key in ("author", "at_ms", "body")} for entry in entries]


def say(speaker: Page, listener: Page, room: str, text: str) -> None:
    speaker.call("POST", f"/rooms/{room}", {"text": text})
    eventually(lambda: require(text in str(history(listener, room)), f"{text!r} does not reach the other member"))


def require_refused(page: Page) -> None:
    hubs = state(page)["hubs"]
    require("has banned" in str(hubs), f"the banned device is not refused: {hubs}")


def require_offered(page: Page, paper: str) -> None:
    listed = page.call("GET", "/network?query=").json()["papers"]
    offered = [entry["paper"]["hash"] for entry in listed if entry["available"]]
    require(offered == [paper], f"the circle offers {offered}, and should offer only {paper}")


def record(community: Community) -> dict[str, Any]:
    with devices(community) as pages:
        for name, page in zip(NAMES, pages, strict=True):
            link = community.hubctl("device", "invite", name)["link"]
            page.call("PUT", "/circle", {"invitation": link})
        ann, bob, lost = pages

        community.hubctl("device", "ban", state(lost)["id"])
        eventually(lambda: require_refused(lost))

        paper = ann.call("POST", "/papers?name=persistence.txt", PAPER).json()["hash"]
        spam = ann.call("POST", "/papers?name=spam.txt", b"Buy now\n").json()["hash"]
        community.hubctl("device", "delist", spam)
        eventually(lambda: require_offered(bob, paper))

        room = ann.call("POST", "/rooms", {"name": "Seminar", "members": [state(bob)["id"]]}).json()["id"]
        say(ann, bob, room, "Grüße 👋")
        say(bob, ann, room, "hello Ann")
        return {"paper": paper, "room": room, "seen": describe(community, [ann, bob], room)}


def describe(community: Community, members: list[Page], room: str) -> dict[str, Any]:
    """What the operator and the members see."""
    listed = community.hubctl("device", "list")["devices"]
    return {
        "devices": {device["id"]: {key: device[key] for key in ("name", "member", "banned")} for device in listed},
        "members": [{key: shown[key] for key in ("id", "circle", "papers", "delisted")} for shown in map(state, members)],
        "histories": [history(member, room) for member in members],
    }


def check(community: Community, recorded: dict[str, Any]) -> None:
    """The members find one another without a new invitation, and the banned device stays out."""

    def compare() -> None:
        found = describe(community, [ann, bob], recorded["room"])
        require(includes(found, recorded["seen"]), f"the circle was {recorded['seen']}, and is {found}")

    paper = recorded["paper"]
    with devices(community) as (ann, bob, lost):
        eventually(lambda: require_offered(bob, paper))
        eventually(lambda: require_refused(lost))
        eventually(compare)

        say(bob, ann, recorded["room"], "still here")
        bob.call("PUT", f"/downloads/{paper}")
        downloaded = eventually(lambda: bob.call("GET", f"/papers/{paper}"))
        require(downloaded.body == PAPER, "a member's paper has changed")
