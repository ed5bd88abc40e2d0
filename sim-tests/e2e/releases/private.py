"""Private messages, which volunteers store only as ciphertext. Their readers must get them back, and nobody else.

Most of them are in the evicted forum, so the hub has to decrypt a volunteer's rows to show them.
"""

import re
import sqlite3
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import accounts
import evicted
from accounts import user_id
from community import VOLUNTEERS, Community
from standalone import call
from stored import ENCRYPTED
from system import Mismatch, eventually, files_with, includes, require
from visitor import Response, Visitor

# Every private text has this word. It has only small letters, so it looks the same in markup and in a search index.
SECRET = "betweenus"
# The markup of an encrypted row of version 1. The group is the id of its key.
ENVELOPE = re.compile(r"<encrypted 1 ([0-9a-f]{8}) [A-Za-z0-9+/]+=*>")

LOCKED_FORUM = "ajps_locked"
FORUM_PASSWORD = "open sesame"
# Ann owns both forums, and has subscribed to the evicted one. She and Ben know the locked forum's password.
PEOPLE = ["Ann", "Ben", "Cleo"]
KNOW_THE_PASSWORD = ["Ann", "Ben"]


@dataclass(frozen=True)
class Message:
    forum: str
    text: str
    readers: list[str]


TO_BEN = Message(evicted.FORUM, f"{SECRET} for Ben: Grüße 👋", ["Ann", "Ben"])
TO_SUBSCRIBERS = Message(evicted.FORUM, f"{SECRET} for the subscribers", ["Ann", "Cleo"])
BEHIND_PASSWORD = Message(LOCKED_FORUM, f"{SECRET} behind a password", KNOW_THE_PASSWORD)
AFTER_ROTATION = Message(evicted.FORUM, f"{SECRET} under the second key", ["Ann", "Cleo"])
AFTER_BACKUP = Message(evicted.FORUM, f"{SECRET} after the backup", ["Ben", "Cleo"])

IN_BACKUP = [TO_BEN, TO_SUBSCRIBERS, BEHIND_PASSWORD, AFTER_ROTATION]
ALL = [*IN_BACKUP, AFTER_BACKUP]

People = dict[str, Visitor]
# For each text, this has the `message` that its readers got from the release, and the `envelope` that volunteers stored.
Recorded = dict[str, dict[str, Any]]


def among(recorded: Recorded, messages: list[Message]) -> list[Message]:
    """Leaves out the message under the second key if the release could not rotate its key."""
    return [message for message in messages if message != AFTER_ROTATION or message.text in recorded]


def log_in(community: Community) -> People:
    return {name: accounts.log_in(community.url(), name) for name in PEOPLE}


def enter_password(people: People) -> None:
    for name in KNOW_THE_PASSWORD:
        reply = call(people[name], "POST login", forum=LOCKED_FORUM, forum_password=FORUM_PASSWORD)
        people[name].session = reply["session"]


def post(author: Visitor, message: Message, **fields: object) -> int:
    return int(call(author, "POST messages", forum=message.forum, text=message.text, **fields)["id"])


class Conversation:
    """Writes the messages with a release's programs."""

    def __init__(self, community: Community) -> None:
        self.community = community
        self.people = log_in(community)
        self.ids: dict[str, int] = {}

    def begin(self) -> None:
        """Writes those that the backup will have."""
        ann, ben, cleo = (self.people[name] for name in PEOPLE)

        # An edit and a reaction each replace the row's ciphertext.
        first = call(ann, "POST messages", forum=TO_BEN.forum, text=f"{SECRET} with a tpyo", to=user_id(ben))["id"]
        call(ann, f"PATCH messages/{first}?forum={TO_BEN.forum}", text=TO_BEN.text)
        call(ben, f"PUT messages/{first}/reactions/%F0%9F%91%8D?forum={TO_BEN.forum}")
        self.ids[TO_BEN.text] = first

        accounts.make_owner(self.community, ann, "Ann", TO_SUBSCRIBERS.forum)
        ann.call("confirm.php", TO_SUBSCRIBERS.forum, sub=TO_SUBSCRIBERS.forum, uid=user_id(ann))
        self.ids[TO_SUBSCRIBERS.text] = post(cleo, TO_SUBSCRIBERS, to_staff=True)

        # By default, a forum with a password would stay off the volunteers' machines.
        self.community.hubctl("confine", "passwords", "--off")
        call(ann, "POST messages", forum=LOCKED_FORUM, text="this forum gets a password")
        fields = {"email-opt": accounts.email("Ann"), "setforumpassword": FORUM_PASSWORD}
        response = ann.call("confirm.php", LOCKED_FORUM, "POST", **fields)
        ann.session = response.headers.get("loop-session", ann.session)
        enter_password(self.people)
        self.ids[BEHIND_PASSWORD.text] = post(ben, BEHIND_PASSWORD)

    def continue_after_rotation(self) -> None:
        """Writes one more for the backup. The rotation has logged everybody out."""
        self.people = log_in(self.community)
        enter_password(self.people)
        self.ids[AFTER_ROTATION.text] = post(self.people["Ann"], AFTER_ROTATION, to=user_id(self.people["Cleo"]))

    def finish(self) -> Recorded:
        """Writes the last message, and describes all of them."""
        self.ids[AFTER_BACKUP.text] = post(self.people["Ben"], AFTER_BACKUP, to=user_id(self.people["Cleo"]))
        recorded = {message.text: eventually(partial(self.describe, message)) for message in ALL}
        former, current = (key_id(recorded[message.text]["envelope"]) for message in (TO_BEN, AFTER_ROTATION))
        require(former != current, "the rotation has not replaced the key of messages")
        check_readers(self.community, recorded, ALL)
        for name in VOLUNTEERS:
            check_volunteer(self.community.folder / name, recorded, ALL)
        return recorded

    def describe(self, message: Message) -> dict[str, Any]:
        number = self.ids[message.text]
        return {
            "message": call(self.people[message.readers[0]], f"GET messages/{number}?forum={message.forum}"),
            "envelope": stored_envelope(self.community.folder / VOLUNTEERS[0], number),
        }


