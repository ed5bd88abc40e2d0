#!/usr/bin/env python3
"""Records what a release offers and stores, and checks today's programs against all recorded releases."""

import argparse
import lzma
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Callable
from pathlib import Path

import answers
import archived
import clients
import device
import hosting
import options
import restored
import standalone
import stored
from system import LIST, Mismatch, releases, run, succeed

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[2]

# Each check, with the file that a release has if it had the feature. Every release has the others.
CHECKS: dict[str, tuple[Callable[[Path, Path, Path], None], str | None]] = {
    "data": (stored.check_data, None),
    "backup": (stored.check_backup, None),
    "device": (device.check, "device.tar.xz"),
    "standalone": (standalone.check, "standalone.tar.xz"),
    "community": (archived.check_stored, archived.RECORD),
    "archive": (archived.check_recovered, archived.RECORD),
    "community-backup": (restored.check, archived.BACKUP),
    "hosting": (hosting.check, hosting.RECORD),
    "options": (lambda programs, release, _: options.check(programs, release), None),
    "answers": (answers.check, None),
    "clients": (clients.check, "clients.tar.xz"),
}

# The parts of the list of releases that `check --releases` can name.
SELECTIONS = {"all": slice(None), "newest": slice(-1, None), "older": slice(-1)}


def git(*words: str) -> bytes:
    return subprocess.run(["git", "-C", REPOSITORY, *words], capture_output=True, check=True).stdout


def version(commit: str) -> tuple[int, ...]:
    manifest = tomllib.loads(git("show", f"{commit}:Cargo.toml").decode())
    return tuple(map(int, manifest["workspace"]["package"]["version"].split(".")))


def add(name: str, programs: Path, buf: Path) -> None:
    """Runs the release's own programs, and keeps what they show in a folder of its name."""
    commit = git("rev-parse", "--verify", f"{name}^{{commit}}").decode().strip()
    if not commit.startswith(name):
        sys.exit(f"release.py: name the release by its commit, such as {commit[:8]}")
    if name in releases():
        sys.exit(f"release.py: {name} is already in {LIST}")
    if version(commit) <= max(map(version, releases())):
        sys.exit(f"release.py: the version in Cargo.toml of {name} must be higher than that of every release")
    with tempfile.TemporaryDirectory() as temporary:
        work, out = Path(temporary), Path(temporary, "out")
        out.mkdir()
        standalone.record(programs, work, out)
        archived.record(programs, work, out)
        hosting.record(programs, work, out)
        options.record(programs, out)
        answers.record(programs, work, out)
        stored.record(programs, work, out)
        device.record(programs, work, out)
        examples = git("archive", commit, "proto/examples", "proto/loop/p2p/v1/forum.proto")
        (out / "clients.tar.xz").write_bytes(lzma.compress(examples))
        subprocess.run(["tar", "--extract", "--directory", work], input=git("archive", commit, "proto"), check=True)
        succeed(run([buf, "build", work / "proto", "--exclude-source-info", "--output", out / "proto.binpb.gz"]))
        shutil.copytree(out, HERE / name, dirs_exist_ok=True)
    with LIST.open("a") as listed:
        listed.write(f"{name} {commit}\n")
    print(f"{name} is recorded in {HERE / name}")


def check(names: list[str], programs: Path, selection: str) -> None:
    selected = releases()[SELECTIONS[selection]]
    for name in names:
        verify, needs = CHECKS[name]
        concerned = [release for release in selected if needs is None or (HERE / release / needs).exists()]
        # Older releases may all lack a feature, but a record that is missing from the newest must not pass unnoticed.
        if needs is not None and not (HERE / releases()[-1] / needs).exists():
            sys.exit(f"release.py: the newest release has no {needs}")
        for release in concerned:
            work = Path(tempfile.mkdtemp(prefix=f"release-{release}-"))
            try:
                verify(programs, HERE / release, work)
            except Mismatch as mismatch:
                sys.exit(f"{name} of release {release}: {mismatch}\nData and logs are in {work}")
            shutil.rmtree(work)
            print(f"{name} of release {release}: ok")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help="folder with loop-hub and the other programs")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("add", help="record the programs as a release").add_argument("commit")
    checking = commands.add_parser("check", help="check the programs")
    checking.add_argument("--releases", choices=SELECTIONS, default="all", help="the releases to check them against")
    checking.add_argument("checks", nargs="+", choices=CHECKS)
    args = parser.parse_args()
    if args.command == "add":
        add(args.commit, args.programs.resolve(), Path(sys.executable).with_name("buf"))
    else:
        check(args.checks, args.programs.resolve(), args.releases)


if __name__ == "__main__":
    main()
