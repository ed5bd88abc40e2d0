"""A forum that a full anchor has evicted, so that only volunteers have it."""

from typing import Any

from community import VOLUNTEERS, Community
from standalone import call
from system import eventually, includes, require
from visitor import Visitor

FORUM = "ajps_evicted"
AUTHOR = "eva0000000000000000000000a"

# The forum is too large for this limit, so it does not return to the anchor when it is read. Its text compresses well.
DISK_LIMIT = ["--anchor-disk-mib", "2"]
MESSAGES = 190
FILLER = " chrysanthemum" * 280


def write(community: Community) -> list[dict[str, Any]]:
    """Fills the forum while the anchor has no limit, and returns its messages."""
    author = Visitor(community.url(), AUTHOR)
    for number in range(MESSAGES):
        call(author, "POST messages", forum=FORUM, name="Eva", text=f"{number}{FILLER}")
    eventually(lambda: require(holders(community) > set(VOLUNTEERS), "the anchor or a volunteer lacks the forum"))

    messages = author.read(FORUM)
    require(len(messages) == MESSAGES, f"only {len(messages)} messages are shown")
    return messages


def holders(community: Community) -> set[str]:
    """The names of the peers that have a copy of the forum."""
    replicas = community.hubctl("forum", "show", "--name", FORUM)["replicas"]
    peers = community.hubctl("peers")["peers"]
    return {peer["name"] for peer in peers if peer["peer"] in replicas}


def require_only_at_volunteers(community: Community) -> None:
    found = holders(community)
    require(found == set(VOLUNTEERS), f"the evicted forum is at {sorted(found)}")


def check_messages(community: Community, recorded: list[dict[str, Any]]) -> None:
    found = Visitor(community.url(), AUTHOR).read(FORUM)
    require(includes(found, recorded), f"the evicted forum's {len(found)} messages differ from the {len(recorded)} recorded")


def check(community: Community, recorded: list[dict[str, Any]]) -> None:
    check_messages(community, recorded)

    author = Visitor(community.url(), AUTHOR)
    written = author.post(FORUM, "still here")
    newest = author.read(FORUM)[0]
    require(int(newest["id"]) == written, "the evicted forum does not show a new message")
