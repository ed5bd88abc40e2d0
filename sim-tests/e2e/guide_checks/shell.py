"""A reader's terminal: runs the commands of a guide in a folder of its own, with real values for the examples."""

import os
import pty
import re
import shlex
import signal
import subprocess
import threading
import time
from collections.abc import Iterable, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Self

from system import DEADLINE_S, Mismatch, require

from .blocks import REPOSITORY

# A command with one of these would leave the test's folders, or reach something that the test has not started.
UNREPLACED = re.compile(r"\bsudo\b|\.example\b|[ =]/(etc|var)/|:(8080|9080|9180)\b")
# The programs exist, so make must not run these targets.
BUILT = "--old-file build --old-file build-servers --old-file build-sim"
CONFIRMATION = re.compile(r"Type (.+) to confirm: $")

running: set["Process"] = set()


def kill_all() -> None:
    for process in running.copy():
        process.send(signal.SIGKILL)


class Process:
    """A command in its own process group. Its input and errors are on a terminal, so that hubctl asks its questions."""

    def __init__(self, command: str, script: str, log: Path, env: Mapping[str, str]) -> None:
        self.command, self.log = command, log
        self.keyboard, terminal = pty.openpty()
        with log.open("a") as output:
            self.child = subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", script],
                cwd=env["HOME"],
                env=env,
                stdin=terminal,
                stdout=output,
                stderr=terminal,
                start_new_session=True,
            )
        os.close(terminal)
        running.add(self)
        self.copier = threading.Thread(target=self.copy_errors, daemon=True)
        self.copier.start()

    def copy_errors(self) -> None:
        # Reading fails when the last process has closed the terminal.
        with self.log.open("ab", buffering=0) as log, suppress(OSError):
            while errors := os.read(self.keyboard, 65536):
                log.write(errors)

    def has_ended(self) -> bool:
        """Whether the command and all its children have ended, and the log is complete."""
        return self.child.poll() is not None and not self.copier.is_alive()

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def wait_for(self, pattern: str, within_s: float = DEADLINE_S) -> re.Match[str]:
        """Waits until the output matches. Fails as soon as the command has ended without that."""
        deadline = time.monotonic() + within_s
        while True:
            has_ended = self.has_ended()
            if found := re.search(pattern, self.output()):
                return found
            require(not has_ended and time.monotonic() < deadline, f"`{self.command}` prints no {pattern!r}:\n{self.output()}")
            time.sleep(0.02)

    def wait(self) -> int:
        """Waits for the exit code, and confirms a question of hubctl."""
        deadline, has_confirmed = time.monotonic() + DEADLINE_S, False
        while not self.has_ended():
            require(time.monotonic() < deadline, f"`{self.command}` does not end:\n{self.output()}")
            if not has_confirmed and (question := CONFIRMATION.search(self.output())):
                os.write(self.keyboard, f"{question[1]}\n".encode())
                has_confirmed = True
            time.sleep(0.01)
        return self.child.returncode

    def send(self, number: int) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self.child.pid, number)

    def stop(self, number: int = signal.SIGINT) -> None:
        """Presses Ctrl-C, and waits for the end."""
        if self not in running:
            return
        try:
            if not self.has_ended():
                self.send(number)
                self.wait()
        except Mismatch:
            self.send(signal.SIGKILL)
            raise
        finally:
            running.remove(self)
            os.close(self.keyboard)


class Shell(ExitStack):
    """As a context manager, it stops everything that it has started."""

    def __init__(self, programs: Path, folder: Path) -> None:
        super().__init__()
        self.programs, self.folder = programs, folder
        # What a guide writes, and what stands for it here.
        self.examples: dict[str, str] = {}
        makefile = shlex.quote(str(REPOSITORY / "Makefile"))
        # Commands that change the shell itself, such as `export`. They are repeated before each later command.
        self.settings = [f'make() {{ command make --file {makefile} {BUILT} "$@"; }}']
        self.env = {
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "PATH": f"{programs}:{os.environ['PATH']}:/usr/sbin",
            # Until a system runs, hubctl must not fall back to its default port.
            "LOOP_HUBCTL_HUB": "127.0.0.1:0",
            # A stall of a busy machine must not look like the loss of a hub or a peer.
            "LOOP_HUB_PEER_HEARTBEAT_MS": "2000",
        }
        self.started = 0
        self.link_programs()

    def __enter__(self) -> Self:
        return self

    def link_programs(self) -> None:
        """Provides `target/debug` as `make run` would have built it, except that systems take free ports."""
        built = self.folder / "target/debug"
        built.mkdir(parents=True)
        launcher = shlex.quote(str(self.programs / "loop-local"))
        # Written by a child: a file that this process had open while another thread forked could not be executed.
        script = f'#!/bin/sh\nexec {launcher} --http-port 0 --grpc-port 0 "$@"\n'
        subprocess.run(["install", "/dev/stdin", built / "loop-local"], input=script, text=True, check=True)

    def provide(self, name: str) -> None:
        """Puts a program that make would build into `target/debug`, without compiling."""
        require((self.programs / name).is_file(), f"there is no program {name}")
        (self.folder / "target/debug" / name).symlink_to(self.programs / name)

    def second_terminal(self, name: str) -> "Shell":
        return self.enter_context(Shell(self.programs, self.folder / name))

    def fill_in(self, text: str) -> str:
        """Replaces the examples, in one pass and the longest first."""
        if self.examples:
            examples = "|".join(map(re.escape, sorted(self.examples, key=len, reverse=True)))
            text = re.sub(examples, lambda found: self.examples[found[0]], text)
        return text

    def write(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.fill_in(text))
        return path

    def start(self, command: str, stop_signal: int = signal.SIGINT) -> Process:
        command = self.fill_in(command)
        left = UNREPLACED.search(command.replace(str(self.folder), ""))
        require(not left, f"`{command}` needs a replacement for {left and left[0]!r}")
        self.started += 1
        script = "\n".join([*self.settings, command])
        process = Process(command, script, self.folder / f"command-{self.started}.log", self.env)
        self.callback(process.stop, stop_signal)
        return process

    def run(self, command: str, prints: str = "") -> str:
        """Runs a command that must succeed, and print something that matches `prints`."""
        process = self.start(command)
        code = process.wait()
        process.stop()
        require(code == 0, f"`{process.command}` exits with {code}:\n{process.output()}")
        process.wait_for(prints)
        if command.startswith(("export ", "umask ")):
            self.settings.append(process.command)
        return process.output()

    def run_all(self, commands: Iterable[str], prints: Mapping[str, str] | None = None, endless: str | None = None) -> None:
        """Runs commands in order.

        `prints` maps a part of a command to a pattern in its output. The command that contains `endless` is interrupted
        when it has printed its pattern.
        """
        commands, prints = list(commands), prints or {}
        for part in prints:
            require(any(part in command for command in commands), f"no command contains {part!r}: {commands}")
        for command in commands:
            pattern = next((pattern for part, pattern in prints.items() if part in command), "")
            if endless and endless in command:
                process = self.start(command)
                process.wait_for(pattern)
                process.stop()
            else:
                self.run(command, pattern)
