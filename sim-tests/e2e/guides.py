#!/usr/bin/env python3
"""Runs the commands, SQL statements and proxy recipes of the guides against real systems on this machine.

Fails if one of them does not work as written, or if a guide has a block that is neither run nor marked.
"""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).with_name("releases")))

from guide_checks import inline, operating, optional, parts, proxies, starting  # noqa: E402
from guide_checks.blocks import Guides  # noqa: E402
from guide_checks.shell import Shell, kill_all  # noqa: E402

Scenario = Callable[[Guides, Shell], None]

# The longest comes first.
SCENARIOS: list[Scenario] = [
    operating.operate_a_group,
    proxies.serve_through_proxies,
    optional.project_into_mysql,
    starting.start_at_a_distance,
    parts.show_the_parts,
    starting.share_papers,
    starting.replace_socket_io_servers,
    optional.call_with_grpcurl,
    starting.create_keys,
    inline.parse_inline_commands,
]


def passes(scenario: Scenario, guides: Guides, programs: Path, work: Path) -> bool:
    started = time.monotonic()
    try:
        with Shell(programs, work / scenario.__name__) as shell:
            scenario(guides, shell)
    except Exception:
        print(f"guides: {scenario.__name__} failed\n{traceback.format_exc()}", file=sys.stderr)
        return False
    print(f"guides: {scenario.__name__}, {time.monotonic() - started:.1f} s", flush=True)
    return True


def abort(number: int, _frame: object) -> None:
    kill_all()
    os._exit(128 + number)


def main() -> None:
    scenarios = {scenario.__name__: scenario for scenario in SCENARIOS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, metavar="DIR", help="the folder with loop-hub and the others")
    parser.add_argument("--only", choices=scenarios, help="run one scenario, and do not look for unmarked blocks")
    arguments = parser.parse_args()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, abort)

    guides, programs = Guides(), arguments.programs.resolve()
    work = Path(tempfile.mkdtemp(prefix="guides-"))
    chosen = [scenarios[arguments.only]] if arguments.only else SCENARIOS
    with ThreadPoolExecutor(max_workers=2) as pool:
        passed = list(pool.map(lambda scenario: passes(scenario, guides, programs, work), chosen))
    if not all(passed):
        sys.exit(f"guides: failed; data and logs are in {work}")
    shutil.rmtree(work)

    if not arguments.only:
        print(f"guides: {guides.summary()}")
        if problems := guides.problems():
            sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
