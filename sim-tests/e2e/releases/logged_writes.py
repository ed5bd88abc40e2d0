"""Sends each kind of write to a hub, and compares what enters its Raft log with the table in `logged_writes.json`.

During an upgrade, a retry may reach a hub of another release, and any peer may have to execute the logged form. So neither
the request id nor the meaning of the form may change. To add a case, run this with `--record` and the programs of a release.
"""

import argparse
import gzip
import hashlib
import json
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode

import grpc
from google.protobuf import descriptor_pb2, message_factory

from moderated import act, log_in, sign_on, user_id
from standalone import Server, call, serve
from system import eventually, require
from visitor import Visitor, fetch

HERE = Path(__file__).resolve().parent
TABLE = HERE / "logged_writes.json"
PROTOCOL = descriptor_pb2.FileDescriptorSet.FromString(gzip.decompress((HERE / "f28bdbd1/proto.binpb.gz").read_bytes()))
TYPES = {name.removeprefix("loop.p2p.v1."): kind for name, kind in message_factory.GetMessages(PROTOCOL.file).items()}
# A record of a segment file begins with its length, its checksum, its kind and its index.
RECORD_HEADER = struct.Struct(">IIBQ")
ENTRY = 3

ANN = "ann0000000000000000000000a"
BOB = "bob0000000000000000000000b"
TEXT = "tea & <b>cake</b> + 100% é"

# A story sends one write after the other. After each, it yields the case's name and whether its request id is fixed.
Story = Iterator[tuple[str, bool]]
FIXED = True
RANDOM = False


def php_routes(server: Server) -> Story:
    ann = Visitor(server.url, ANN)
    bob = Visitor(server.url, BOB)
    first = ann.post("php", TEXT, your_name="Ann%20%3Cb%3E", email="ann@example.org", whisper_to="", whisper_site="1.2.3.4:5")
    yield "php: post", FIXED
    ann.post("php", "here", lat="51.5", lon="-0.1", lang="de", clientremoteurl="https://example.org/?a=b", your_name="Your Name")
    yield "php: place, language, page and the placeholder of a name", FIXED
    form = {"action": "ssshout", "cs": "21633478", "passcode": "php", "message": "in the body", "msg_id": "1"}
    cookies = {"cookie": f"PHPSESSID={ANN}; lang=es; email=ann"}
    fetch(f"{server.url}/index.php?callback=jQuery12_3&message=loses", "POST", urlencode(form).encode(), cookies)
    yield "php: body, cookies and jQuery's token", FIXED
    fetch(f"{server.url}/index.php?{urlencode(form)}", headers={"user-agent": "Googlebot"})
    yield "php: robot", RANDOM
    ann.post("", "other field", uniqueFeedbackId="php")
    yield "php: forum in uniqueFeedbackId", FIXED
    ann.post("php", "no number", msg_id="")
    yield "php: empty msg_id", RANDOM
    notice = ann.post("php", "t", typing="on")
    yield "php: typing", RANDOM
    ann.call("de.php", "php", mid=notice, just_typing="on")
    yield "php: stop typing", RANDOM
    ann.shout("php", "typed", shout_id=notice)
    yield "php: post in place of a notice", FIXED
    private = bob.post("php", "to a user", whisper_to=f"192.97.110.110:{user_id(ann)}")
    yield "php: to a user", FIXED
    bob.post("php", "to a user without an address", whisper_to=f":{user_id(ann)}")
    yield "php: to a user without an address", FIXED
    bob.post("php", "to two users", whisper_to=f"1.2.3.4:{user_id(ann)},1.2.3.5:6")
    yield "php: to two users", FIXED
    bob.post("php", "reply", reply_to=first, reply_name="Annie")
    yield "php: reply", FIXED
    ann.post("php", "private reply", reply_to=private, whisper_to="", whisper_site="1.2.3.4:5")
    yield "php: reply to a private message", FIXED
    Visitor(server.url, "new0000000000000000000000c").call("api/revise", "php", "POST", mid=first, emoji="👍")
    yield "php: reaction of a new session", RANDOM
    ann.delete("php", first)
    yield "php: delete", RANDOM


def send(visitor: Visitor, forum: str, text: str, **fields: object) -> int:
    return int(call(visitor, "POST messages", forum=forum, text=text, idempotency_key=text[:20], **fields)["id"])