def stored_envelope(peer: Path, number: int) -> str:
    """Reads a message's row from a peer's database, and requires that it is encrypted in version 1."""
    query = "SELECT var_shouted, var_shouted_processed FROM tbl_ssshout WHERE int_ssshout_id = ?"
    try:
        with closing(sqlite3.connect(f"{(peer / 'loop.sqlite3').as_uri()}?mode=ro", uri=True)) as database:
            row = database.execute(query, [number]).fetchone()
    except sqlite3.Error as error:
        # A peer that has just started may have no tables yet.
        raise Mismatch(f"the database of {peer.name} cannot be read: {error}") from error
    require(row is not None, f"{peer.name} lacks message {number}")
    text, markup = row
    require(text == ENCRYPTED and ENVELOPE.fullmatch(markup), f"{peer.name} stores message {number} as {row}")
    return str(markup)


def key_id(envelope: str) -> str:
    return ENVELOPE.sub(r"\1", envelope)


def check_volunteer(peer: Path, recorded: Recorded, messages: list[Message]) -> None:
    """The volunteer has the recorded ciphertexts, and no private text in any file.

    The bytes must be the same even if today's hub has encrypted them again. Otherwise the hubs of two releases would give
    their peers different rows during an upgrade.
    """
    for message in among(recorded, messages):
        was = recorded[message.text]
        found = eventually(partial(stored_envelope, peer, was["message"]["id"]))
        require(found == was["envelope"], f"{peer.name} stores {message.text!r} as {found}, and not as {was['envelope']}")

    eventually(lambda: require(files_with(peer, evicted.FILLER[:100]), f"no file of {peer.name} has the public text"))
    readable = eventually(partial(files_with, peer, SECRET))
    require(not readable, f"private text is in {readable}")


def newest_key(recorded: Recorded) -> str:
    return key_id(recorded[AFTER_BACKUP.text]["envelope"])


def check_new_volunteer(peer: Path, recorded: Recorded) -> None:
    """A restore encrypts every message with the newest key. Those that had this key before get the same bytes again."""
    unchanged = []
    for message in among(recorded, IN_BACKUP):
        was = recorded[message.text]
        found = key_id(eventually(partial(stored_envelope, peer, was["message"]["id"])))
        require(found == newest_key(recorded), f"{peer.name} stores {message.text!r} under the key {found}")
        if key_id(was["envelope"]) == found:
            unchanged.append(message)
    check_volunteer(peer, recorded, unchanged)


def check_readers(community: Community, recorded: Recorded, messages: list[Message]) -> People:
    """Each message is shown to its readers as it was, and is refused to all others. Returns the people's sessions."""
    people = log_in(community)
    enter_password(people)
    stranger = Visitor(community.url(), "str0000000000000000000000b")

    def ask(person: Visitor, message: Message) -> Response:
        response = person.api(f"GET messages/{recorded[message.text]['message']['id']}?forum={message.forum}")
        # While the volunteers connect, the hub answers 503, and the repeated requests may reach its rate limit.
        is_final = response.status < 500 and response.status != 429
        require(is_final, f"{message.text!r} is not available: {response.status} {response.body!r}")
        return response

    for message in among(recorded, messages):
        was = recorded[message.text]["message"]
        require(was["text"] == message.text, f"{message.text!r} is recorded as {was}")
        for name, person in [*people.items(), ("a stranger", stranger)]:
            response = eventually(partial(ask, person, message))
            if name in message.readers:
                require(includes(response.json(), was), f"{name} got {was}, and now gets {response.body!r}")
            else:
                require(response.status in (403, 404), f"{name} must not read {message.text!r}, but gets {response.body!r}")
    return people


def check(community: Community, recorded: Recorded) -> None:
    """The readers get all messages, and the volunteers get a new one under the newest recorded key."""
    people = check_readers(community, recorded, ALL)
    written = call(people["Ann"], "POST messages", forum=evicted.FORUM, text=f"{SECRET} again", to=user_id(people["Ben"]))

    key = newest_key(recorded)
    for name in VOLUNTEERS:
        peer = community.folder / name
        found = key_id(eventually(partial(stored_envelope, peer, written["id"])))
        require(found == key, f"a new message is encrypted with the key {found}, and the newest recorded one with {key}")
        check_volunteer(peer, recorded, ALL)
