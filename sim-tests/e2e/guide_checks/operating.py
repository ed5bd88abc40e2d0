"""The life of one group, as its operator, a volunteer and a site owner type it from the guides."""

import re

from system import eventually, free_ports, require

from .blocks import REPOSITORY, Guides
from .servers import FORUM, LocalSystem, run_sql, start_mariadb
from .shell import Process, Shell

MESSAGE = "It is tea time"
# AtomJump's stock columns cannot hold this one.
EMOJI_MESSAGE = "Sunflowers 🌻"
EMAIL = "ann@example.org"
# By default, a move takes twenty minutes.
QUICK_MOVES = {"LOOP_HUB_PEER_PROBATION_S": "0", "LOOP_HUB_COPY_GRACE_S": "0"}


def operate_a_group(guides: Guides, shell: Shell) -> None:
    start_mariadb(shell)
    system = start_group(guides, shell)
    write_forum(system)
    read_over_http(guides, shell)
    query_projection(guides, shell)
    monitor(guides, shell)
    publish_files(guides, shell)
    back_up_and_drill(guides, shell)

    peer = join_as_volunteer(guides, system)
    inspect(guides, shell)
    move_forum_to_volunteer(guides, system)
    peer.stop()
    export_to_atomjump(guides, shell)
    import_from_atomjump(guides, shell)
    help_site_owner(guides, shell)


def start_group(guides: Guides, shell: Shell) -> LocalSystem:
    page = "docs/operators/projection.md"
    shell.examples |= {"'…'": "'secret'", ":…@": ":secret@"}
    run_sql(shell, guides.one(page, "CREATE USER"))
    run_sql(shell, "CREATE DATABASE loop_h2; CREATE DATABASE loop_h3")
    shell.env["LOOP_HUB_CONFIG"] = str(shell.write("projection.toml", guides.one(page, "projection-url")))
    # The hubs must not make the guide's move before the operator does.
    shell.env |= QUICK_MOVES | {"LOOP_HUB_BALANCE": "false"}

    make_run, make_test = guides.commands("README.md", "make test")
    # CI runs `make test` itself.
    shell.run(f"{make_test} --dry-run", "nextest")
    # The operators' guides describe a real server, whose first forum is the user's and not a sample.
    system = LocalSystem(shell, f"DEMO=no {make_run}")
    del shell.env["LOOP_HUB_CONFIG"]
    return system


def write_forum(system: LocalSystem) -> None:
    ann = system.visitor("ann")
    ann.post(FORUM, MESSAGE)
    ann.post(FORUM, EMOJI_MESSAGE)
    ann.log_in(FORUM, EMAIL, "a long password")
    ann.call("confirm.php", FORUM, "POST", claimforum="on")


def read_over_http(guides: Guides, shell: Shell) -> None:
    page = "docs/sites/http-api.md"
    prints = {"--json": r'"id":[1-9]', "messages?forum": r'"text":"Tea at four\?"', "events": '"type":"heartbeat"'}
    shell.run_all(guides.commands(page, "/api/v1/events"), prints, endless="events")
    script = ["set -e", *guides.commands(page, "$api/sessions"), 'curl "$api/messages?forum=my-drafts"']
    shell.run("\n".join(script), r'"tea at four".*"edited":true,"reactions":\[\{')

    page = "docs/atomjump/compatibility.md"
    shell.run_all(guides.commands(page, "/api/watch"), {"watch": rf'data: {{"ids".*{MESSAGE}'}, endless="watch")
    shell.run(guides.one(page, "/api/unread"), r'"count":[1-9]')
    # These share variables, so they run in one shell.
    script = ["set -e", *guides.commands(page, "/api/revise"), 'curl "$hub/search-chat.php?passcode=my-notes"']
    shell.run("\n".join(script), r'tea at four.*"edited":true,"reactions"')
    shell.run(guides.one(page, "/api/search"), rf'"page":1.*{MESSAGE}')
    shell.run(guides.one(page, "/download.php"))
    shell.run("cat *.csv", MESSAGE)


