"""An image that volunteers hold. Their own copies of the archive leave it out, and an archive-only peer's copy must have it."""

import hashlib
import struct
import zlib

from community import VOLUNTEERS, Community
from standalone import call
from system import eventually, require
from visitor import Visitor, fetch

FORUM = "ajps_gallery"
AUTHOR = "ima0000000000000000000000a"


def grey_square() -> bytes:
    """Returns a PNG file of 16 by 16 pixels."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = struct.pack(">IIBBBBB", 16, 16, 8, 0, 0, 0, 0)
    # Each line begins with the number of its filter.
    lines = (b"\0" + b"\x80" * 16) * 16
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(lines)) + chunk(b"IEND", b"")


def served_hash(community: Community, path: str) -> str:
    response = fetch(community.url() + path)
    require(response.status == 200, f"the shared image gets status {response.status}")
    return hashlib.sha256(response.body).hexdigest()


def upload(visitor: Visitor) -> str:
    """Uploads the grey square, and returns its URL."""
    headers = {"loop-session": visitor.session, "content-type": "image/png"}
    uploaded = fetch(f"{visitor.hub}/api/v1/images", "POST", grey_square(), headers)
    require(uploaded.status == 201, f"the upload gets {uploaded.status} {uploaded.body!r}")
    return str(uploaded.json()["url"])


def record(community: Community) -> dict[str, str]:
    """Shows the image in a public message, and waits until every volunteer has it."""
    author = Visitor(community.url(), AUTHOR)
    call(author, "POST messages", forum=FORUM, name="Ima", text="look at this")
    url = upload(author)
    call(author, "POST messages", forum=FORUM, text=url)

    def require_at_volunteers() -> None:
        files = {peer["name"]: peer["files"] for peer in community.hubctl("peers")["peers"]}
        # A hub stores each image in two sizes.
        require(all(files[name] == 2 for name in VOLUNTEERS), f"the peers have so many files: {files}")

    eventually(require_at_volunteers)
    path = url.removeprefix(community.url())
    return {"path": path, "sha256": served_hash(community, path)}


def check(community: Community, recorded: dict[str, str]) -> None:
    found = eventually(lambda: served_hash(community, recorded["path"]))
    require(found == recorded["sha256"], "the shared image has changed")
