"""Page-table isolation, KASLR and the stack protector, as the emulator sees them from outside."""
import json
import os
import re
import subprocess

import pytest
from limits import HANG_S
from shoalcluster import paths
from shoalmachines.matrix import say

LINKED_TEXT = 0xffffffff80200000
SOME_MEMORY = 0xffff800001000000  # in the kernel's map of physical memory


def monitor(cluster, command):
    return cluster.qmp(1, "human-monitor-command", **{"command-line": command})


def register(cluster, name):
    return int(re.search(name + r"= *(\w+)", monitor(cluster, "info registers"))[1], 16)


def stop_in_user_mode(cluster):
    def stopped_there():
        cluster.qmp(1, "cont")
        cluster.qmp(1, "stop")
        return register(cluster, "CPL") == 3
    cluster.type(1, "while :; do :; done\n")
    cluster.wait_until(stopped_there, "the processor is in user mode", HANG_S, pause_s=0.01)


def is_mapped(cluster, address):
    return "gpa:" in monitor(cluster, f"gva2gpa {address:#x}")


@pytest.mark.parametrize("isolated", [False, True])
def test_what_user_mode_has_mapped(node, isolated):
    cluster = node(conf=[(0, "kaslr = off"), (0, "mitigations = " + ("all" if isolated else "off"))])
    cluster.wait_shell(1, HANG_S)
    measures = json.loads(say(cluster, 1, "status --json"))["protection"]["measures"]
    assert measures == ["stack-protector"] + ["isolation", "retpoline", "return-stack-refill", "buffer-clearing"] * isolated
    stop_in_user_mode(cluster)
    assert [is_mapped(cluster, address) for address in (LINKED_TEXT, SOME_MEMORY)] == [not isolated] * 2
    cluster.qmp(1, "inject-nmi")  # it arrives on user mode's tables
    cluster.qmp(1, "cont")
    assert say(cluster, 1, "echo alive") == "alive\n"


def test_status_names_what_stays_open(node):
    """The emulator hides that it is one, and offers no microcode's help."""
    cluster = node(node_settings={"1": {"extra": ["-cpu", "max,vendor=GenuineIntel,-hypervisor"]}})
    cluster.wait_shell(1, HANG_S)
    shown = say(cluster, 1, "status")
    assert "stack-protector, kaslr, isolation, retpoline" in shown
    assert "mitigated: meltdown, spectre-v1, spectre-v2, l1tf; not mitigated: mds, store-bypass, retbleed" in shown


def test_the_kernel_moves_at_each_boot(node):
    cluster = node()
    places = set()
    for _ in range(4):  # of about 500 places: four alike would be a fault
        cluster.wait_shell(1, HANG_S)
        assert not is_mapped(cluster, LINKED_TEXT)
        places.add(register(cluster, "IDT"))
        if len(places) > 1:
            return
        cluster.restart(1)
    pytest.fail(f"always at {places}")


def test_a_changed_canary_panics(node, tmp_path):
    socket = tmp_path / "gdb"
    cluster = node(conf=[(0, "kaslr = off"), (0, "panic = halt")],
                   node_settings={"1": {"extra": ["-gdb", f"unix:{socket},server=on,wait=off"]}})
    cluster.wait_shell(1, HANG_S)
    cluster.type(1, "while :; do status >/dev/null; done\n")
    steps = [f"target remote {socket}", "break arch_random", "continue", "delete", "set {long}&__stack_chk_guard = 1", "detach"]
    command = ["gdb", "-q", "-batch", "-nx", os.path.join(paths.build_folder(), "kernel.elf")]
    subprocess.run(command + [word for step in steps for word in ("-ex", step)], capture_output=True, timeout=HANG_S,
                   stdin=subprocess.DEVNULL, check=True)
    cluster.expect(1, "a kernel function overwrote its stack canary", limit=HANG_S)