def json_routes(server: Server) -> Story:
    ann = Visitor(server.url, ANN)
    bob = Visitor(server.url, BOB)
    first = send(ann, "json", TEXT, name="Ann + 5%", page_url="https://example.org/", general="x")
    yield "json: post", FIXED
    call(ann, "POST messages", forum="json", text="no key")
    yield "json: no key", RANDOM
    sessionless = {"forum": "json", "text": "no session", "name": "Nobody", "to": user_id(ann)}
    fetch(f"{server.url}/api/v1/messages", "POST", json.dumps(sessionless).encode(), {"idempotency-key": "key"})
    yield "json: no session", FIXED
    notice = call(ann, "POST typing", forum="json", name="Ann")["typing_id"]
    yield "json: typing", RANDOM
    call(ann, "POST typing", forum="json", typing_id=notice, stop=True)
    yield "json: stop typing", RANDOM
    send(ann, "json", "typed", typing_id=notice)
    yield "json: post in place of a notice", FIXED
    send(ann, "json", "lapsed", typing_id=first)
    yield "json: notice that is gone", FIXED
    private = send(bob, "json", "to a user", to=user_id(ann))
    yield "json: to a user", FIXED
    send(bob, "json", "reply", reply_to=first)
    yield "json: reply", FIXED
    send(ann, "json", "private reply", reply_to=private)
    yield "json: reply to a private message", FIXED
    call(ann, f"DELETE messages/{first}?forum=json")
    yield "json: delete", RANDOM


def grpc_methods(server: Server) -> Story:
    token = (server.data / "admin-token").read_text().strip()
    session = [("loop-session", ANN)]
    by_key = [*session, ("authorization", f"Bearer {token}"), ("loop-forum-key-bin", hashlib.md5(b"grpc").digest())]

    def rpc(method: str, as_operator: bool = False, **fields: object) -> bytes:
        address = server.ops if as_operator else server.url.removeprefix("http://")
        request = TYPES[f"{method}Request"](**fields).SerializeToString()
        with grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
            stub = channel.unary_unary(f"/loop.p2p.v1.ForumService/{method}")
            return bytes(stub(request, metadata=by_key if as_operator else session))

    first = TYPES["PostReply"].FromString(rpc("Post", forum="grpc", text=TEXT, request_id="1", author="<b>Ann")).id
    yield "grpc: Post", FIXED
    rpc("Post", forum="grpc", text="to Bob", request_id="2", whisper_to=user_id(Visitor(server.url, BOB)))
    yield "grpc: Post to a user", FIXED
    rpc("Reply", post={"forum": "grpc", "text": "reply", "request_id": "3"}, reply_to=first, reply_name="Annie")
    yield "grpc: Reply", FIXED
    rpc("SendMessage", forum="grpc", text="sent", idempotency_key="4")
    yield "grpc: SendMessage", FIXED
    rpc("Post", as_operator=True, text="by key", request_id="5")
    yield "grpc: Post by the forum's key", FIXED
    rpc("SendMessage", as_operator=True, text="by key", idempotency_key="6")
    yield "grpc: SendMessage by the forum's key", FIXED
    rpc("Hide", forum="grpc", id=first)
    yield "grpc: Hide", RANDOM


def approve_held(owner: Visitor, site: str) -> None:
    [held] = [item for item in act(owner, site, "list_inbox")["inbox"] if item["kind"] == "held"]
    act(owner, site, "approve", id=held["id"])


def sites(server: Server) -> Story:
    """A site's id is random, and so are the request ids in its forums."""
    ann = Visitor(server.url, ANN)
    owner = log_in(server.url, "olg0000000000000000000000j")
    site = eventually(lambda: act(owner, "", "create", name="Tea"))["sites"][0]
    forum = f"{site['id']}/chat"
    act(owner, site["id"], "configure", name="Tea", allow_floods=True, hold_words=["casino"], origins=["https://example.org"])
    welcome = send(owner, forum, "welcome", name="Casino")
    yield "site: post", RANDOM
    reply = send(ann, forum, "thanks", reply_to=welcome, page_url="https://example.org/tea")
    yield "site: reply to an author whose name has a held word", RANDOM
    sign_on(server.url, "sam0000000000000000000000k", site).post(forum, "signed on", your_name="Olga")
    yield "site: name from single sign-on", RANDOM
    question = send(ann, forum, "question", to_staff=True)
    yield "site: to the staff", RANDOM
    send(owner, forum, "answer", reply_to=question)
    yield "site: answer of the staff", RANDOM
    notice = ann.post(forum, "t", typing="on", your_name="%3Cb%3EAnn")
    yield "site: typing", RANDOM
    ann.shout(forum, "", shout_id=notice, your_name="Casino")
    yield "site: empty post in place of a notice", RANDOM
    ann.post(forum, "markup", your_name="%3Cb%3EAnn")
    yield "site: name that is cleaned", RANDOM
    send(ann, forum, "casino", reply_to=welcome)
    approve_held(owner, site["id"])
    yield "site: approved reply", RANDOM
    fields = {"action": "ssshout", "cs": "21633478", "ses": ANN, "passcode": forum, "message": "quote", "reply_to": welcome}
    fetch(f"{server.url}/index.php?{urlencode(fields)}&reply_name=Casino")
    approve_held(owner, site["id"])
    yield "site: approved reply that was held for the name that it quotes", RANDOM
    call(owner, f"DELETE messages/{reply}?forum={forum}")
    yield "site: delete as a moderator", RANDOM

    desk = act(owner, "", "create", name="Shop", desk=True)["sites"][0]["id"]
    send(ann, f"{desk}/chat", "order", to_staff=True)
    yield "desk: question", RANDOM
    ann.post("", "second order", uniqueFeedbackId=f"{desk}/chat", whisper_to="1.2.3.4:5", whisper_site="1.2.3.4:5")
    yield "desk: question by the PHP route", RANDOM
    send(owner, f"{desk}/chat", "sent", to=user_id(ann))
    yield "desk: answer", RANDOM


