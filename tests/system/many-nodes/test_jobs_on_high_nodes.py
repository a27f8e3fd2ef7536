"""Jobs, Slurm's commands and MPI on nodes with numbers above 64."""
import shlex
import subprocess
from pathlib import Path

import pytest
from images import add_image
from job_cluster import Shell
from movable import stop_all
from mpi_images import image_of

NUMBERS = [1, 65, 256, 1000]
ALL = "node[1,65,256,1000]"


@pytest.fixture(scope="module")
def shell(numbered):
    sh = Shell(numbered)
    sh("run --job --wait true")
    sh.until(lambda: [node["state"] for node in sh.json("job nodes")] == ["ready"] * len(NUMBERS), "all nodes take tasks")
    return sh


@pytest.fixture
def sh(shell):
    shell("rm -rf /data/w; mkdir /data/w")
    yield shell
    stop_all(shell)


def submit(sh, options, *lines):
    sh.write("/tmp/job.sh", "\n".join(("#!/bin/sh", *lines)))
    return int(sh(f"cd /data/w; sbatch --parsable -o %j {options} /tmp/job.sh"))


def output(sh, job):
    return sh(f"job wait {job} >/dev/null; cat /data/w/{job}")


@pytest.mark.parametrize("machine", [1, 4])
def test_srun_uses_all_nodes(sh, machine):
    assert sorted(map(int, sh("srun -N 4 sh -c 'echo $SHOAL_NODE'", machine).split())) == NUMBERS
    assert sh("sinfo -h -o '%D %N'", machine) == f"4 {ALL}\n"
    assert sh("sinfo -h -o %n", machine).split() == [f"node{number}" for number in NUMBERS]


def test_steps_are_recorded_with_their_nodes(sh):
    job = submit(sh, "-N 4", "srun true", "srun -N 1 -w node1000 hostname",
                 "srun -N 2 -w node1,node65 true", "srun -N 1 -w node1 true")
    assert output(sh, job) == "node1000\n"
    expected = [f"{job}.0|true|{ALL}", f"{job}.1|hostname|node1000", f"{job}.2|true|node[1,65]", f"{job}.3|true|node1"]
    sh.until(lambda: sh(f"sacct -nP -j {job} -o JobID,JobName,NodeList").split()[2:] == expected, "the steps are stored")


def test_a_step_waits_for_the_cpu_of_a_high_node(sh):
    job = submit(sh, "-w node65,node1000", "srun --exact -N 1 -w node1000 sh -c 'touch held; sleep 999' &",
                 "until [ -e held ]; do sleep 0.2; done", "srun --exact -I -N 1 -w node1000 true 2>/dev/null || echo busy",
                 "srun --exact -N 1 hostname")
    assert [line for line in output(sh, job).splitlines() if "srun" not in line and "***" not in line] == ["busy", "node65"]


def test_lists_of_nodes_become_ranges(sh):
    job = submit(sh, "-w node65,node1000 -x node1,node256", "sleep 999")
    assert sh.running(job, 2) == [65, 1000]
    shown = sh.json(f"job show {job}")
    assert shown["require"] == ["node=@65,1000", "node!=@1,256"] and shown["nodes"] == [65, 1000]
    assert [row["nodes"] for row in sh.json("job list") if row["id"] == job] == [[65, 1000]]
    assert sh(f"squeue -h -j {job} -o '%n %x'") == "node[65,1000] node[1,256]\n"


def test_a_service_on_a_high_node_has_an_address(sh):
    sh("run --job --name far --restart always --node 1000 sleep 999")
    sh.running("far", 1)
    assert "1 of 1 answered" in sh("ping -c 1 far")


def test_pmi_tells_which_ranks_share_a_node(sh):
    script = """for request in 'init pmi_version=1' 'get key=PMI_process_mapping'
        do echo cmd=$request >&$PMI_FD; read -r answer <&$PMI_FD; done
        echo ${answer##*=}; echo cmd=finalize >&$PMI_FD; read -r answer <&$PMI_FD"""
    assert sh(f"srun -N 4 -n 8 -O sh -c {shlex.quote(script)}") == "(vector,(0,4,2))\n" * 8


def test_open_mpi_runs_on_all_nodes(sh, tmp_path):
    subprocess.run(["gcc", "-O2", Path(__file__).parents[1] / "mpi/mpi_world.c", "-o", tmp_path / "world"], check=True)
    sh.cluster.copy_in(1, tmp_path / "world", "/data/w/world")
    add_image(sh.cluster, "openmpi", image_of("openmpi"))
    assert sh("run --mpi -n 4 --per-node 1 --image openmpi /data/w/world") == "4 ranks, 1 here, sum 6\n"
