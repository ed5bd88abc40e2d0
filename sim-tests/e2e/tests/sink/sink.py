"""A mail server and a receiver of webhooks on loopback: `sink.py SMTP_PORT HTTP_PORT`.

    GET /mails               the mails so far, decoded
    POST /hook/NAME          takes an event; /hook/silent never answers
    POST /hook/all-STATUS    answers with that status, and 429 with an hour's Retry-After, until PUT /status
    POST /hook/script-STATUS the same only for events with `<script`
    PUT /hook/NAME           the events so far, each verified with the secret in the body by the specification's library
    PUT /status              the status with which events are answered from now on
    PUT /greylist            with the body `on`, every recipient gets a temporary error until it is `off`

No address that begins with `unknown` exists, and a mail with the word `lottery` is spam.
A refused recipient is listed as a mail without text.
"""

import email
import email.policy
import json
import sys
import threading
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from aiosmtpd.controller import Controller
from standardwebhooks import Webhook

mails = []
events = defaultdict(list)


class Mailbox:
    greylists = False

    async def handle_RCPT(self, _server, _session, envelope, address, _options):  # noqa: N802
        if Mailbox.greylists:
            mails.append({"to": [address]})
            return "451 4.7.1 greylisted, please try again later"
        if address.startswith("unknown"):
            mails.append({"to": [address]})
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server, _session, envelope):  # noqa: N802
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        if "lottery" in mail.get_content():
            return "554 5.7.1 spam"
        headers = {name.lower(): str(value) for name, value in mail.items()}
        mails.append({"to": envelope.rcpt_tos, "headers": headers, "text": mail.get_content().replace("\r\n", "\n")})
        return "250 OK"


class Receiver(BaseHTTPRequestHandler):
    status = 200

    def body(self):
        return self.rfile.read(int(self.headers.get("content-length", 0)))

    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        if status == 429:
            self.send_header("retry-after", "3600")
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer(200, mails)

    def do_POST(self):
        if self.path == "/hook/silent":
            threading.Event().wait()
        status, body = Receiver.status, self.body()
        which, _, refusal = self.path.removeprefix("/hook/").partition("-")
        if status == 200 and (which == "all" or (which == "script" and b"<script" in body)):
            status = int(refusal)
        events[self.path].append((body, dict(self.headers), status))
        self.answer(status, None)

    def do_PUT(self):
        given = self.body().decode()
        if self.path == "/status":
            Receiver.status = int(given)
            return self.answer(200, None)
        if self.path == "/greylist":
            Mailbox.greylists = given == "on"
            return self.answer(200, None)
        verified = [
            {"id": headers["webhook-id"], "status": status, "body": Webhook(given).verify(body, headers)}
            for body, headers, status in list(events[self.path])
        ]
        return self.answer(200, verified)

    def log_message(self, *_):
        pass


Controller(Mailbox(), hostname="127.0.0.1", port=int(sys.argv[1]), server_hostname="sink", ready_timeout=60).start()
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Receiver).serve_forever()
