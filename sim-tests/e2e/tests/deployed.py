"""A hub beside real neighbours: tinyproxy, certificates by OpenSSL, and MariaDB with a binary log. `deployed.rs` runs this.

Usage: deployed.py PROGRAMS_FOLDER PORT...   (seven free ports)
"""

import getpass
import json
import os
import socket
import socketserver
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.request
import zlib
from pathlib import Path

PROGRAMS = Path(sys.argv[1])
HTTP, GRPC, OPERATORS, RECEIVER, MAIL, PROXY, DATABASE = map(int, sys.argv[2:])
TOKEN = "the-token-of-the-operators"
SBIN = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin"}
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def eventually(look):
    deadline = time.monotonic() + 120
    while not (found := look()):
        assert time.monotonic() < deadline, "it has not happened in time"
        time.sleep(0.1)
    return found


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def post(port, path, body, headers=None):
    headers = {"content-type": "application/json", **(headers or {})}
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", json.dumps(body).encode(), headers)
    try:
        return json.load(DIRECT.open(request, timeout=120))
    except urllib.error.HTTPError as error:
        return error.read().decode()


def order(path, body):
    return post(OPERATORS, f"/api/{path}", body, {"authorization": f"Bearer {TOKEN}"})


def png(side, bits, channels):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    packer = zlib.compressobj(1)
    row = b"\0" + b"\xc8" * (side * channels * bits // 8)
    pixels = b"".join(packer.compress(row) for _ in range(side)) + packer.flush()
    head = struct.pack(">IIBBBBB", side, side, bits, {3: 2, 4: 6}[channels], 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", pixels) + chunk(b"IEND", b"")


class Receiver(socketserver.StreamRequestHandler):
    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
        self.rfile.read()


class MailServer(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                while self.rfile.readline() not in (b".\r\n", b""):
                    pass
            self.wfile.write(b"250 ok\r\n")


class TlsServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def finish_request(self, request, client):
        with self.tls.wrap_socket(request, server_side=True) as connection:
            self.RequestHandlerClass(connection, client, self)

    def handle_error(self, request, client):
        """A hub that does not trust the certificate hangs up."""


class Deployed(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.servers = []
        self.hub = None

    def spawn(self, name, *command, env=None):
        with (self.folder / f"{name}.log").open("w") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, env=env or SBIN, cwd=self.folder)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def start_hub(self, *options, **variables):
        """Replaces the hub by a new server, whose token comes from a file."""
        if self.hub:
            self.hub.kill()
            self.hub.wait()
        (self.folder / "token").write_text(f"{TOKEN}\n")
        ports = [f"--{name}-listen=127.0.0.1:{port}" for name, port in [("http", HTTP), ("grpc", GRPC), ("ops", OPERATORS)]]
        command = [PROGRAMS / "loop-hub", "--standalone", "--data-dir", tempfile.mkdtemp(dir=self.folder), *ports, *options]
        self.hub = self.spawn("hub", *command, env={"LOOP_HUB_ADMIN_TOKEN_FILE": "token", **variables})
        eventually(lambda: "Ready." in self.log("hub") or self.hub.poll() is not None)
        self.assertIsNone(self.hub.poll(), self.log("hub"))

    def show_certificate(self, name, address, *options):
        """Makes a certificate, which the receiver and the mail server show from now on."""
        subject = ["-subj", f"/CN={name}", *(["-addext", f"subjectAltName=IP:{address}"] if address else [])]
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
        subprocess.run(
            ["openssl", "req", "-x509", *key, *subject, "-out", f"{name}.pem", *options],
            cwd=self.folder,
            check=True,
            capture_output=True,
        )
        if not self.servers:
            self.servers = [TlsServer(("127.0.0.1", RECEIVER), Receiver), TlsServer(("127.0.0.1", MAIL), MailServer)]
            for server in self.servers:
                threading.Thread(target=server.serve_forever, daemon=True).start()
                self.addCleanup(server.server_close)
                self.addCleanup(server.shutdown)
        for server in self.servers:
            server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            server.tls.load_cert_chain(self.folder / f"{name}.pem", self.folder / f"{name}.key")

    def call_webhook(self, host="127.0.0.1"):
        """Returns the log's entry about a test event."""
        made = order("site", {"name": "Tea", "owner": "olga@example.org"})
        session = {"loop-session": post(HTTP, "/api/v1/sessions", {})["session"]}
        login = post(HTTP, "/api/v1/login", {"email": "olga@example.org", "password": made["password"]}, session)

        def act(action, **fields):
            return post(
                HTTP, "/api/v1/site", {"site": made["site"]["id"], "action": {action: fields}}, {"loop-session": login["session"]}
            )

        created = act("create_webhook", url=f"https://{host}:{RECEIVER}/in")
        if isinstance(created, str):
            return {"delivered": False, "outcome": created}
        webhook = created["sites"][0]["webhooks"][0]["id"]
        act("test_webhook", id=webhook)
        return eventually(lambda: act("list_deliveries", id=webhook).get("deliveries"))[0]

    def test_private_and_self_signed_certificates_are_trusted_only_if_listed(self):
        mail = [
            "--smtp-url",
            f"smtps://127.0.0.1:{MAIL}",
            "--mail-from",
            "chat@example.org",
            "--public-url",
            "https://example.org",
        ]
        signed = ["-CA", "authority.pem", "-CAkey", "authority.key", "-addext", "basicConstraints=CA:FALSE"]
        for name, address, options, trusted, refusal in [
            ("authority", "127.0.0.1", [], "authority", None),
            ("signed", "127.0.0.1", signed, "authority", None),
            ("stranger", "127.0.0.1", [], "authority", "does not trust"),
            ("misnamed", "192.0.2.1", [], "misnamed", "for another name"),
            ("nameless", None, [], "nameless", "lacks a subjectAltName"),
        ]:
            with self.subTest(name):
                self.show_certificate(name, address, *options)
                self.start_hub("--webhook-networks", "127.0.0.1", *mail, SSL_CERT_FILE=f"{trusted}.pem")
                delivery = self.call_webhook()
                mailed = order("mail", {"to": "olga@example.org"})
                self.assertEqual([delivery["delivered"], mailed == {}], [not refusal] * 2, (delivery, mailed))
                if refusal:
                    self.assertIn(refusal, delivery["outcome"])
                    self.assertIn(refusal, mailed)

    def test_webhooks_go_through_a_proxy_but_not_to_private_addresses(self):
        self.show_certificate("receiver", "127.0.0.1")
        settings = f"Port {PROXY}\nListen 127.0.0.1\nBasicAuth ann secret\nConnectPort {RECEIVER}\nLogLevel Connect\n"
        (self.folder / "tinyproxy.conf").write_text(settings)
        self.spawn("proxy", "stdbuf", "-oL", "tinyproxy", "-d", "-c", "tinyproxy.conf")
        eventually(lambda: is_listening(PROXY))
        variables = {"HTTPS_PROXY": f"http://ann:secret@127.0.0.1:{PROXY}", "SSL_CERT_FILE": "receiver.pem"}

        self.start_hub(**variables)
        self.assertFalse(self.call_webhook("localhost")["delivered"])
        self.start_hub("--webhook-networks", "127.0.0.1", NO_PROXY="127.0.0.1", **variables)
        self.assertTrue(self.call_webhook()["delivered"])
        self.assertNotIn("CONNECT 1", self.log("proxy").replace("localhost", "1"))

        self.start_hub("--webhook-networks", "127.0.0.1", **variables)
        self.assertTrue(self.call_webhook()["delivered"])
        self.assertIn('Established connection to host "127.0.0.1"', self.log("proxy"))
        self.assertNotIn("secret", self.log("hub"))

    def test_an_image_is_scaled_within_the_memory_that_it_is_given(self):
        def scale(picture, mib):
            variables = {"LOOP_PICTURE_MEMORY": str(mib << 20)}
            return subprocess.run(
                [PROGRAMS / "loop-hub", "prepare-picture"], input=picture, env=variables, capture_output=True
            ).returncode

        deep = png(4000, 16, 4)
        for mib in [96, 160]:
            self.assertLess(scale(deep, mib), 0, "a signal ends it, which the hub reports as too large")
        self.assertEqual(scale(deep, 512), 0)
        self.assertEqual(scale(png(6300, 8, 3), 256), 0, "this has 40 megapixels")

    def test_the_projection_stays_out_of_the_binary_log_or_status_says_so(self):
        common = ["--no-defaults", f"--datadir={self.folder}/db", f"--user={getpass.getuser()}", "--innodb-log-file-size=4M"]
        subprocess.run(
            ["mariadb-install-db", *common, "--auth-root-authentication-method=normal"], env=SBIN, check=True, capture_output=True
        )
        self.spawn(
            "db",
            "mariadbd",
            *common,
            "--log-bin",
            f"--port={DATABASE}",
            "--bind-address=127.0.0.1",
            f"--socket={self.folder}/db.sock",
        )
        eventually(lambda: is_listening(DATABASE))

        def sql(statements):
            return subprocess.check_output(
                ["mariadb", "--no-defaults", "-uroot", "-S", self.folder / "db.sock", "-Ne", statements], text=True
            )

        def hubctl(*words):
            command = [PROGRAMS / "hubctl", "--hub", f"127.0.0.1:{OPERATORS}", *words]
            return subprocess.run(
                command, env={"LOOP_HUBCTL_ADMIN_TOKEN_FILE": "token"}, cwd=self.folder, capture_output=True, text=True
            ).stdout

        sql("CREATE USER hub@localhost; CREATE DATABASE logged; CREATE DATABASE spared; GRANT ALL ON logged.* TO hub@localhost")
        for database, is_logged in [("logged", True), ("spared", False)]:
            before = sql("SHOW MASTER STATUS")
            self.start_hub("--projection-url", f"mysql://hub@127.0.0.1:{DATABASE}/{database}")
            eventually(lambda: "caught" in hubctl("projection", "status"))
            self.assertEqual([sql("SHOW MASTER STATUS") != before, "binary log" in hubctl("status")], [is_logged] * 2)
            self.hub.kill()
            self.hub.wait()
            sql("GRANT ALL ON spared.* TO hub@localhost; GRANT BINLOG ADMIN ON *.* TO hub@localhost")


unittest.main(argv=sys.argv[:1])
