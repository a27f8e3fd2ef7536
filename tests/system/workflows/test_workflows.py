"""An account logs in to the image of `image setup`, and runs Debian's Snakemake and batchtools as it would under Slurm."""
import contextlib
import os
import pathlib
import re
import shlex
import subprocess

import downloads
import pytest
from access_clients import Visitor, ok, run
from images import add_image
from job_cluster import booted
from limits import HANG_S
from movable import stop_all, without
from shoalimages import cli, imagefile, sources

HERE = pathlib.Path(__file__).parent
PACKAGES = f"{cli.LOGIN_PACKAGES},snakemake,r-cran-batchtools"
# Snakemake's package depends on 1.3 GiB of cloud libraries. Sending them to emulated nodes would take minutes.
UNUSED = ["usr/lib/python3/dist-packages/azure*", "usr/lib/python3/dist-packages/boto*", "usr/lib/python3/dist-packages/uamqp*",
          "usr/share/perl", "usr/lib/*/perl", "usr/lib/*/gconv", "usr/lib/R/library/translations", "usr/lib/R/*library/*/help",
          "usr/share/R/doc", "usr/share/doc", "usr/share/fonts", "var/lib/dpkg"]
POLL_S = 2
STATUS_RATE = "--max-status-checks-per-second 0.5"  # by default, Snakemake asks for three states in 100 s


def write_image(root, config, path):
    subprocess.run(["rm", "-rf", *(found for pattern in UNUSED for found in root.glob(pattern))], check=True)
    imagefile.write(root, config, path, keep_owners=False)


def image():
    def build(path):
        with cli.work_folder() as work:
            sources.bootstrap_debian(PACKAGES.split(","), pathlib.Path(work, "root.tar"))
            write_image(*sources.unpack(f"{work}/root.tar", pathlib.Path(work), insecure=False), path)
    return downloads.cached("workflows.img", repr((imagefile.VERSION, sources.debian_mirrors()[0], PACKAGES, UNUSED)), build)


@pytest.fixture(scope="module")
def sh():
    file = image()
    with booted("test_workflows", mem=1024, direct=True, disk_size=2 << 30) as shell:
        add_image(shell.cluster, cli.LOGIN_IMAGE, file)
        shell(f"image default --all {cli.LOGIN_IMAGE}")
        yield shell


@pytest.fixture(scope="module")
def ann(sh, tmp_path_factory):
    visitor = Visitor(sh.cluster, tmp_path_factory.mktemp("ann"))
    ok(sh.cluster.ssh(1, "access add-key ann --role account", visitor.public))
    for name in ("Snakefile", "array.sh", "batch.R"):
        ok(visitor.copy(HERE / name, name))
    return visitor


@pytest.fixture(autouse=True)
def without_jobs(sh):
    yield
    stop_all(sh)


def at_home(sh, command):
    return sh(f"cd /data/home/ann; {command}")


@contextlib.contextmanager
def snakemake(sh, ann, arguments):
    """Runs it on a terminal. Yields ssh's process, and a function that waits until a command succeeds."""
    def until(command):
        def holds():
            assert ssh.poll() is None
            return at_home(sh, f"({command}) >/dev/null 2>&1; echo $?") == "0\n"
        sh.cluster.wait_until(holds, command, HANG_S, POLL_S)

    words = [*map(str, ann.ssh[:-1]), "-tt", ann.ssh[-1], f"snakemake --slurm --jobs 3 {STATUS_RATE} {arguments}"]
    with subprocess.Popen(words, stdin=subprocess.PIPE) as ssh:
        try:
            yield ssh, until
        finally:
            ssh.kill()


def states(ann, rule):
    return re.findall(rf"^snakejob.{rule}.*\|(.*)", ok(ann("sacct -nXP -S now-1days -o JobName,State")), re.M)


