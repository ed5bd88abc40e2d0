"""Runs the programs of one release: `loop-local` on a data folder, and single commands."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self, TypeVar

T = TypeVar("T")

LIST = Path(__file__).resolve().with_name("releases.txt")

# Only a check that fails waits so long.
DEADLINE_S = 120

# From this feature level on, which release 0.4.0 has brought, hubs encrypt private messages, keep their own lists of
# subscribers, and give an archive-only peer what volunteers hold.
ENCRYPTION_LEVEL = 30
# From this level on, which release 1.0.0 has brought, hubs have brands, imported images and the rotation of secrets.
ROTATION_LEVEL = 32


class Mismatch(Exception):
    """The programs do not behave as the release did."""


def releases() -> list[str]:
    """The names of all releases, oldest first."""
    return [line.split()[0] for line in LIST.read_text().splitlines() if line and not line.startswith("#")]


def require(condition: object, message: str) -> None:
    if not condition:
        raise Mismatch(message)


def includes(found: object, recorded: object) -> bool:
    """Whether two JSON values are equal, apart from fields that only `found` has."""
    if isinstance(found, dict) and isinstance(recorded, dict):
        return all(key in found and includes(found[key], value) for key, value in recorded.items())
    if isinstance(found, list) and isinstance(recorded, list):
        return len(found) == len(recorded) and all(map(includes, found, recorded))
    return found == recorded


def has_level(recorded: Mapping[str, Any], level: int) -> bool:
    """Whether data was recorded at this feature level or a later one. Records before 0.4.0 do not note theirs."""
    return bool(recorded.get("feature_level", 0) >= level)


def eventually(attempt: Callable[[], T]) -> T:
    """Repeats `attempt` until it succeeds."""
    deadline = time.monotonic() + DEADLINE_S
    while True:
        try:
            return attempt()
        except (Mismatch, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def run(command: Sequence[str | Path], env: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Runs a command as a script would: without a terminal."""
    return subprocess.run(
        command,
        env={**os.environ, **(env or {})},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=5 * DEADLINE_S,
        check=False,
    )


def succeed(done: subprocess.CompletedProcess[str]) -> str:
    """The output of a command that must succeed."""
    require(done.returncode == 0, f"{done.args} exits with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def free_ports(count: int) -> list[int]:
    target = Path(__file__).resolve().parents[3] / os.environ.get("CARGO_TARGET_DIR", "target")
    return [int(port) for port in succeed(run([target / "debug/free-ports", str(count)])).split()]


def pack(folder: Path, archive: Path) -> None:
    # Log segments are preallocated, and mostly zeros.
    flags = "--create --xz --sparse --hole-detection=raw --sort=name --owner=0 --group=0 --numeric-owner".split()
    succeed(run(["tar", *flags, "--file", archive, "--directory", folder, "."]))


def unpack(archive: Path, folder: Path) -> Path:
    folder.mkdir()
    succeed(run(["tar", "--extract", "--no-same-owner", "--file", archive, "--directory", folder]))
    return folder


def files_with(folder: Path, text: str) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def move_to_free_ports(data: Path) -> None:
    """Lets a stored system run beside others, whatever ports it was recorded with."""
    layout = json.loads((data / "layout.json").read_text())
    free = iter(free_ports(20))
    for kind in layout.keys() & {"http", "grpc", "ops", "hub"}:
        layout[kind] = [next(free) for _ in layout[kind]]
    (data / "layout.json").write_text(json.dumps(layout))


class System:
    """What `make run` starts. As a context manager, it waits until the system serves, and stops it afterwards."""

    def __init__(self, programs: Path, data: Path, *flags: str, env: Mapping[str, str] | None = None) -> None:
        self.programs, self.data = programs, data
        self.log = data.with_name(f"{data.name}.log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [programs / "loop-local", "--data-dir", data, "--http-port", "0", "--grpc-port", "0", *flags],
                # A stall of a busy machine must not look like the loss of a hub or a peer.
                env={**os.environ, "LOOP_HUB_PEER_HEARTBEAT_MS": "2000", **(env or {})},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
            )

    def __enter__(self) -> Self:
        def announced() -> None:
            require(self.process.poll() is not None or "Ctrl-C stops" in self.output(), "it does not start")

        try:
            eventually(announced)
            require("Open http://" in self.output(), f"loop-local does not serve:\n{self.output()}")
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def output(self) -> str:
        return self.log.read_text()

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(DEADLINE_S)

    def crash(self) -> None:
        """Kills the launcher and all its processes, without a chance to write anything."""
        self.process.send_signal(signal.SIGSTOP)
        for line in self.output().splitlines():
            words = line.split()
            if words[1:2] == ["pid"]:
                os.kill(int(words[2]), signal.SIGKILL)
        self.process.kill()
        self.process.wait()

    def addresses(self, kind: str) -> list[str]:
        """The hubs' addresses of one kind: `http`, `grpc` or `ops`. Empty if the release has no such port."""
        layout = json.loads((self.data / "layout.json").read_text())
        return [f"127.0.0.1:{port}" for port in layout.get(kind, [])]

    def hub(self, at: int = 0) -> str:
        return f"http://{self.addresses('http')[at]}"

    def admin_token(self) -> str:
        return (self.data / "admin-token").read_text().strip()

    def hubctl(self, *words: str | Path, port: str = "") -> subprocess.CompletedProcess[str]:
        """Runs hubctl at the hubs' ports of this kind; by default, at those that the release itself names."""
        hubs = self.addresses(port or "ops") or self.addresses("grpc")
        env = {"LOOP_HUBCTL_HUB": ",".join(hubs), "LOOP_HUBCTL_ADMIN_TOKEN": self.admin_token()}
        return run([self.programs / "hubctl", *words], env)