def commands(server: Server) -> Iterator[Any]:
    """Reads the commands in the hub's Raft log."""
    for path in sorted(server.data.rglob("*.seg")):
        with path.open("rb") as segment:
            while any(header := segment.read(RECORD_HEADER.size)):
                length, _, kind, _ = RECORD_HEADER.unpack(header)
                payload = segment.read(length)
                if kind == ENTRY:
                    yield TYPES["Command"].FromString(TYPES["RaftEntry"].FromString(payload).command)


def logged_writes(server: Server) -> list[dict[str, Any]]:
    """Describes each write in the log. It replaces the random name of a site's forum, and a fingerprint that covers it."""
    writes = {}
    site_forums: list[str] = []
    for command in commands(server):
        screened = command.screened_task
        places = [command.append_task, command.draft_task.task, screened.append, screened.draft.task]
        for task in (task for task in places if task.forum_id):
            request = TYPES["ClientRequest"].FromString(task.request)
            fields = dict(parse_qsl((request.query + b"&" + request.form).decode(), keep_blank_values=True))
            if "/" in fields.get("passcode", ""):
                site_forums.append(fields["passcode"])
                fields["passcode"] = f"SITE/{list(dict.fromkeys(site_forums)).index(fields['passcode'])}"
                if fields.get("msg_id", "").startswith("~#"):
                    fields["msg_id"] = "FINGERPRINT"
            write = {
                "request_id": command.request_id.hex(),
                "form": fields,
                "headers": {header.name: header.value.decode() for header in request.headers},
                "base_url": request.base_url.replace(server.url, "HUB"),
                **{name: getattr(request, name) for name in ("endpoint", "text_rules", "payment_page", "moderates")},
                **{name: getattr(task, name) for name in ("forum_id", "creates_message", "named_message")},
                **{name: getattr(screened.sender, name) for name in ("name", "to_staff", "recipient", "approved", "page")},
            }
            require(request.session_id == task.session_id, f"two sessions in {write}")
            writes[command.request_id] = {name: value for name, value in write.items() if value}
    return list(writes.values())


def observe(programs: Path) -> dict[str, dict[str, Any]]:
    flags = "--log-engine segment --session-messages-per-min 0 --payment-url https://example.org/pay"
    with tempfile.TemporaryDirectory() as folder:
        with serve(programs, Path(folder, "data"), flags) as server:
            cases = [case for story in (php_routes, json_routes, grpc_methods, sites) for case in story(server)]
        writes = logged_writes(server)
    table = {}
    for (name, has_fixed_id), write in zip(cases, writes, strict=True):
        if not has_fixed_id:
            del write["request_id"]
        table[name] = write
    return table


def meaning(write: dict[str, Any]) -> dict[str, Any]:
    """Leaves out the fields that peers read as if they were absent. An empty `msg_id` stays, because receipts echo it."""
    defaults = {"typing": "off", "your_name": "Your Name", "whisper_to": "", "passcode": "", "message": ""}
    form = {name: value for name, value in write.get("form", {}).items() if value != defaults.get(name)}
    return write | {"form": form}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help="folder with loop-hub")
    parser.add_argument("--record", action="store_true", help="write the table instead of checking it")
    args = parser.parse_args()
    found = observe(args.programs.resolve())
    if args.record:
        rows = [f"{json.dumps(name)}: {json.dumps(write)}" for name, write in found.items()]
        TABLE.write_text("{\n" + ",\n".join(rows) + "\n}\n")
        return
    recorded = json.loads(TABLE.read_text())
    # Releases up to 0.3.0 log what has been typed so far. No peer uses that, and the message may yet become private.
    for form in (write.get("form", {}) for write in recorded.values()):
        if form.get("typing") == "on":
            form["message"] = "."
    require(found.keys() == recorded.keys(), "the table has other cases than the stories")
    changed = [name for name in found if meaning(found[name]) != meaning(recorded[name])]
    require(not changed, "".join(f"\n{name}\n  recorded {recorded[name]}\n  found    {found[name]}" for name in changed))
    print(f"{len(found)} writes are logged as recorded")


if __name__ == "__main__":
    main()
