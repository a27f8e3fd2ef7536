"""Results that must be Linux's, in SDK programs and in Linux programs."""
import subprocess

import pytest

from access_clients import TOP, Visitor, ok, shell
from clusters import booted

PROGRAMS = ["wrong_values", "/data/linux_values"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    program = tmp_path_factory.mktemp("values") / "program"
    subprocess.run(["gcc", "-static", "-s", "-pthread", TOP / "tests/guest/wrong_values.c", "-o", program], check=True)
    with booted("test_right_values", 2) as started:
        started.copy_in(1, program, PROGRAMS[1])
        shell(started, f"chmod 755 {PROGRAMS[1]}")
        yield started


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-token bob --role account; access add-key alice --role account", visitor.public))
    return visitor


@pytest.mark.parametrize("program", PROGRAMS)
def test_sigqueue_carries_64_bits(cluster, program):
    assert shell(cluster, f"{program} queue").split() == [
        "fedcba9876543210", "0xfedcba9876543210", "fedcba987654", "fedcba98", "0x7f6e5d4c3b2a1908"]


@pytest.mark.parametrize("program", PROGRAMS)
def test_sched_setparam_refuses_another_users_process(cluster, alice, program):
    admins = ok(cluster.ssh(1, "sleep 999 >/dev/null 2>&1 & echo $!")).strip()
    said = ok(alice(f"{program} setparam $$; {program} setparam {admins}")).splitlines()
    shell(cluster, f"kill {admins}")
    assert said[0] == "done" and said[1] in ("Operation not permitted", "Not owner")


@pytest.mark.parametrize("path", ["/tmp/given", "given"])
def test_a_colleagues_private_group_is_closed(alice, path):
    assert alice(f"touch {path} && chgrp alice {path} && ! chgrp bob {path} && stat -c %G {path}").stdout == b"alice\n"


@pytest.mark.parametrize("start", ["srun -Q -w node2 sh -c", "sbatch --wait -w node2 --wrap"])
def test_a_job_can_use_its_runtime_directory(alice, start):
    use = "touch $XDG_RUNTIME_DIR/socket && stat -c %a:%U $XDG_RUNTIME_DIR >$HOME/mode"
    assert ok(alice(f"XDG_RUNTIME_DIR=/run/user/7 {start} '{use}' >/dev/null; cat mode; rm mode")) == "700:alice\n"


def test_srun_refuses_a_node_that_it_excludes(alice):
    done = alice("salloc -Q -N2 srun -w node2 -x node2 hostname")
    assert (done.returncode, done.stdout) == (1, b"") and b"not available" in done.stderr


def test_partitions_and_windows_take_ranges(cluster):
    assert "node1,node2" in shell(cluster, "job window later nodes=1-2,node1 start=+9h duration=1h; job window --remove later")
    assert "both no 2" in " ".join(shell(cluster, "job partition both nodes=1-9; job partition --remove both").split())
    assert "no member is in this range" in shell(cluster, "! job partition none nodes=7-9")


@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.parametrize("ahead_s, step_s", [(3000, 3600), (3, -3)])
def test_waits_for_a_date_follow_the_clock(cluster, program, ahead_s, step_s):
    assert shell(cluster, f"{program} date {ahead_s} {step_s}") == "sleep condition semaphore timer cancelled\n"
