"""What the guides assume to be running: the system of `make run`, and a MariaDB."""

import getpass
import signal

from system import eventually, free_ports, require
from visitor import Visitor

from .shell import Shell

FORUM = "my-site"
# At a distance, the launcher waits up to four minutes before it says which process is late. Then it adds the samples.
LAUNCH_S = 360


class LocalSystem:
    """Starts a `make run` command, and points the shell's hubctl and example address to its first hub."""

    def __init__(self, shell: Shell, command: str) -> None:
        self.shell = shell
        self.process = shell.start(command)
        self.process.wait_for(r"Open http://\S+ +\(Ctrl-C stops", LAUNCH_S)
        self.address = self.process.wait_for(r"hub-1 +pid \d+ +http (\S+)")[1]
        shell.run(self.process.wait_for(r"For hubctl: (export .*)")[1])
        shell.examples["127.0.0.1:8080"] = self.address

    def visitor(self, name: str) -> Visitor:
        return Visitor(f"http://{self.address}", name.ljust(26, "0"))

    def require_message(self, text: str) -> None:
        rows = self.visitor("reader").read(FORUM)
        require(any(text in row["text"] for row in rows), f"{FORUM} lacks {text!r}: {rows}")


def start_mariadb(shell: Shell) -> None:
    """Starts an empty server, which the shell's `mariadb` and `mariadb-dump` use as root."""
    [port] = free_ports(1)
    folder = shell.folder / "mariadb"
    folder.mkdir()
    server = f"--no-defaults --datadir={folder}/data --tmpdir={folder} --user={getpass.getuser()}"
    # Small files, and no waiting for the disk.
    server += " --innodb-log-file-size=4M --innodb-data-file-path=ibdata1:4M:autoextend --debug-no-sync"
    shell.run(f"mariadb-install-db {server} --auth-root-authentication-method=normal --skip-test-db")
    listen = f"--bind-address=127.0.0.1 --port={port} --socket={folder}/socket --pid-file={folder}/pid --skip-name-resolve"
    shell.start(f"exec mariadbd {server} {listen}", signal.SIGKILL)
    shell.write(".my.cnf", f"[client]\nuser=root\nsocket={folder}/socket\n")
    shell.examples["127.0.0.1:3306"] = f"127.0.0.1:{port}"
    eventually(lambda: run_sql(shell, "SELECT 1"))


def run_sql(shell: Shell, statements: str, database: str = "", prints: str = "") -> str:
    return shell.run(f"mariadb {database} < {shell.write('statements.sql', statements)}", prints)
