"""A conversation at a desk that has passed from a guest to its heir, the account to which the guest has logged in."""

from typing import Any

from community import Community
from moderated import act, log_in, user_id
from standalone import call, correct_numbers
from system import eventually, includes, require
from visitor import Visitor

ACCOUNT = ("hanna@example.org", "correct horse")
GUEST = "gue0000000000000000000000a"
STRANGER = "str0000000000000000000000b"


def record(community: Community) -> dict[str, Any]:
    owner = log_in(community.url(), "olg0000000000000000000000j")
    site = eventually(lambda: act(owner, "", "create", name="Shop", desk=True))["sites"][0]["id"]
    chat = f"{site}/chat"

    # The account must exist before, because a new one would simply keep the guest's user.
    heir = Visitor(community.url(), "han0000000000000000000000c")
    heir.log_in("", *ACCOUNT)

    guest = Visitor(community.url(), GUEST)
    call(guest, "POST messages", forum=chat, name="Hanna", text="asked as a guest")
    asked = act(owner, site, "list_conversations")["conversations"][0]
    call(owner, "POST messages", forum=asked["forum"], to=asked["user_id"], text="please log in")
    guest.log_in(chat, *ACCOUNT)
    call(guest, "POST messages", forum=chat, text="asked with an account")

    desk = {"site": site, "owner": owner.session, "heir": heir.session}
    seen = describe(community, desk)
    users = [{"guest_id": asked["user_id"], "user_id": user_id(heir)}]
    require(includes(seen["inbox"], users), f"the conversation was not handed over: {seen['inbox']}")
    require(len(seen["heir"]) == 3, f"the heir sees {seen['heir']}")
    return {**desk, "seen": seen}


def read(community: Community, site: str, session: str) -> Any:
    return call(Visitor(community.url(), session), f"GET messages?forum={site}/chat")["messages"]


def describe(community: Community, desk: dict[str, Any]) -> dict[str, Any]:
    """What each role sees. The heir uses a session that has never been the guest's."""
    owner = Visitor(community.url(), desk["owner"])
    return {
        "inbox": act(owner, desk["site"], "list_conversations")["conversations"],
        "heir": read(community, desk["site"], desk["heir"]),
        "former guest": read(community, desk["site"], GUEST),
        "stranger": read(community, desk["site"], STRANGER),
    }


def check(community: Community, desk: dict[str, Any]) -> None:
    correct_numbers([message["author"] for message in desk["seen"]["heir"]], "id")

    def compare() -> None:
        for role, found in describe(community, desk).items():
            require(includes(found, desk["seen"][role]), f"{role}: was {desk['seen'][role]}, and is {found}")

    eventually(compare)

    owner = Visitor(community.url(), desk["owner"])
    conversation = desk["seen"]["inbox"][0]
    answer = call(owner, "POST messages", forum=conversation["forum"], to=conversation["guest_id"], text="a voucher")
    shown = [message["id"] for message in read(community, desk["site"], desk["heir"])]
    require(answer["id"] in shown, "an answer to the guest does not reach the heir")
