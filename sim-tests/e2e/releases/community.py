"""Runs a community: a standalone server with its volunteers, and a push service, at addresses that never change.

Other records are moved to free ports. This one cannot be, because a push subscription names its service, and a member of a
circle keeps its hub's address in an encrypted folder.
"""

import fcntl
import json
import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from system import DEADLINE_S, eventually, free_ports, require, run, succeed

# No other test listens on this loopback address, so the recorded ports are free there.
HOST = "127.30.0.1"
SERVICES = ["http", "grpc", "ops", "push"]

# A forum leaves an anchor only if volunteers of two owners have it.
VOLUNTEERS = ["vera", "walt"]
# This peer stores the archive, and nothing else.
KEEPER = "keeper"

# Without these, new peers and new copies would count only after minutes, and a long forum would hit the rate limits.
HURRIED = """--peer-probation-s 1 --copy-grace-s 0
    --session-messages-per-min 0 --address-messages-per-min 0 --forum-messages-per-min 0"""


def choose_addresses() -> dict[str, str]:
    """Takes the lowest of many ports. Tests get theirs from 11,000 on, and some of them listen on all addresses."""
    ports = sorted(free_ports(500))
    return {service: f"{HOST}:{port}" for service, port in zip(SERVICES, ports, strict=False)}


@contextmanager
def reserved(addresses: dict[str, str]) -> Iterator[None]:
    """Waits until no other check of the same record runs, for example in another clone."""
    path = Path(tempfile.gettempdir(), f"loop-release-{os.getuid()}-{addresses['http']}.lock")
    with path.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@dataclass
class Community:
    programs: Path
    folder: Path
    addresses: dict[str, str]

    def url(self, service: str = "http") -> str:
        return f"http://{self.addresses[service]}"

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text()

    def hubctl(self, *words: str | Path) -> Any:
        """Runs a command that must succeed, and returns its JSON."""
        return json.loads(succeed(self.run_hubctl(*words)))

    def admin_token(self) -> str:
        return (self.folder / "server/admin-token").read_text().strip()

    def run_hubctl(self, *words: str | Path) -> subprocess.CompletedProcess[str]:
        command = [self.programs / "hubctl", "--hub", self.addresses["ops"], "--json", *words]
        return run(command, {"LOOP_HUBCTL_ADMIN_TOKEN": self.admin_token()})

    @contextmanager
    def process(self, name: str, *command: str | Path) -> Iterator[subprocess.Popen[bytes]]:
        """Runs a program inside the folder, so that the paths which it stores are relative."""
        with (self.folder / f"{name}.log").open("w") as log:
            process = subprocess.Popen(command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            yield process
        finally:
            process.terminate()
            process.wait(DEADLINE_S)

    def server_command(self) -> list[str | Path]:
        # The slow heartbeat keeps a stall of a busy machine from looking like the loss of a peer.
        flags = f"--standalone --data-dir server --webhook-networks {HOST} --peer-heartbeat-ms 2000 {HURRIED}"
        listen = [f"--{service}-listen={self.addresses[service]}" for service in ("http", "grpc", "ops")]
        return [self.programs / "loop-hub", *flags.split(), *listen]

    @contextmanager
    def server(self, *flags: str) -> Iterator[None]:
        with self.process("server", *self.server_command(), *flags) as hub:
            eventually(lambda: require(hub.poll() is not None or "Ready." in self.log("server"), "the hub is not ready"))
            require(hub.poll() is None, f"the hub has ended:\n{self.log('server')}")
            yield

    def recover(self, *flags: str | Path) -> int:
        """Runs `loop-hub recover`, and returns its exit code. Its output is in the log `recovery`."""
        with self.process("recovery", *self.server_command(), "recover", *flags) as recovery:
            return recovery.wait(DEADLINE_S)

    def peer(self, name: str, *flags: str) -> AbstractContextManager[object]:
        return self.process(name, self.programs / "loop-peer", "--data-dir", name, "--name", name, *flags)

    def new_peer(self, name: str, *invitation_flags: str) -> AbstractContextManager[object]:
        code = self.hubctl("invite", *invitation_flags)["join_code"]
        return self.peer(name, "--join-token", code)

    @contextmanager
    def peers(self) -> Iterator[None]:
        """Runs all peers. They must have joined before."""
        with ExitStack() as running:
            for name in [*VOLUNTEERS, KEEPER]:
                running.enter_context(self.peer(name))
            yield
