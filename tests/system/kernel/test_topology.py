"""CPUs, caches and NUMA nodes: what programs see, and where their threads and memory go."""
import contextlib
import re
import shutil
import statistics
import subprocess

import pytest

from access_clients import Visitor, ok
from clusters import booted
from images import add_image
from job_cluster import Shell
from limits import HANG_S
from movable import finish, start
from sdk_build import TOP
from shoalbench import linux_image
from shoalcluster.qemu import QEMU

SOURCES = TOP / "tests/system/kernel"
INTEL = "max,vendor=GenuineIntel"
RUN = "image run tools"
LINUX_START = """#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc; mount -t sysfs sys /sys
PATH=/bin topology.sh > /tmp/seen; echo @@; cat /tmp/seen; echo @@; poweroff -f
"""


def numa(*nodes):
    """Each node is its MiB and its CPUs."""
    words = []
    for n, (mib, cpus) in enumerate(nodes):
        words += ["-object", f"memory-backend-ram,id=m{n},size={mib}M", "-numa", f"node,memdev=m{n}{cpus and ',cpus='}{cpus}"]
    return words + [word for a in range(len(nodes)) for b in range(a)
                    for word in ("-numa", f"dist,src={a},dst={b},val={20 + a + b}")]


# On QEMU 7.2, Linux does not finish booting with three cores in a socket or die.
MACHINES = {"intel": (INTEL, "8,sockets=2,threads=2", numa((256, "0-3"), (256, "4-7"))),
            "dies": (INTEL, "4,sockets=1,dies=2,cores=2", numa((256, "0-1"), (128, "2-3"), (128, ""))),
            "amd": ("max", "4,sockets=2,cores=2", [])}


@pytest.fixture(scope="module")
def root():
    """Linux's root folder, and Shoal's image."""
    folder = linux_image.new_root("topology", LINUX_START, [])
    tools = linux_image.unpack("topology", ["util-linux", "libsmartcols1", "hwloc-nox", "libhwloc15", "numactl", "libnuma1"])
    linux_image.add_programs(tools, folder, ["lscpu", "lstopo-no-graphics", "numactl"])
    shutil.copy(SOURCES / "topology.sh", folder / "bin")
    subprocess.run(["gcc", "-static", "-O1", "-s", "-pthread", "-o", folder / "bin/placement", SOURCES / "placement.c"],
                   check=True)
    shutil.copy(linux_image.program(tools, "taskset"), folder / "bin/pin")  # BusyBox's shell would prefer its own taskset
    (folder / "bin/sh").symlink_to("busybox")
    return folder


@contextlib.contextmanager
def shell_on(root, name, nodes=1, **settings):
    with booted(f"test_topology/{name}", nodes, direct=True, **settings) as cluster:
        add_image(cluster, "tools", root)
        yield Shell(cluster)


def machine(root, name):
    cpu, smp, extra = MACHINES[name]
    return shell_on(root, name, mem=512, cpu=cpu, smp=smp, node_settings={"1": {"extra": extra}})


@pytest.mark.parametrize("name", MACHINES)
def test_lscpu_and_hwloc_agree_with_linux(root, name):
    cpu, smp, extra = MACHINES[name]
    linux = subprocess.run([QEMU, "-machine", "q35", "-cpu", cpu, "-smp", smp, "-m", "512", *extra, "-nodefaults",
                            "-display", "none", "-accel", "tcg,thread=single", "-serial", "stdio", "-no-reboot",
                            "-kernel", linux_image.kernel(), "-initrd", linux_image.pack(root),
                            "-append", "console=ttyS0 loglevel=0 panic=-1 mitigations=off tsc=reliable "
                            "no_timer_check cryptomgr.notests"],
                           stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=HANG_S,
                           check=True).stdout.split("@@\n")[1]
    assert "Socket(s):" in linux and "PU L#3" in linux
    with machine(root, name) as sh:
        seen = sh(f"{RUN} topology.sh")
    if name == "amd":  # Linux counts a socket's L3 cache once for each CPU of this model, and numbers dies across sockets
        seen, linux = (re.sub(r"(?m)^ *L3 +(cache|\d).*|(?<=,,\d,\d,\d),\d$|die_id:.*", "", text) for text in (seen, linux))
    assert [" ".join(line.split()) for line in seen.splitlines()] == [" ".join(line.split()) for line in linux.splitlines()]


def test_72_cpus(root):
    with shell_on(root, "many", smp="72", mem=512) as sh:
        sh(f"{RUN} placement all 72")
        assert sh(f"{RUN} pin -c 3,70-71 busybox grep Cpus_ /proc/self/status").split()[1::2] == [
            "c0,00000000,00000008", "3,70-71"]
        start(sh, "pinned", "placement watch 70", "--movable --image tools")
        sh("job suspend pinned; job resume pinned")
        assert finish(sh, "pinned") == "1\n1\n"


