"""Scenarios that start programs in the other ways that the guides show."""

import json
import socket

from device import Page
from system import eventually, free_ports, require
from visitor import fetch

from .blocks import REPOSITORY, Guides
from .servers import FORUM, LocalSystem
from .shell import Shell


def start_at_a_distance(guides: Guides, shell: Shell) -> None:
    small, distant, plain, options = guides.commands("docs/quick-start.md", "--hub-rtt-ms")
    shell.examples["/tmp/loop"] = str(shell.folder / "loop")
    for command in (small, distant, plain):
        system = LocalSystem(shell, command)
        system.visitor("ann").post(FORUM, "hello")
        system.require_message("hello")
        system.process.stop()
    shell.run(options, "--peer-rtt-ms")


def share_papers(guides: Guides, shell: Shell) -> None:
    guide = "docs/extras/devices.md"
    build, make_run = guides.commands(guide, "LOOP_HUB_DEVICES")
    shell.run(f"command {build} --file {REPOSITORY / 'Makefile'} --dry-run", "--bin loop-device")
    shell.provide("loop-device")
    shell.provide("hubctl")
    system = LocalSystem(shell, make_run)

    def start(command: str) -> Page:
        return Page(shell.start(command).wait_for(r"Your page: (\S+)\n")[1])

    ann, bob = map(start, guides.commands(guide, "--join"))
    paper = ann.call("POST", "/papers?name=rivers.txt", b"On rivers").json()["hash"]
    eventually(lambda: bob.call("PUT", f"/downloads/{paper}"))
    eventually(lambda: bob.call("GET", f"/papers/{paper}"))

    # The hub's port is not the default one here.
    shell.env["LOOP_DEVICE_HUB"] = system.address
    start(guides.one(guide, "data/cleo")).call("PUT", "/profile", {"name": "Cleo"})

    def only_cleo_is_listed() -> None:
        listed = fetch(f"http://{system.address}/devices").json()["devices"]
        require([device["name"] for device in listed] == ["Cleo"], f"the hub lists {listed}")

    eventually(only_cleo_is_listed)


def classic_port() -> int:
    """A free port, with the ports 1,000 and 2,000 above it, which `--classic-config` also uses."""
    [port] = free_ports(1)
    for above in (1000, 2000):
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port + above))
    return int(port)


def require_socket_io(port: int) -> None:
    handshake = fetch(f"http://127.0.0.1:{port}/socket.io/?EIO=4&transport=polling")
    require(b'"sid"' in handshake.body, f"no handshake on port {port}: {handshake}")


def replace_socket_io_servers(guides: Guides, shell: Shell) -> None:
    page = "docs/extras/socket-io.md"
    port = eventually(classic_port)
    shell.write("config.json", json.dumps({"servers": [{"id": "server-1", "ip": "127.0.0.1", "port": port}]}))
    shell.start(guides.one(page, "--classic-config"))
    eventually(lambda: require_socket_io(port))

    http, grpc, ops, mesh = free_ports(4)
    for name, own in [("HTTP", http), ("GRPC", grpc), ("OPS", ops)]:
        shell.env[f"LOOP_HUB_{name}_LISTEN"] = f"127.0.0.1:{own}"
    # The first hub stands in for the existing server.
    shell.examples |= {"127.0.0.1:3004": f"127.0.0.1:{port}", "127.0.0.1:4001": f"127.0.0.1:{mesh}"}
    shell.start(guides.one(page, "--mesh-peer"))
    eventually(lambda: require_socket_io(http))
    eventually(lambda: require_socket_io(mesh))


def create_keys(guides: Guides, shell: Shell) -> None:
    shell.run_all(guides.commands("docs/volunteers/vm.md", "openssl genpkey"))
    shell.run("openssl pkey -pubin -in update.pub -text", "ED25519")
