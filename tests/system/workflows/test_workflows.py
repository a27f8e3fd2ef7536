"""An account logs in to the image of `image setup`, with Debian's workflow tools added, and works as under Slurm."""
import os
import pathlib
import shlex
import subprocess

import downloads
import pytest
from access_clients import Visitor, ok, run
from images import add_image
from job_cluster import booted
from movable import stop_all
from shoalimages import cli, imagefile, sources

HERE = pathlib.Path(__file__).parent
PACKAGES = f"{cli.LOGIN_PACKAGES},snakemake,r-cran-batchtools"
# Snakemake's package depends on 1.3 GiB of cloud libraries. Sending them to emulated nodes would take minutes.
UNUSED = ["usr/lib/python3/dist-packages/azure*", "usr/lib/python3/dist-packages/boto*", "usr/lib/python3/dist-packages/uamqp*",
          "usr/share/perl", "usr/lib/*/perl", "usr/lib/*/gconv", "usr/lib/R/library/translations", "usr/lib/R/*library/*/help",
          "usr/share/R/doc", "usr/share/doc", "usr/share/fonts", "var/lib/dpkg"]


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
    ok(visitor.copy(HERE / "array.sh", "array.sh"))
    return visitor


@pytest.fixture(autouse=True)
def without_jobs(sh):
    yield
    stop_all(sh)


def at_home(sh, command):
    return sh(f"cd /data/home/ann; {command}")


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


def test_an_array(sh, ann):
    array = int(ok(ann("sbatch --parsable array.sh")))
    sh.until(lambda: at_home(sh, "cat element.? | sort") == "node1\nnode2\nnode3\n", "an element runs on each node")
    assert ok(ann(f"touch array.go; job wait {array} >/dev/null; sacct -nXP -j {array} -o State")) == "COMPLETED\n" * 6
    assert ok(ann("cat square-?.out")) == "".join(f"square of {n}\n{n * n}\n" for n in range(1, 7))
