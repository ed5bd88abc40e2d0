"""A mail server and a receiver of webhooks on loopback: `sink.py SMTP_PORT HTTP_PORT`.

    GET /mails               the mails so far, decoded
    POST /hook/NAME          takes an event; /hook/silent never answers
    PUT /hook/NAME           the events so far, each verified with the secret in the body by the specification's library
    PUT /status              the status with which events are answered from now on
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
    async def handle_DATA(self, _server, _session, envelope):  # noqa: N802
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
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
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer(200, mails)

    def do_POST(self):
        if self.path == "/hook/silent":
            threading.Event().wait()
        status = Receiver.status
        events[self.path].append((self.body(), dict(self.headers), status))
        self.answer(status, None)

    def do_PUT(self):
        given = self.body().decode()
        if self.path == "/status":
            Receiver.status = int(given)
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