def test_moves_between_unlike_nodes(root):
    """Node 2 lacks the task's CPU, and features that programs cannot use. Node 3 lacks one that they can."""
    nodes = {"1": {"smp": "3"}, "2": {"smp": "2", "cpu": "max,-umip,-smap,-la57,-pku"}, "3": {"cpu": "max,-adx"}}
    with shell_on(root, "unlike", 3, node_settings=nodes) as sh:
        sh.all_ready()
        sh("nodes drain --keep-data 2; nodes drain --keep-data 3")
        start(sh, "pinned", "placement watch 2", "--movable --image tools")
        sh("nodes undrain 2; nodes undrain 3")
        assert "other CPU features" in sh("job move pinned 3", status=1)
        sh("job move pinned 2")
        assert finish(sh, "pinned") == "1\n2\n"


@pytest.fixture(scope="module")
def sh(root):
    with machine(root, "intel") as shell:
        yield shell


def taken(sh, cpu, kind, mib):
    return [int(word) for word in sh(f"{RUN} pin -c {cpu} placement {kind} {mib}").split()]


@pytest.mark.parametrize("kind", ["private", "shared"])
@pytest.mark.parametrize("node", [0, 1])
def test_memory_comes_from_the_own_numa_node(sh, node, kind):
    own, *mib = taken(sh, 4 * node + 1, kind, 96)
    assert own == node and mib[node] > 80 and mib[1 - node] < 16, mib


def check_borrowing(sh, placed):
    """What is free on NUMA node 1 depends on the CPUs that the servers ran on. Its last MiB go to the program's start."""
    free = int(sh(f"{RUN} busybox grep MemFree /sys/devices/system/node/node1/meminfo").split()[-2]) // 1024
    _, other, first = map(int, sh(f"{RUN} {placed} placement private 320").split())
    assert first > free - 8 > 128 and other > 48 and first + other >= 319


def test_a_full_numa_node_borrows_from_the_other(sh):
    check_borrowing(sh, "pin -c 5")


@pytest.mark.parametrize(("policy", "expected"), [("--membind=1", [0, 96]), ("--preferred=1", [0, 96]),
                                                  ("--interleave=all", [48, 48]), ("--localalloc", [96, 0])])
def test_numactl_places_memory(sh, policy, expected):
    _, *mib = map(int, sh(f"{RUN} numactl --cpunodebind=0 {policy} sh -c 'placement private 96; true'").split())
    assert mib == pytest.approx(expected, abs=8)


@pytest.mark.parametrize("kind", ["private", "shared"])
def test_mbind_places_a_range(sh, kind):
    assert taken(sh, 1, f"bind-{kind}", 64) == [48, 16]


def test_a_full_bound_node_borrows_from_the_other(sh):
    check_borrowing(sh, "numactl --cpunodebind=0 --membind=1")


def test_an_idle_core_goes_before_an_idle_sibling(sh):
    assert statistics.mode(sh(f"{RUN} placement beside 4").split()) == "6"


def test_a_thread_wakes_on_the_socket_of_its_memory(sh):
    assert statistics.mode(sh(f"{RUN} placement home 16").splitlines()[1:]) in ("5", "7")


def test_a_process_pins_others_of_its_owner(sh, tmp_path):
    assert sh(f"{RUN} sh -c 'pin -cp 2-3 $$ && pin -cp $$ && ! pin -cp 8 $$ && nproc'").splitlines()[-1] == "2"
    alice = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key alice --role account", alice.public))
    start(sh, "other", "'echo ready $$; sleep 999'", flags="")
    assert "not permitted" in ok(alice(f"! {RUN} pin -cp 2 {sh('job logs other').split()[1]} 2>&1"))


def test_sys_has_the_type_of_sysfs(sh):
    assert sh(f"{RUN} busybox stat -f -c %t /sys /sys/devices/system/cpu/online /proc/sys").split() == ["62656572"] * 2 + ["9fa0"]


def test_a_task_learns_its_cpus(sh):
    assert sh(f"{RUN} busybox cat /sys/fs/cgroup/cpu.max") == "max 100000\n"
    assert sh(f"{RUN} busybox stat -f -c %t /sys/fs/cgroup /sys/fs/cgroup/cpu.max /proc").split() == ["63677270"] * 2 + ["9fa0"]
    sh("run --job --wait --name four --cpu 4 --image tools sh -c 'cat /sys/fs/cgroup/cpu.max; echo $SHOAL_CPUS'")
    assert sh("job logs four") == "400000 100000\n4\n"
