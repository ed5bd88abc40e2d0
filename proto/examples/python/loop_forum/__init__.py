"""Forums of a group of hubs, for programs in Python.

    forum = Forum("my-site", ["https://hub1.example", "https://hub2.example"])
    forum.post("Hello", author="Ann")
    for message in forum.messages():
        print(message.author, message.text)
"""

from __future__ import annotations

import itertools
import logging
import time
import uuid
from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import urlsplit

import grpc
from loop.p2p.v1 import forum_pb2 as pb
from loop.p2p.v1.forum_pb2_grpc import ForumServiceStub

ANSWERS_WITHIN_S = 10.0
SILENT_FOR_S = 45.0  # hubs give a sign of life every 15 seconds
AGAIN_S = 0.2
AGAIN_DOUBLED = 5  # times; then one tries every six seconds
TELLS_FROM_S = 2.0  # whoever waits longer is told why
AGAIN = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
OPTIONS = (
    # A connection on which nothing comes back is noticed, also while one only listens.
    ("grpc.keepalive_time_ms", int(SILENT_FOR_S * 1000)),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),  # any number
    # Hubs that were away for long are found again soon: gRPC's own longest pause is two minutes.
    ("grpc.max_reconnect_backoff_ms", 5_000),
)


def _stub(hub: str) -> ForumServiceStub:
    url = urlsplit(hub)
    if url.scheme not in ("http", "https") or not url.hostname:
        raise ValueError(f"{hub} is no address of a hub: it begins with https:// or http://")
    address = url.netloc if url.port else f"{url.netloc}:{443 if url.scheme == 'https' else 80}"
    if url.scheme == "https":
        return ForumServiceStub(grpc.secure_channel(address, grpc.ssl_channel_credentials(), OPTIONS))
    return ForumServiceStub(grpc.insecure_channel(address, OPTIONS))


class Forum:
    """A forum, through whichever hub is there. What a hub refuses for good is a grpc.RpcError, whose details() say what to do."""

    def __init__(self, name: str, hubs: Sequence[str], session: str = "", token: str = "") -> None:
        """
        `session`: the attribute of that name of an earlier object, to go on as the same user; else a new one.
        `token`: that of a site's bot, which needs no session.
        """
        if isinstance(hubs, str) or not hubs:
            raise ValueError("hubs must be a list of addresses")
        self.name = name
        self._failures = 0
        self._hubs = itertools.cycle([_stub(hub) for hub in hubs])
        self._hub = next(self._hubs)
        self._token = token
        self.session = session
        if not (session or token):
            self.session = self._ask("OpenSession", pb.OpenSessionRequest()).session

    def post(self, text: str, author: str = "", request_id: str = "", whisper_to: int = 0, reply_to: int = 0) -> int:
        """
        Says something, and gives the message's number. It is tried until a hub has it, and written once: what this session sends again
        with the same `request_id` within 15 minutes is the same message. Another message with that `request_id` is refused.
        """
        request_id = request_id or uuid.uuid4().hex
        asked = pb.PostRequest(forum=self.name, text=text, request_id=request_id, author=author, whisper_to=whisper_to)
        return (self._ask("Reply", pb.ReplyRequest(post=asked, reply_to=reply_to)) if reply_to else self._ask("Post", asked)).id

    def edit(self, message_id: int, text: str) -> None:
        """Replaces the text of a message of one's own."""
        self._ask("Edit", pb.EditRequest(forum=self.name, id=message_id, text=text))

    def react(self, message_id: int, emoji: str, remove: bool = False) -> None:
        """Adds a reaction to a message, or takes it back."""
        self._ask("React", pb.ReactRequest(forum=self.name, id=message_id, emoji=emoji, remove=remove))

    def hide(self, message_id: int) -> None:
        """Deletes a message of one's own. One that is gone already is no error."""
        try:
            self._ask("Hide", pb.HideRequest(forum=self.name, id=message_id))
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.NOT_FOUND:
                raise

    def newest(self, limit: int = 25, before_id: int = 0) -> list[pb.ForumMessage]:
        """The newest messages, or those before one of them, newest first."""
        return list(self._ask("Read", pb.ReadRequest(forum=self.name, limit=limit, before_id=before_id)).messages)

    def log_in(self, email: str, password: str) -> int:
        """Goes on as the user of an account, whose number it gives."""
        return self._identify(pb.LogInRequest(email=email, password=password))

    def give_password(self, password: str) -> None:
        """Gives the forum's own password."""
        self._identify(pb.LogInRequest(forum=self.name, forum_password=password))

    def messages(self, after: int = 0) -> Iterator[pb.ForumMessage]:
        """What is said from now on, or after a message: each once and in order, also when hubs are lost."""
        for event in self.events(pb.Bookmark(ids=[after]) if after else None):
            if event.gap:
                logging.getLogger(__name__).warning("messages or changes were missed: newest() has the forum as it is now")
            yield from event.messages

    def events(self, bookmark: pb.Bookmark | None = None) -> Iterator[pb.WatchEvent]:
        """The same with what was deleted, and with bookmarks: whoever keeps the last one goes on there another day."""
        while True:
            try:
                asked = pb.WatchRequest(forum=self.name, after=bookmark)
                for event in self._hub.Watch(asked, metadata=self._metadata()):
                    self._failures = 0
                    yield event
                    bookmark = event.bookmark
            except grpc.RpcError as error:
                self._go_on(error)

    def _identify(self, asked: pb.LogInRequest) -> int:
        reply = self._ask("LogIn", asked)
        self.session = reply.session
        return reply.user_id

    def _metadata(self) -> tuple[tuple[str, str], ...]:
        if self._token:
            return (("authorization", f"Bearer {self._token}"),)
        return (("loop-session", self.session),) if self.session else ()

    def _ask(self, what: str, asked: Any) -> Any:
        while True:
            try:
                answer = getattr(self._hub, what)(asked, metadata=self._metadata(), timeout=ANSWERS_WITHIN_S)
                self._failures = 0
                return answer
            except grpc.RpcError as error:
                self._go_on(error)

    def _go_on(self, error: Any) -> None:
        """Turns to the next hub, or raises what will not come right."""
        wait = AGAIN_S * 2 ** min(self._failures, AGAIN_DOUBLED)
        if error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
            # Too much at once: the hub says when there is room again.
            wait = int(dict(error.trailing_metadata() or ()).get("grpc-retry-pushback-ms", 1000)) / 1000
        elif error.code() not in AGAIN:
            raise error
        self._failures += 1
        if wait > TELLS_FROM_S:
            logging.getLogger(__name__).warning("trying again in %.0f s: %s", wait, error.details())
        time.sleep(wait)
        self._hub = next(self._hubs)
