"""Data of other formats: migrations that are interrupted or refused, newer data, and peers of format 1."""

import argparse
import hashlib
import json
import shutil
import sqlite3
import subprocess
import tempfile
import unittest
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import answers
import grpc
import stored
from system import System, eventually, free_ports, require, run
from visitor import Visitor, fetch

FORMAT_1 = Path(__file__).with_name("e4db57e")
TOKEN = "0123456789abcdef"
programs = Path()


def fingerprint(folder):
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


@contextmanager
def running(program, *flags):
    with subprocess.Popen([programs / program, *flags, "--log", "error"]) as process:
        try:
            yield process
        finally:
            process.kill()


class LoneHub:
    """A new hub, as an operator starts it."""

    def __init__(self, folder, *flags):
        self.http, self.grpc, self.ops = (f"127.0.0.1:{port}" for port in free_ports(3))
        self.flags = ["--node-id", "1", "--bootstrap", "--data-dir", folder, "--join-token", TOKEN, *flags]
        self.flags += ["--http-listen", self.http, "--grpc-listen", self.grpc, "--ops-listen", self.ops]
        self.url = f"http://{self.http}"

    @contextmanager
    def running(self):
        with running("loop-hub", *self.flags):
            eventually(lambda: fetch(f"{self.url}/healthz"))
            yield self