def query_projection(guides: Guides, shell: Shell) -> None:
    page = "docs/operators/projection.md"
    query = guides.one(page, "SELECT")
    eventually(lambda: run_sql(shell, query, "loop_h1", prints=r"\n\d+\t\w+\t\d{4}-"))
    shell.run_all(guides.commands(page, "hubctl projection"))


def monitor(guides: Guides, shell: Shell) -> None:
    page = "docs/operators/monitoring.md"
    wait_until_well = guides.one("docs/operators/upgrading.md", "until hubctl status")
    commands = guides.commands(page, "hubctl top")
    # These only read, so they can be repeated until the new forum's copies are confirmed.
    eventually(lambda: shell.run_all(commands, {"hub list": "h3", "top": "f178", "events": "has joined"}, endless="--follow"))
    shell.run(wait_until_well)
    shell.run_all(guides.commands("docs/operators/capacity.md", "bounds show"), {"bounds show": "session-age"})
    shell.run_all(guides.commands("docs/operators/capacity.md", "drafting=0"), {"drafting=1": "drafting"})

    # A lone hub's settings, for a check before its first start.
    http, grpc, ops = (f"127.0.0.1:{port}" for port in free_ports(3))
    settings = 'node-id = 1\nbootstrap = true\ndata-dir = "lone-hub"\njoin-token = "volunteers"\n'
    settings += f'http-listen = "{http}"\ngrpc-listen = "{grpc}"\nops-listen = "{ops}"\n'
    shell.examples |= {"sudo -u loop-hub ": "", "/etc/loop-hub/loop-hub.toml": str(shell.write("loop-hub.toml", settings))}
    shell.run(guides.one(page, "loop-hub.toml doctor"))


def publish_files(guides: Guides, shell: Shell) -> None:
    shell.write("site/a.js", "// published\n")
    shell.write("site/old/b.js", "// outdated\n")
    shell.run_all(guides.commands("docs/operators/administration.md", "hubctl static"), {"static list": "/chat/old/b.js"})
    eventually(lambda: shell.run("curl --fail http://127.0.0.1:8080/chat/a.js", "// published"))
    require("b.js" not in shell.run("hubctl static list"), "the folder was not removed")


def back_up_and_drill(guides: Guides, shell: Shell) -> None:
    page = "docs/operators/backup.md"
    shell.run(guides.one(page, "hubctl backup"))
    drill = shell.second_terminal("drill")
    drill.examples |= {"/tmp/drill": str(drill.folder / "data"), "loop-2026-12-21": str(shell.folder / "loop-2026-12-21")}
    # With two copies on three peers, one peer can be drained afterwards.
    drill.env |= QUICK_MOVES | {"LOOP_HUB_REPLICAS": "2"}
    system = LocalSystem(drill, guides.one(page, "/tmp/drill"))
    drill.run(guides.one(page, "--drill"))
    system.require_message(MESSAGE)
    drain_a_peer(guides, system)
    drill.close()
    # In a group that is in use, forums with messages stay as they are.
    shell.run(guides.one("docs/operators/recovery.md", "hubctl restore loop-2026-12-21\n"))


def drain_a_peer(guides: Guides, system: LocalSystem) -> None:
    shell = system.shell
    shown = shell.run(f"hubctl forum show --name {FORUM}")
    primary = re.search(r"primary +(p\d+)", shown)
    assert primary, shown
    shell.examples["attic"] = primary[1]
    drain = guides.one("docs/operators/volunteers.md", "peer drain")
    # It exits with 7 until the hubs have seen the third peer, and may be repeated.
    eventually(lambda: shell.run(drain))
    system.require_message(MESSAGE)


