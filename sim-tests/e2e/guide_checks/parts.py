"""Runs the commands in the README's table "How it works", and checks that each one shows its part at work."""

import os
import signal
from pathlib import Path

from system import eventually, free_ports, require

from .blocks import REPOSITORY, Guides
from .servers import LocalSystem
from .shell import Shell

TEXT = "Shown by the README"

# The story must have these events, in this order.
STORY = [r"Failover: hub-\d loses power", r"elect hub-\d", "Migration: ", "now serves the forum", r"All [1-9]\d* acknowledged"]


def commands_of_table() -> list[str]:
    section = (REPOSITORY / "README.md").read_text().partition("\n## How it works\n")[2].partition("\n## ")[0]
    _header, _rule, *rows = (line for line in section.splitlines() if line.startswith("|"))
    return [row.split("|")[-2].strip(" `") for row in rows]


def show_the_parts(guides: Guides, shell: Shell) -> None:
    hubs, peers, atomjump, projection, simulation, virtual_machine = commands_of_table()
    require(guides.one("docs/operators/projection.md", "make run") == projection, "the projection's page has another command")
    require(guides.one("docs/contributing/simulation.md", "sim-story") == simulation, "the simulation's page has another command")
    for program in ("hubctl", "loop-peer", "sim"):
        shell.provide(program)

    # The user's own database server must be left alone. Nothing listens on this port.
    shell.env |= {"MYSQL_HOST": "127.0.0.1", "MYSQL_TCP_PORT": str(free_ports(1)[0])}
    system = LocalSystem(shell, projection)
    message_id = system.visitor("ann").post("sample-forum", TEXT)
    shell.run(hubs, rf"next message +m{message_id + 1}\b")
    eventually(lambda: shell.run(peers, r"cursor +[1-9]"))
    shell.run(atomjump, TEXT)
    query_own_database(system, message_id)

    shell.run(simulation, "(?s)" + ".*".join(STORY))
    shell.run(f"{virtual_machine} --dry-run", "vm/build")


def query_own_database(system: LocalSystem, message_id: int) -> None:
    """The printed query shows the message, also after MariaDB was killed. Ctrl-C leaves nothing of the server behind."""
    shell, launcher = system.shell, system.process
    query = launcher.wait_for(r"try this query:\n(.*)\n")[1]
    row = rf"\| +{message_id} \| responded "
    eventually(lambda: shell.run(query, row))
    client = query.partition(" -e ")[0]
    shell.run(f"{client} -e 'SHOW CREATE TABLE tbl_client_request'", "ENGINE=MEMORY")
    eventually(lambda: shell.run("hubctl projection verify"))

    started = launcher.wait_for(r"MariaDB has pid (\d+), and its log is (\S+)\. ")
    os.kill(int(started[1]), signal.SIGKILL)
    restarted = launcher.wait_for(r"MariaDB started again, pid (\d+)\n")
    eventually(lambda: shell.run(query, row))

    launcher.stop()
    require(not Path(f"/proc/{restarted[1]}").exists(), "MariaDB outlives `make run`")
    require(not Path(started[2]).parent.exists(), "MariaDB's folder outlives `make run`")
