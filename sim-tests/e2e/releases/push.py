"""The push subscription of a desk's owner. The browser must still be able to verify and decrypt what it is sent."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from community import Community
from moderated import act
from standalone import call
from system import eventually, includes, require
from visitor import Visitor, fetch

QUESTION = "Is there 🍵?"


@contextmanager
def service(community: Community) -> Iterator[None]:
    script = Path(__file__).resolve().with_name("push_receiver.mjs")
    with community.process("push", "node", script, community.url("push")) as node:
        eventually(lambda: require(node.poll() is not None or "listening" in community.log("push"), "no push service"))
        require(node.poll() is None, f"the push service has ended:\n{community.log('push')}")
        yield


def record(community: Community, desk: dict[str, Any]) -> Any:
    owner = Visitor(community.url(), desk["owner"])
    act(owner, desk["site"], "show_push", prepare=True)
    subscription = fetch(community.url("push")).json()["subscription"]
    return act(owner, desk["site"], "subscribe_push", name="Phone", **subscription)["push"]


@contextmanager
def expecting(community: Community, desk: dict[str, Any], recorded: dict[str, Any]) -> Iterator[None]:
    """Asks a question at the desk, and requires at the end of the block that it is pushed with the site's recorded key."""

    def require_delivered() -> None:
        pushes = fetch(community.url("push")).json()["pushes"]
        require({"key": recorded["key"], "body": QUESTION} in pushes, f"the question is not among the pushes: {pushes}")

    owner = Visitor(community.url(), desk["owner"])
    found = act(owner, desk["site"], "show_push")["push"]
    require(includes(found, recorded), f"the subscriptions were {recorded}, and are {found}")

    customer = Visitor(community.url(), desk["heir"])
    call(customer, "POST messages", forum=f"{desk['site']}/chat", text=QUESTION)
    yield
    eventually(require_delivered)