def join_as_volunteer(guides: Guides, system: LocalSystem) -> Process:
    shell, page = system.shell, "docs/volunteers/peer.md"
    invite, list_codes, revoke = guides.commands("docs/operators/volunteers.md", "hubctl invite list")
    code = re.search(r"\S+/(\w{5}-){9}\w{5}", shell.run(invite))
    assert code, "hubctl invite prints no join code"

    settings = guides.one(page, "# peer.toml")
    example_code = re.search(r'join-token = "(.*)"', settings)
    assert example_code, "peer.toml has no join code"
    shell.examples |= {
        example_code[1]: code[0],
        "hub1.example:9080,hub2.example:9080/16920-JMQ74-…": code[0],
        "/var/lib/loop-peer": str(shell.folder / "loop-peer"),
        "sudo -u loop-peer ": "",
    }
    shell.examples["/etc/loop-peer/peer.toml"] = str(shell.write("peer.toml", settings))
    # Without a name, the peer would take that of this machine.
    shell.env["LOOP_PEER_NAME"] = "attic"
    peer = shell.start(guides.one(page, "--data-dir ~/loop-peer"))
    status, doctor = guides.commands(page, "peer.toml doctor")
    eventually(lambda: shell.run(status, "runs, connected to"))
    shell.run(doctor)

    listed = re.search(r"(?m)^(c\d+) .*ann", shell.run(list_codes))
    assert listed, "hubctl invite list lacks the code"
    shell.examples["revoke c3"] = f"revoke {listed[1]}"
    shell.run(revoke)
    return peer


def inspect(guides: Guides, shell: Shell) -> None:
    prints = {"peer list": "attic", "peer show": "attic", "forum list": "f178", "forum show": "f178", "migrations": r"\S"}
    shell.run_all(guides.commands("docs/operators/volunteers.md", "hubctl plan"), prints, endless="--watch")
    shell.run_all(guides.commands("docs/operators/recovery.md", "peer resume"))


def move_forum_to_volunteer(guides: Guides, system: LocalSystem) -> None:
    move = guides.one("docs/operators/volunteers.md", "forum move")
    # Until the leader has seen the new peer, it refuses, and stores nothing.
    eventually(lambda: system.shell.run(move))
    eventually(lambda: system.shell.run("hubctl forum show f178", r"live +p2 p3 p5\n"))
    eventually(lambda: system.shell.run("hubctl verify f178"))


def export_to_atomjump(guides: Guides, shell: Shell) -> None:
    """Exports the forums of the volunteer's stopped peer, and moves the whole server into AtomJump's tables."""
    page = "docs/atomjump/import.md"
    shell.run_all(guides.commands(page, "export my-site"))
    shell.run("grep --count INSERT my-site.sql forums/*.sql && rm -r forums")

    run_sql(shell, "CREATE DATABASE atomjump")
    run_sql(shell, (REPOSITORY / "peer/src/backend/php/atomjump.sql").read_text(), "atomjump")
    shell.run_all(guides.commands(page, "hubctl move-out"))
    run_sql(shell, "SELECT var_shouted FROM tbl_ssshout", "--default-character-set=utf8mb4 atomjump", prints=EMOJI_MESSAGE)
    run_sql(shell, "SELECT var_email FROM tbl_user", "atomjump", prints=EMAIL)


def import_from_atomjump(guides: Guides, shell: Shell) -> None:
    """Moves the database that `export_to_atomjump` has filled to a new group."""
    page = "docs/atomjump/import.md"
    new = shell.second_terminal("import")
    new.write(".my.cnf", (shell.folder / ".my.cnf").read_text())
    new.write("images/im/upl7-1.jpg", "an image")
    address = "http://old.example/images/im/upl7-1.jpg"
    run_sql(shell, f"UPDATE tbl_ssshout SET var_shouted = CONCAT(var_shouted, ' {address}')", "atomjump")

    system = LocalSystem(new, 'make run DEMO=no ARGS="--hubs 1 --peers 1"')
    new.run_all(guides.commands(page, "umask 077"))
    system.require_message(EMOJI_MESSAGE)
    eventually(lambda: new.run("curl --fail http://127.0.0.1:8080/images/im/upl7-1.jpg", "an image"))
    # The server has these forums by now, so it skips them.
    new.run_all(guides.commands(page, "export --for-hubs"))
    new.close()


def help_site_owner(guides: Guides, shell: Shell) -> None:
    commands = guides.commands("docs/operators/administration.md", "hubctl account")
    shell.run_all(commands, {"accounts show": "f178", "forum tail": MESSAGE}, endless="--watch")
    require("f178" not in shell.run("hubctl forums"), "the forum was not closed")
