"""Checks against programs that Debian does not package. Each runs if its program is named or installed."""

import getpass
import os
import shutil
import signal

from system import eventually, free_ports, require

from .blocks import Guides
from .operating import query_projection, write_forum
from .servers import FORUM, LocalSystem, run_sql
from .shell import Shell

ONE_HUB = 'make run DEMO=no ARGS="--hubs 1 --peers 1"'


def project_into_mysql(guides: Guides, shell: Shell) -> None:
    """Follows the SQL guide on the server in `MYSQLD`."""
    mysqld, page = os.environ.get("MYSQLD"), "docs/operators/projection.md"
    if not mysqld:
        print("guides: MySQL is skipped, because MYSQLD is not set")
        return
    [port] = free_ports(1)
    server = f"{mysqld} --no-defaults --datadir={shell.folder}/mysql --user={getpass.getuser()} --skip-log-bin"
    shell.run(f"{server} --initialize-insecure")
    listen = f"--bind-address=127.0.0.1 --port={port} --socket={shell.folder}/socket --mysqlx=OFF --skip-name-resolve"
    shell.start(f"exec {server} {listen}", signal.SIGKILL)
    shell.write(".my.cnf", f"[client]\nuser=root\nsocket={shell.folder}/socket\n")
    shell.examples |= {"127.0.0.1:3306": f"127.0.0.1:{port}", "'…'": "'secret'", ":…@": ":secret@"}
    eventually(lambda: run_sql(shell, guides.one(page, "CREATE USER")))
    shell.env["LOOP_HUB_CONFIG"] = str(shell.write("projection.toml", guides.one(page, "projection-url")))
    write_forum(LocalSystem(shell, ONE_HUB))
    query_projection(guides, shell)


def call_with_grpcurl(_guides: Guides, shell: Shell) -> None:
    """Lists the services of the browsers' port, and reads a forum without a .proto file."""
    if not shutil.which("grpcurl"):
        print("guides: grpcurl is skipped, because it is not installed")
        return
    LocalSystem(shell, ONE_HUB).visitor("ann").post(FORUM, "reflected")
    services = shell.run("grpcurl -plaintext 127.0.0.1:8080 list").split()
    ours = sorted(name for name in services if not name.startswith("grpc.reflection."))
    require(ours == [f"loop.p2p.v1.{name}Service" for name in ("Event", "Forum", "Site")], f"grpcurl lists {services}")
    shell.run(f"""grpcurl -plaintext -d '{{"forum": "{FORUM}"}}' 127.0.0.1:8080 loop.p2p.v1.ForumService/Read""", "reflected")
