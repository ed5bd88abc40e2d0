"""An AtomJump server that has moved in. Its images keep their addresses, stay as private as their messages, and can be erased."""

import hashlib
from pathlib import Path
from typing import Any

import accounts
from community import VOLUNTEERS, Community
from standalone import call
from system import eventually, files_with, includes, require
from visitor import fetch

FORUM = "garden"
PUBLIC = "upl7-11.jpg"
WHISPERED = "upl7-22.jpg"
# This one is missing at the move, and `hubctl adopt-images` brings it afterwards.
LATE = "upl8-33.jpg"
PATH = "/chat/images/im"

# Ida is user 7 of the old server, and Ivo is user 8. Each message has an author, an image, and perhaps a recipient.
MESSAGES = [(7, PUBLIC, None), (7, WHISPERED, 8), (8, LATE, None)]


def md5(text: str) -> str:
    return hashlib.md5(text.encode()).hexdigest()


def content(image: str) -> str:
    return f"the bytes of {image}"


def message_row(number: int, author: int, image: str, recipient: int | None) -> str:
    text = f"U{author}: https://old.example{PATH}/{image}"
    whisper = f"'192.99.98.97', {recipient}" if recipient else "'', NULL"
    return f"({number}, 1, {author}, 'U{author}', '{text}', '{text}', {whisper}, '2020-05-01 10:00:00', 'true', 'final')"


def write_old_server(folder: Path) -> Path:
    """Writes the dump and the folders of images, and returns `folder`."""
    for subfolder, image in [("im", PUBLIC), ("im", WHISPERED), ("late", LATE)]:
        (folder / subfolder).mkdir(parents=True, exist_ok=True)
        (folder / subfolder / image).write_text(content(image))

    password = md5(accounts.PASSWORD)
    rows = ",\n".join(message_row(number, *message) for number, message in enumerate(MESSAGES, 1))
    (folder / "server.sql").write_text(f"""
INSERT INTO tbl_user (int_user_id, var_email, var_pass, enm_confirmed) VALUES
(7, '{accounts.email("Ida")}', '{password}', 'confirmed'), (8, '{accounts.email("Ivo")}', '{password}', 'confirmed');
INSERT INTO tbl_layer (int_layer_id, enm_access, passcode, var_title) VALUES (1, 'public', '{md5(FORUM)}', 'Garden');
INSERT INTO tbl_ssshout (int_ssshout_id, int_layer_id, int_author_id, var_username, var_shouted, var_shouted_processed,
var_whisper_to, int_whisper_to_id, date_when_shouted, enm_active, enm_status) VALUES
{rows};
-- Dump completed
""")
    return folder


def move_in(folder: Path) -> list[str]:
    """Returns the words with which hubctl moves that server in."""
    flags = ["--images", f"{folder}/im", "--time-zone", "UTC", "--work-dir", f"{folder}/work"]
    return ["move-in", f"{folder}/server.sql", *flags]


def record(community: Community, folder: Path) -> dict[str, Any]:
    """Moves the server in. Ivo does not log in, so the record has his password as AtomJump has hashed it."""
    report = community.hubctl(*move_in(write_old_server(folder)))
    require(includes(report["images"], {"adopted": 2, "private": 1}), f"the move reports {report}")
    report = community.hubctl("adopt-images", folder / "late")
    require(report["adopted"] >= 1, f"the adoption reports {report}")

    check_images(community)
    for name in VOLUNTEERS:
        require_only_public_images(community.folder / name)
    messages = call(accounts.log_in(community.url(), "Ida"), f"GET messages?forum={FORUM}")["messages"]
    require(len(messages) == len(MESSAGES), f"Ida reads {messages}")
    return {"messages": messages}


def is_served(community: Community, image: str) -> bool:
    return fetch(f"{community.url()}{PATH}/{image}").body == content(image).encode()


def check_images(community: Community) -> None:
    def require_served() -> None:
        missing = [image for image in (PUBLIC, WHISPERED, LATE) if not is_served(community, image)]
        require(not missing, f"the imported images {missing} are not served")

    eventually(require_served)


def require_only_public_images(volunteer: Path) -> None:
    eventually(lambda: require(files_with(volunteer, content(PUBLIC)), f"{volunteer.name} lacks the public image"))
    readable = eventually(lambda: files_with(volunteer, content(WHISPERED)))
    require(not readable, f"the image of a private message is in {readable}")


def check(community: Community, recorded: dict[str, Any]) -> None:
    check_images(community)
    ida = accounts.log_in(community.url(), "Ida")
    found = eventually(lambda: call(ida, f"GET messages?forum={FORUM}"))["messages"]
    require(includes(found, recorded["messages"]), f"the imported messages were {recorded['messages']}, and are {found}")
    with_private = accounts.texts(accounts.log_in(community.url(), "Ivo"), FORUM)
    require(WHISPERED in str(with_private), f"the recipient of the private message reads {with_private}")
    public = accounts.texts(accounts.guest(community.url(), "Passerby"), FORUM)
    require(len(public) == 2 and WHISPERED not in str(public), f"a stranger reads {public}")

    # The server must still know which message shows which image.
    late = next(message["id"] for message in found if LATE in message["text"])
    community.hubctl("erase", "message", "--name", FORUM, str(late), "--yes")
    eventually(lambda: require(not is_served(community, LATE), "an imported image outlasts the erasure of its message"))
    require(is_served(community, PUBLIC), "the erasure of a message has taken another one's image")
