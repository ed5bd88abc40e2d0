"""People with accounts, who are known by their first names. Nobody confirms their addresses."""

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


def user_id(person: Visitor) -> int:
    return int(call(person, "GET me")["user_id"])


def texts(reader: Visitor, forum: str) -> list[str]:
    """Returns the texts that this person reads in a forum, newest first."""
    return [message["text"] for message in call(reader, f"GET messages?forum={forum}")["messages"]]
