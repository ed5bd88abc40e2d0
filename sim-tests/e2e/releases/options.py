"""The commands, flags, variables and configuration keys of a release's programs."""

import json
import re
from functools import cache
from pathlib import Path

from system import require, run, succeed

PROGRAMS = ["loop-hub", "loop-peer", "hubctl", "loop-local", "loop-device", "loop-migrate", "loop-storm"]

# Enough for each program to print its whole configuration.
SECRET = "0123456789abcdef"
CONFIGURED = {
    "loop-hub": ["--node-id", "1", "--join-token", SECRET, "--admin-token", SECRET, "--group-secret", SECRET],
    "loop-peer": ["--name", "attic", "--owner", "ann", "--max-disk", "1G", "--max-forums", "9", "--max-memory", "1G"],
}


@cache
def help_text(program: Path, *words: str) -> str:
    """Every release asks about the same commands, so each is run only once."""
    return succeed(run([program, *words, "--help"]))


def offered(programs: Path, command: list[str]) -> dict[str, list[str]]:
    """What `--help` lists for a command and all its subcommands: flags, their possible values, and variables."""
    text = help_text(programs / command[0], *command[1:])
    options = set(re.findall(r"\[env: (\w+)", text))
    for short, flag, description in re.findall(r"^ +(?:(-\w), )?(--[\w-]+)(.*(?:\n(?: {8}.*)?$)*)", text, re.MULTILINE):
        listed = ", ".join(re.findall(r"\[possible values: ([^]]+)]", description)).replace(",", " ").split()
        explained = re.findall(r"^ +- ([\w-]+):", description, re.MULTILINE)
        options |= {short, flag, *(f"{flag}={value}" for value in listed + explained)}
    found = {" ".join(command): sorted(options - {""})}
    listing = text.partition("\nCommands:\n")[2].partition("\n\n")[0]
    for name in re.findall(r"^  ([\w-]+)", listing, re.MULTILINE):
        if name != "help":
            found |= offered(programs, [*command, name])
    return found


def record(programs: Path, out: Path) -> None:
    options: dict[str, list[str]] = {}
    for program in PROGRAMS:
        options |= offered(programs, [program])
    lines = ",\n".join(f" {json.dumps(command)}: {json.dumps(listed)}" for command, listed in options.items())
    (out / "options.json").write_text(f"{{\n{lines}\n}}\n")
    for program, flags in CONFIGURED.items():
        printed = succeed(run([programs / program, *flags, "--print-config"]))
        (out / f"{program}.toml").write_text(printed.replace("***", SECRET))


def check(programs: Path, release: Path) -> None:
    recorded: dict[str, list[str]] = json.loads((release / "options.json").read_text())
    today: dict[str, list[str]] = {}
    gone = []
    for command, options in recorded.items():
        program, *words = command.split()
        if command not in today:
            today |= offered(programs, command.split())
        for option in set(options) - set(today[command]):
            # An alias may be missing from the help. The parser stops at an unknown flag before it reaches --help.
            answer = run([programs / program, *words, option, "--help"])
            is_accepted = option.startswith("-") and (answer.returncode == 0 or "value is required" in answer.stderr)
            if not is_accepted:
                gone.append(f"{command} {option}")
    require(not gone, f"no longer accepted: {', '.join(sorted(gone))}")
    for program in CONFIGURED:
        succeed(run([programs / program, "--config", release / f"{program}.toml", "--print-config"]))
