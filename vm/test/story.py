"""What every story has: a hub, a machine, and ways to wait for both."""

import shutil
import subprocess
import time

from hub import Hub, Visitor
from qemu import Vm
from web import Web

# A patience, not a measurement: emulated, on a busy machine.
WITHIN_S = 400


def wait(what, until, within=WITHIN_S, vm=None):
    """Until `until()` is true. Whoever does not answer yet may do so the next time."""
    began, error = time.monotonic(), None
    while True:
        try:
            if until():
                return
            error = None
        except (OSError, RuntimeError, subprocess.SubprocessError) as refusal:
            error = refusal
        if vm and not vm.is_running():
            raise AssertionError(f"QEMU has ended; waited for: {what}")
        if time.monotonic() - began > within:
            raise AssertionError(f"not within {within} s: {what}" + (f"; at last {error!r}" if error else ""))
        # Each look may be a process, beside an emulated machine that needs all processors.
        time.sleep(1)


class Story:
    """A hub, a machine, and what is looked at."""

    def __init__(self, options, box, name, form, **machine):
        self.options, self.box, self.name = options, box, name
        self.folder = options.work / name
        shutil.rmtree(self.folder, ignore_errors=True)
        self.hub = Hub(options.programs, options.work / f"{name}-hub")
        self.image = options.images / f"loop-peer-{options.variant}.{form}"
        self.machine, self.vm, self.web, self.seen = machine, None, None, {}

    def power_on(self, **seeds):
        if self.vm is None:
            self.vm = Vm(self.box, self.folder, self.image, **self.machine)
        self.vm.start(self.hub.grpc, web_port=self.web and self.web.port, **seeds)

    def begin_anew(self, name, image, **machine):
        """The next one that is powered on is another machine."""
        self.folder = self.options.work / f"{self.name}-{name}"
        self.image, self.machine, self.vm = image, machine, None

    def serve_web(self):
        self.web = Web(self.options.work / f"{self.name}-web")
        return self.web

    def wait(self, what, until, **limits):
        wait(what, until, vm=self.vm, **limits)

    def peers(self):
        return self.hub.ctl("peers")["peers"]

    def is_connected(self):
        return any(peer["connected_to_hub"] is not None for peer in self.peers())

    def wait_for_peer(self, what="power on to listed by hubctl peers"):
        self.wait("hubctl peers lists a connected peer", self.is_connected)
        self.seen[what] = time.monotonic() - self.vm.started

    def wait_for_screen(self, text, what=None):
        self.wait(f"the screen says {text!r}", lambda: text in self.vm.heard())
        if what:
            self.seen[what] = time.monotonic() - self.vm.started

    def enter(self, text):
        self.vm.forget()
        self.vm.type("\x15" + text + "\r")

    def picture(self, name):
        """What the serial line says stands on the screen too: some lines of text light more of it than an empty one."""
        path, lit = self.options.out / f"{self.name}-{name}.png", []

        def is_written():
            lit.append(self.vm.screenshot(path))
            return lit[-1] > 0.01

        self.wait(f"there is text on the screen ({path})", is_written)

    def serves_a_forum(self):
        """A message is stored on the one peer there is, and shown."""
        visitor = Visitor(self.hub, "vm-test")
        visitor.post("kept in a virtual machine")
        assert "kept in a virtual machine" in "".join(visitor.texts()), "the message is not shown"
        forums = self.hub.ctl("forums")["forums"]
        assert len(forums) == 1, forums
        return visitor

    def takes(self, visitor, text):
        """Waits until a message is taken."""
        def is_taken():
            visitor.post(text)
            return True

        self.wait(f"{text!r} is taken", is_taken)

    def texts_on_the_peer(self, visitor):
        """The forum as the peer has it: a new process of the hub has no messages in memory."""
        self.hub.stop()
        self.hub.start()
        self.wait("the peer is connected to the new process", self.is_connected)
        shown = []

        def can_be_read():
            shown[:] = visitor.texts()
            return len(shown) > 0

        self.wait("the forum can be read", can_be_read)
        return shown

    def end(self):
        if self.vm and self.vm.is_running():
            self.vm.cut_power()
        if self.web:
            self.web.stop()
        self.hub.end()