def test_a_login_has_a_profile_modules_and_a_virtual_environment(ann):
    """Compiling pip would take an emulated node over five minutes."""
    ok(ann(r"mkdir modules && printf '#%%Module\nsetenv TOOL 1.2\n' > modules/tool && python3 -m venv --without-pip env && "
           "(cd env/lib/*/site-packages && touch own.py) && "
           "echo 'module use ~/modules; export COLOR=red' > .profile"))
    session = """module load tool
source env/bin/activate
sbatch -QW -w node2 -o login.out <<'END'
#!/bin/bash
echo $COLOR $TOOL
module unload tool
echo ${TOOL-unloaded}
python -c 'import own, sys; print(sys.prefix)'
END
"""
    ok(run(*ann.ssh, stdin=session.encode()))
    assert ok(ann("rm .profile; cat login.out")) == "red 1.2\nunloaded\n/data/home/ann/env\n"


def test_rsync_and_git_push(ann, tmp_path):
    ssh, host, project = shlex.join(map(str, ann.ssh[:-1])), ann.ssh[-1], tmp_path / "project"
    project.mkdir()
    (project / "my notes").write_text("first\n")
    (project / "link").symlink_to("my notes")
    rsync = ["rsync", "-a", "--no-group", "--itemize-changes", "-e", ssh, project, f"{host}:"]
    assert "my notes" in ok(run(*rsync)) and ok(run(*rsync)) == ""
    ok(ann("git init --bare -b main project.git"))
    for command in ("init -b main", "add .", "commit -m first", f"push {host}:project.git main"):
        ok(run("git", "-c", "user.name=ann", "-c", "user.email=ann@example.org", *command.split(), cwd=project,
               env={"PATH": os.environ["PATH"], "GIT_SSH_COMMAND": ssh}))
    assert ok(ann("srun -w node3 git clone -q project.git clone && cat project/link clone/link")) == "first\nfirst\n"


def test_psutil_finds_all_memory_fields(ann):
    """Otherwise Dask warns at each start."""
    ok(ann("python3 -W error -c 'import psutil; psutil.virtual_memory()'"))


def test_batchtools(ann):
    *_, user, error, element = ok(ann("Rscript batch.R")).splitlines()
    assert (user, error) == ("ann", "bad input")
    assert ok(ann(f"sacct -nXP -j {element.removesuffix('_1')} -o State")) == "COMPLETED\nCOMPLETED\nCANCELLED by 40000\n"


def test_snakemake_reports_a_failure(sh, ann):
    with snakemake(sh, ann, "broken") as (ssh, _):
        assert ssh.wait(HANG_S) == 1
    ok(ann("grep 'status is: .FAILED' .snakemake/log/*"))
    assert states(ann, "broken") == ["FAILED"]
    assert "out of 42" in ok(ann("test ! -e broken.txt && cat .snakemake/slurm_logs/rule_broken/*"))


def test_an_interrupted_snakemake_cancels_its_jobs(sh, ann):
    """Snakemake 7.21 cancels nothing while it asks for the jobs' states, so this run does not get to ask."""
    with snakemake(sh, ann, "--max-status-checks-per-second 0.001 --nolock endless") as (ssh, until):
        until("test -e started.endless && grep 'has been submitted.*rule_endless' .snakemake/log/*")
        ssh.stdin.write(b"\x03")
        ssh.stdin.flush()
        sh.until(lambda: sh("squeue -h") == "", "no job is left")
    assert states(ann, "endless") == ["CANCELLED by 40000"]


def test_an_array(sh, ann):
    array = int(ok(ann("sbatch --parsable array.sh")))
    sh.until(lambda: at_home(sh, "cat element.? | sort") == "node1\nnode2\nnode3\n", "an element runs on each node")
    assert ok(ann(f"touch array.go; job wait {array} >/dev/null; sacct -nXP -j {array} -o State")) == "COMPLETED\n" * 6
    assert ok(ann("cat square-?.out")) == "".join(f"square of {n}\n{n * n}\n" for n in range(1, 7))


def test_a_workflow_survives_a_power_cut(sh, ann):
    with snakemake(sh, ann, "") as (ssh, until):
        until("[ $(cat started.? | wc -l) = 3 ]")
        assert at_home(sh, "sort started.?") == "node1\nnode2\nnode3\n"
        with without(sh, 3):
            until("touch go")
            assert ssh.wait(2 * HANG_S) == 0
    assert ok(ann("cat total.txt")) == "".join(f"begin {part}\nend {part}\n" for part in (1, 2, 3))
    assert "node3" not in ok(ann("cat started.?")) and states(ann, "part") == ["COMPLETED"] * 3
