"""A browser with AtomJump's front end, whose requests every release understands."""

import json
import re
from dataclasses import dataclass
from email.message import Message
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import ProxyHandler, Request, build_opener

from system import DEADLINE_S, eventually, require

CALLBACK = "jsonp"


@dataclass
class Response:
    status: int
    headers: Message
    body: bytes

    def json(self) -> Any:
        """The body as JSON, also if it is wrapped in a callback. Raises `ValueError` if it is none."""
        text = self.body.decode().strip().removeprefix("/**/").strip()
        wrapped = re.fullmatch(rf"(?:{CALLBACK})?\((.*)\);?", text, re.DOTALL)
        return json.loads(wrapped[1] if wrapped else text)


def fetch(url: str, method: str = "GET", body: bytes | None = None, headers: dict[str, str] | None = None) -> Response:
    request = Request(url, body, headers or {}, method=method)
    try:
        with build_opener(ProxyHandler({})).open(request, timeout=DEADLINE_S) as response:
            return Response(response.status, response.headers, response.read())
    except HTTPError as error:
        return Response(error.code, error.headers, error.read())


@dataclass
class Visitor:
    hub: str
    session: str

    def call(self, script: str, forum: str, method: str = "GET", **parameters: str | int) -> Response:
        """Sends the same request again until it succeeds, as browsers do."""
        query = urlencode({"passcode": forum, "ses": self.session, "callback": CALLBACK, **parameters})

        def attempt() -> Response:
            if method == "GET":
                response = fetch(f"{self.hub}/{script}?{query}")
            else:
                response = fetch(f"{self.hub}/{script}", method, query.encode())
            require(response.status == 200, f"{script}: {response.status} {response.body!r}")
            return response

        return eventually(attempt)

    def api(self, line: str, **fields: object) -> Response:
        """Sends one request to the JSON API, such as `POST messages`."""
        method, path = line.split()
        headers = {"loop-session": self.session, "content-type": "application/json"}
        return fetch(f"{self.hub}/api/v1/{path}", method, json.dumps(fields).encode() if fields else None, headers)

    def read(self, forum: str) -> list[dict[str, Any]]:
        """The messages that this visitor sees, newest first, without what changes as time passes."""
        rows = self.call("search-chat.php", forum, records=200, units="mi").json().get("res") or []
        return [{key: value for key, value in row.items() if key != "ago"} for row in rows]

    def shout(self, forum: str, text: str, **parameters: str | int) -> Response:
        defaults = {"action": "ssshout", "remoteapp": "true", "cs": "21633478", "typing": "off", "msg_id": str(len(text))}
        return self.call("index.php", forum, "GET", message=text, **(defaults | parameters))

    def post(self, forum: str, text: str, **parameters: str | int) -> int:
        """Writes a message in one step, and returns its id."""
        return int(self.shout(forum, text, **parameters).json()["sid"])

    def type_and_post(self, forum: str, text: str, number: int) -> None:
        """Writes a message as people do: first the notice that they are typing, then the text."""
        typed = self.post(forum, text, typing="on", msg_id=number)
        self.shout(forum, text, shout_id=typed, msg_id=number)

    def delete(self, forum: str, message: int) -> None:
        self.call("de.php", forum, mid=message)

    def log_in(self, forum: str, email: str, password: str) -> str:
        """Logs in, or creates the account, and returns the hub's answer."""
        fields = {"email-opt": email, "pd": password, "email_modified": "false", "sessionId": self.session}
        response = self.call("confirm.php", forum, "POST", **fields)
        self.session = response.headers.get("loop-session", self.session)
        return str(response.json())
