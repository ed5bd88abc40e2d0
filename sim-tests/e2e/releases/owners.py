"""Owners of forums outside sites, and a site's owner and moderator. Nobody has confirmed their addresses.

In the record of 1.0.0, the forums' owners are simply their first authors, and the moderator was named by her address. Later
releases give no new rights in these ways, but those who have one keep it.
"""

from functools import partial
from typing import Any

import accounts
from community import Community
from moderated import act
from standalone import call
from system import eventually, includes, require
from visitor import Visitor

# Fay had an account when she wrote first, and Lou has signed up afterwards.
FIRST_AUTHORS = {"Fay": "ajps_fay", "Lou": "ajps_lou"}
# Gil has written first here, and has no account in the record.
GUESTS_FORUM = "ajps_gil"
SITE_OWNER = "Otto"
MODERATOR = "Mona"
QUESTION = "only for those in charge"


def record(community: Community) -> dict[str, Any]:
    hub = community.url()
    authors = {"Fay": accounts.log_in(hub, "Fay"), "Lou": accounts.guest(hub, "Lou")}
    for name, forum in FIRST_AUTHORS.items():
        call(authors[name], "POST messages", forum=forum, name=name, text="first")
    authors["Lou"] = accounts.log_in(hub, "Lou")
    for name, forum in FIRST_AUTHORS.items():
        accounts.make_owner(community, authors[name], name, forum)
    call(accounts.guest(hub, "Gil"), "POST messages", forum=GUESTS_FORUM, name="Gil", text="first")

    owner = accounts.log_in(hub, SITE_OWNER)
    site = act(owner, "", "create", name="Choir")["sites"][0]["id"]
    token = act(owner, site, "invite_moderator")["token"]
    act(accounts.log_in(hub, MODERATOR), site, "accept_invitation", token=token)
    staff = act(owner, site, "show")["sites"][0]["staff"]
    require([member["unconfirmed"] for member in staff] == [True, True], f"the staff is {staff}")

    for forum in [*FIRST_AUTHORS.values(), f"{site}/chat"]:
        call(accounts.guest(hub, "Asker"), "POST messages", forum=forum, name="Asker", text=QUESTION, to_staff=True)

    owners = {forum: accounts.user_id(authors[name]) for name, forum in FIRST_AUTHORS.items()}
    recorded = {"site": site, "staff": staff, "owners": owners}
    check_rights(community, recorded)
    return recorded


def check(community: Community, recorded: dict[str, Any]) -> None:
    check_rights(community, recorded)
    check_guest_gains_nothing(community)


def owner_of(community: Community, forum: str) -> int | None:
    owner: int | None = community.hubctl("forum", "show", "--name", forum)["people"]["owner"]
    return owner


def check_guest_gains_nothing(community: Community) -> None:
    """Release 1.0.0 has noted Gil as the first author. That must not make him the owner when he signs up now."""
    gil = accounts.log_in(community.url(), "Gil")
    [first] = eventually(lambda: call(gil, f"GET messages?forum={GUESTS_FORUM}"))["messages"]
    require(first["author"]["id"] == accounts.user_id(gil), f"Gil's account is not the author of {first}")
    owner = owner_of(community, GUESTS_FORUM)
    require(owner is None, f"user {owner} owns a forum because he has written first as a guest")


def check_rights(community: Community, recorded: dict[str, Any]) -> None:
    hub, site = community.url(), recorded["site"]
    for forum, user in recorded["owners"].items():
        found = owner_of(community, forum)
        require(found == user, f"the owner of {forum} was {user}, and is {found}")
    for name, forum in FIRST_AUTHORS.items():
        owner = accounts.log_in(hub, name)
        read = eventually(partial(accounts.texts, owner, forum))
        require(QUESTION in read, f"the owner of {forum} reads only {read}")
        require_can_delete(owner, forum)

    site_owner = accounts.log_in(hub, SITE_OWNER)
    staff = act(site_owner, site, "show")["sites"][0]["staff"]
    require(includes(staff, recorded["staff"]), f"the staff was {recorded['staff']}, and is {staff}")
    for person in [site_owner, accounts.log_in(hub, MODERATOR)]:
        inbox = act(person, site, "list_inbox")["inbox"]
        require(QUESTION in str(inbox), f"one of the staff has the inbox {inbox}")
        require_can_delete(person, f"{site}/chat")


def require_can_delete(person: Visitor, forum: str) -> None:
    """The person deletes the message of a visitor, who cannot read what was written to the staff."""
    spammer = accounts.guest(person.hub, "Spammer")
    spam = eventually(lambda: call(spammer, "POST messages", forum=forum, name="Spammer", text="spam"))
    call(person, f"DELETE messages/{spam['id']}?forum={forum}")
    read = accounts.texts(spammer, forum)
    require("spam" not in read and QUESTION not in read, f"a visitor of {forum} reads {read}")