class Formats(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_make_run_is_safe_to_interrupt(self):
        data, recorded = stored.open_stored(FORMAT_1, "sled", self.work)
        before = fingerprint(data)
        system = System(programs, data)
        progress = self.work / "sled.migrating/work/format-1.loop.progress"
        eventually(lambda: require(progress.exists() or "Migrated" in system.output(), "no import"))
        system.process.kill()
        system.process.wait()
        former = self.work / "sled.format-1"
        self.assertEqual(fingerprint(former if former.exists() else data), before)

        eventually(lambda: self.require_stopped(data))
        with System(programs, data):
            self.assertEqual(fingerprint(former), before)
        # The state between the last two renames.
        data.rename(self.work / "sled.migrated")
        with System(programs, data) as system:
            self.assertIn("An interrupted migration was completed", system.output())
            stored.check_whole(system, recorded)

    def require_stopped(self, data):
        listed = run(["pgrep", "-f", str(data)]).stdout
        require(not listed, f"processes {listed} still run")

    def test_real_group_is_migrated_by_one_command(self):
        data, recorded = stored.open_stored(FORMAT_1, "segment", self.work)
        hubs, peer = sorted(data.glob("hub-*")), data / "peer-2"
        old_hub = run([programs / "loop-hub", "--node-id", "1", "--join-token", TOKEN, "--data-dir", hubs[0]])
        self.assertIn("loop-migrate", old_hub.stderr)

        with LoneHub(self.work / "new", "--admin-token", TOKEN).running() as hub:
            migrate = [programs / "loop-migrate", "--hub", hub.ops, "--admin-token", TOKEN, "--work-dir", self.work / "copies"]
            self.assertIn("Name those of a majority", run([*migrate, hubs[0], peer]).stderr)
            self.assertIn("named twice", run([*migrate, hubs[0], hubs[0], peer]).stderr)
            copy = shutil.copytree(hubs[0], self.work / "copy-of-hub-1")
            self.assertIn("Name those of a majority", run([*migrate, hubs[0], copy, peer]).stderr)
            self.assertIn("Add the folders of more peers", run([*migrate, *hubs]).stderr)

            # This volunteer has upgraded before the operator.
            with running("loop-peer", "--data-dir", peer, "--hub", hub.grpc):
                eventually(lambda: require(list(peer.glob("format-1-*.sqlite3")), "its database is not kept"))
            # A peer that is refused waits a minute before it tries again, so they start when they are known.
            self.assertEqual(run([*migrate, *hubs, peer, "--register-only"]).returncode, 0)
            with ExitStack() as peers:
                for folder in data.glob("peer-*"):
                    peers.enter_context(running("loop-peer", "--data-dir", folder, "--hub", hub.grpc))
                done = run([*migrate, *hubs, peer])
                self.assertEqual(done.returncode, 0, done.stderr)
                for session, forums in recorded["messages"].items():
                    stored.compare_messages(forums, {forum: Visitor(hub.url, session).read(forum) for forum in forums})
                # A second migration could bring back what people have deleted since the first.
                self.assertIn("this group is in use", run([*migrate, *hubs, peer]).stderr)

    def test_loss_of_all_peers_must_be_accepted(self):
        data, recorded = stored.open_stored(FORMAT_1, "segment", self.work)
        for peer in data.glob("peer-*"):
            shutil.rmtree(peer)
        refused = run([programs / "loop-local", "--data-dir", data])
        self.assertIn("LOOP_MIGRATE_ACCEPT_LOSS", refused.stderr)
        with System(programs, data, env={"LOOP_MIGRATE_ACCEPT_LOSS": "true"}) as system:
            self.assertIn("Older messages are lost in f178", system.output())
            forum = stored.FORUMS[0]
            kept = Visitor(system.hub(), stored.STRANGER).read(forum)
            stored.compare_messages({forum: recorded["messages"][stored.STRANGER][forum][:3]}, {forum: kept[:3]})

    def test_newer_data_is_refused_unchanged(self):
        data, _ = stored.open_stored(FORMAT_1.with_name("6f0cca18"), "sled", self.work)
        (data / "hub-1/format").write_text("3\n")
        with closing(sqlite3.connect(data / "peer-1/loop.sqlite3")) as database:
            database.execute("PRAGMA user_version = 99")
        before = fingerprint(data / "hub-1")
        for command in [
            ["loop-local", "--data-dir", data],
            ["loop-hub", "--node-id", "1", "--join-token", TOKEN, "--data-dir", data / "hub-1"],
            ["loop-peer", "--data-dir", data / "peer-1"],
        ]:
            refused = run([programs / command[0], *command[1:]])
            self.assertEqual(refused.returncode, 1)
            self.assertIn("newer release", refused.stderr)
        self.assertEqual(fingerprint(data / "hub-1"), before)

    def test_export_does_not_hide_the_format_of_a_peer(self):
        data, _ = stored.open_stored(FORMAT_1, "sled", self.work)
        peer = ["--data-dir", data / "peer-1"]
        exported = run([programs / "loop-peer", *peer, "export", "--out", self.work / "forums", "--json"])
        self.assertEqual(json.loads(exported.stdout)["written"], len(stored.FORUMS))
        with running("loop-peer", *peer, "--hub", f"127.0.0.1:{free_ports(1)[0]}"):
            eventually(lambda: require(list(data.glob("peer-1/format-1-*.sqlite3")), "it goes on with the old cursor"))

    def test_peer_of_format_1_is_told_to_upgrade(self):
        with LoneHub(self.work / "new").running() as hub, grpc.insecure_channel(hub.grpc) as channel:
            for call in ["Join", "Work"]:
                # Such peers have their credentials in the message, and none in the metadata.
                with self.assertRaises(grpc.RpcError) as refused:
                    channel.unary_unary(f"/loop.p2p.v1.PeerService/{call}")(b"")
                self.assertIn("upgrade loop-peer", refused.exception.details())

    def test_former_addresses_grant_nothing_to_loopback(self):
        def hubctl(hub, *flags):
            return run([programs / "hubctl", "--hub", hub.grpc, *flags, "ids"]).returncode

        def metrics(hub, token=None):
            return fetch(f"{hub.url}/metrics", headers={"authorization": f"Bearer {token}"} if token else {}).status

        def separate(hub):
            link = f"127.0.0.1:{free_ports(1)[0]}"
            hub.flags += ["--hub-listen", link, "--cluster", f"1={hub.grpc}/{hub.http}/{link}"]
            return hub

        with separate(LoneHub(self.work / "without")).running() as hub:
            self.assertEqual([metrics(hub), metrics(hub, TOKEN)], [404, 403])
            self.assertNotEqual(hubctl(hub), 0)
        with separate(LoneHub(self.work / "with", "--admin-token", TOKEN)).running() as hub:
            self.assertEqual([metrics(hub), metrics(hub, TOKEN[::-1]), metrics(hub, TOKEN)], [404, 403, 200])
            eventually(lambda: require(hubctl(hub, "--admin-token", TOKEN) == 0, "no answer"))
            self.assertEqual([hubctl(hub), hubctl(hub, "--admin-token", TOKEN[::-1])], [1, 1])

    def test_strangers_on_the_port_for_peers_lock_no_operator_out(self):
        with LoneHub(self.work / "new", "--admin-token", TOKEN).running() as hub:
            ask = [programs / "hubctl", "ids", "--hub"]
            guesses = (run([*ask, hub.grpc, "--admin-token", f"{guess:016}"]).stderr for guess in range(100))
            self.assertTrue(any("too many wrong" in said for said in guesses))
            self.assertNotIn("too many wrong", run([*ask, hub.ops, "--admin-token", TOKEN]).stderr)

    def test_hubs_without_a_port_for_operators_share_a_machine(self):
        hubs = [LoneHub(self.work / name) for name in ["one", "other"]]
        for hub in hubs:
            del hub.flags[-2:]
        with hubs[0].running(), hubs[1].running():
            self.assertEqual([fetch(f"{hub.url}/healthz").status for hub in hubs], [200, 200])

    def test_comparison_of_answers_notices_losses(self):
        recorded = {"code": "0", **answers.fields({"leader": 1, "hubs": [{"hub": 1}], "gone": None})}

        def missed(code, value):
            return list(answers.differences(recorded, {"code": code, **answers.fields(value)}))

        self.assertEqual(missed("0", {"leader": None, "hubs": [], "gone": 7, "new": 1}), [])
        self.assertEqual(
            missed("5", {"leader": "h1", "hubs": [{}]}),
            ["code was 0, and is 5", "$.leader was number, and is string", "$.hubs[].hub is gone", "$.gone is gone"],
        )


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--programs", type=Path, required=True)
    known, others = parser.parse_known_args()
    programs = known.programs.resolve()
    unittest.main(argv=["test_formats", "--verbose", *others])
