"""People with accounts, who are known by their first names. Nobody confirms their addresses."""

from typing import Any

from community import Community
from moderated import act
from standalone import call
from visitor import Visitor

PASSWORD = "correct horse"


def email(name: str) -> str:
    return f"{name.lower()}@example.org"


def guest(hub: str, name: str) -> Visitor:
    """Returns a visitor whose session follows from the name."""
    return Visitor(hub, f"{name.lower():0<26}")


def log_in(hub: str, name: str) -> Visitor:
    """Returns a new session, because those of a record may have ended. The first call creates the account."""
    reply = call(guest(hub, name), "POST login", email=email(name), password=PASSWORD)
    return Visitor(hub, reply["session"])


def accept(person: Visitor, invitation: dict[str, Any]) -> None:
    """Follows the link that hubctl has printed for a future owner."""
    place, token = invitation["link"].partition("#join=")[2].split(".", 1)
    act(person, place, "accept_invitation", token=token)


def make_owner(community: Community, person: Visitor, name: str, forum: str) -> None:
    """The operator gives a forum outside sites to this person."""
    number = community.hubctl("forum", "show", "--name", forum)["forum"]
    accept(person, community.hubctl("forum", "owner", f"f{number}", email(name)))


def user_id(person: Visitor) -> int:
    return int(call(person, "GET me")["user_id"])


def texts(reader: Visitor, forum: str) -> list[str]:
    """Returns the texts that this person reads in a forum, newest first."""
    return [message["text"] for message in call(reader, f"GET messages?forum={forum}")["messages"]]
