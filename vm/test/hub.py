"""A real hub on this machine, its hubctl, and a visitor of its forums."""

import json
import os
import re
import secrets
import shutil
import socket
import subprocess
import time
import urllib.parse
import urllib.request


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


class Hub:
    """A group of one."""

    def __init__(self, programs, folder):
        self.programs, self.folder = programs, folder
        self.http, self.grpc, self.ops = free_port(), free_port(), free_port()
        self.token, self.admin, self.group = secrets.token_hex(8), secrets.token_hex(8), secrets.token_hex(16)
        folder.mkdir(parents=True)
        self.process, self.has_begun, self.more, self.peers = None, False, [], []

    def command(self) -> list[str]:
        group = ["--node-id", "1", "--cluster", f"1=127.0.0.1:{self.grpc}/127.0.0.1:{self.http}"]
        return [str(self.programs / "loop-hub"), "--data-dir", str(self.folder / "data"),
                "--http-listen", f"127.0.0.1:{self.http}", "--grpc-listen", f"127.0.0.1:{self.grpc}",
                "--ops-listen", f"127.0.0.1:{self.ops}", *([] if "--standalone" in self.more else group), *self.more]

    def start(self):
        words = [*self.command(), *([] if self.has_begun else ["--bootstrap"])]
        self.has_begun = True
        environment = os.environ | {"LOOP_HUB_JOIN_TOKEN": self.token, "LOOP_HUB_ADMIN_TOKEN": self.admin,
                                    "LOOP_HUB_GROUP_SECRET": self.group,
                                    "LOOP_HUB_SESSION_MESSAGES_PER_MIN": "0"}  # one visitor writes as a program does
        with open(self.folder / "hub.log", "ab") as log:
            self.process = subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        until = time.monotonic() + 120
        while not self.answers("/healthz"):
            if self.process.poll() is not None or time.monotonic() > until:
                raise RuntimeError("the hub does not start: " + (self.folder / "hub.log").read_text()[-2000:])
            time.sleep(0.1)

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(timeout=60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()

    def go_on_with(self, *options):
        """Starts it again with more options."""
        self.more = options
        self.stop()
        self.start()

    def lose(self) -> None:
        """Kills it, and deletes its data."""
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder / "data")

    def rebuild(self) -> None:
        """Starts another group, with another key, at the address of the lost one."""
        self.group, self.has_begun = secrets.token_hex(16), False
        self.start()

    def recover(self, key: str, *options: str) -> None:
        """Brings the lost one back from the archive of the peers that dial in, as docs/operators/recovery.md says."""
        (self.folder / "key.txt").write_text(key)
        self.more = ["--standalone", *options]
        words = [*self.command(), "recover", "--key-file", self.folder / "key.txt", "--yes"]
        with open(self.folder / "hub.log", "ab") as log:
            subprocess.run(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=600, check=True)
        self.start()

    def add_peer(self, name):
        """A volunteer's program on this machine, without a PHP."""
        words = [self.programs / "loop-peer", "--name", name, "--hub", f"127.0.0.1:{self.grpc}", "--data-dir", self.folder / name]
        environment = os.environ | {"LOOP_PEER_JOIN_TOKEN": self.join_string().split("/", 1)[1]}
        with open(self.folder / f"{name}.log", "ab") as log:
            self.peers.append(subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def end(self):
        for peer in self.peers:
            peer.kill()
            peer.wait()
        self.stop()

    def answers(self, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http}{path}", timeout=5) as answer:
                return answer.status == 200
        except OSError:
            return False

    def join_string(self, token=None):
        """As an operator would give it to somebody whose guest sees this machine at 10.0.2.100."""
        _, handed_out = (self.folder / "data/join-string").read_text().strip().split("/", 1)
        return f"10.0.2.100:9080/{handed_out.replace(self.token, token or self.token)}"

    def join_code(self):
        """One that lets in a single machine."""
        _, code = self.ctl("invite", "--owner", "ann")["join_code"].split("/", 1)
        return f"10.0.2.100:9080/{code}"

    def ctl(self, *words):
        """What hubctl says, as JSON."""
        environment = os.environ | {"LOOP_HUBCTL_ADMIN_TOKEN": self.admin}
        command = [self.programs / "hubctl", "--hub", f"127.0.0.1:{self.ops}", "--json", *words]
        said = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
        if said.returncode != 0:
            raise RuntimeError(f"hubctl {' '.join(words)}: {said.stderr}{said.stdout}")
        return json.loads(said.stdout)


class Visitor:
    """AtomJump's browser without a screen."""

    def __init__(self, hub, forum):
        self.hub, self.forum, self.sent = hub, forum, 0
        self.session = self.call("search-chat.php", self.poll(""))["ses"]

    def poll(self, session):
        return {"passcode": self.forum, "records": 500, "units": "mi", "lang": "en", "ses": session, "sessionId": session}

    def post(self, text):
        """Returns when it is acknowledged."""
        self.sent += 1
        answer = self.call("index.php", {
            "action": "ssshout", "lat": "", "lon": "", "whisper_to": "", "whisper_site": "", "your_name": "",
            "passcode": self.forum, "remoteapp": "true", "ses": self.session, "cs": "21633478", "typing": "off",
            "shout_id": "", "msg_id": self.sent, "message": text,
        })
        if not str(answer.get("sid", "")).isdigit():
            raise RuntimeError(f"not stored: {answer}")

    def texts(self):
        return [row["text"] for row in self.call("search-chat.php", self.poll(self.session))["res"]]

    def call(self, script, parameters):
        query = urllib.parse.urlencode({"callback": "jQuery1_1", **parameters, "_": 1})
        with urllib.request.urlopen(f"http://127.0.0.1:{self.hub.http}/{script}?{query}", timeout=120) as answer:
            body = answer.read().decode()
        return json.loads(re.fullmatch(r"jQuery1_1\((.*)\)", body, re.DOTALL)[1])
