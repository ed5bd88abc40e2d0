"""Secrets that `hubctl rotate --all` has replaced. The new ones must work, and the former ones must not come back.

`private.py` has messages under both keys.
"""

from typing import Any

import accounts
from community import Community
from moderated import act
from standalone import call
from system import eventually, require, run
from visitor import Visitor

QUESTION = "asked before the rotation"


def pass_of(guest: Visitor, chat: str) -> str:
    """Returns the pass with which a page lets this guest go on in another browser."""
    return str(call(guest, "POST site", forum=chat, action={"status": {}})["status"]["desk"]["pass"])


def record(community: Community) -> dict[str, Any]:
    owner = accounts.log_in(community.url(), "Rosa")
    # Only a desk with origins gives out passes.
    site = act(owner, "", "create", name="Repairs", desk=True, origins=["https://example.org"])["sites"][0]["id"]
    chat = f"{site}/chat"
    guest = accounts.guest(community.url(), "Returner")
    call(guest, "POST messages", forum=chat, name="Returner", text=QUESTION)
    former = {"pass": pass_of(guest, chat), "session": owner.session, "admin_token": community.admin_token()}

    community.hubctl("rotate", "--all", "--yes")

    recorded = {"chat": chat, "former": former, "pass": eventually(lambda: pass_of(guest, chat))}
    check(community, recorded)
    return recorded


def read_with_pass(browser: Visitor, chat: str, token: str) -> list[str]:
    browser.api("POST site", forum=chat, action={"resume": {"token": token}})
    return accounts.texts(browser, chat)


def check(community: Community, recorded: dict[str, Any]) -> None:
    hub, chat, former = community.url(), recorded["chat"], recorded["former"]

    def require_pass_works() -> None:
        browser = Visitor(hub, call(accounts.guest(hub, "Passerby"), "POST sessions")["session"])
        read = read_with_pass(browser, chat, recorded["pass"])
        require(read == [QUESTION], f"the guest's pass shows {read}")

    eventually(require_pass_works)
    read = read_with_pass(accounts.guest(hub, "Thief"), chat, former["pass"])
    require(not read, f"the pass from before the rotation shows {read}")

    me = Visitor(hub, former["session"]).api("GET me")
    require(accounts.email("Rosa") not in me.body.decode(), "a session from before the rotation is logged in again")

    former_token = {"LOOP_HUBCTL_ADMIN_TOKEN": former["admin_token"]}
    answer = run([community.programs / "hubctl", "--hub", community.addresses["ops"], "ids"], former_token)
    require(answer.returncode != 0 and "token" in answer.stderr, f"the former admin token gets {answer}")
