"""Extended attributes, unnamed files, O_DIRECT, fallocate and set-id bits, for an account in an image."""
import json
import os
import shlex
import subprocess

import pytest

from access_clients import Visitor, ok, run, shell
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S
from sdk_build import TOP

HOME = "/data/home/ann"
PLACES = ["/shoal/tmp", HOME, "/var"]


@pytest.fixture(scope="module")
def cluster():
    with booted("test_file_features", 2, mem=256) as started:
        add_image(started, "box", debian_image((*SHELL, "inotify-tools", "lsof", "rsync")))
        yield started


@pytest.fixture(scope="module")
def ann(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("ann"))
    ok(cluster.ssh(1, "access add-key ann --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def oracle(ann, tmp_path_factory):
    program = tmp_path_factory.mktemp("oracle") / "linux_oracle"
    subprocess.run(["gcc", "-O", "-static", TOP / "tests/guest/file_oracle.c", "-o", program], check=True)
    ok(ann.copy(program, program.name))
    return program


def inside(ann, script):
    return ok(ann(f"image run box sh -ec {shlex.quote(script)}"))


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("number,program", list(enumerate(["file_oracle", f"{HOME}/linux_oracle"])))
def test_every_file_system_does_as_linux(ann, oracle, tmp_path, place, number, program):
    """ORACLE_SEED and ORACLE_CASES choose other and more calls."""
    calls = [str(int(os.environ.get("ORACLE_SEED", "1")) + number), os.environ.get("ORACLE_CASES", "600")]
    if run("fallocate", "--zero-range", "--length=1", "--offset=1G", "--keep-size", oracle).returncode:
        pytest.skip("the host's temporary files have no FALLOC_FL_ZERO_RANGE")
    expected = subprocess.check_output([oracle, tmp_path / "work", *calls], text=True, timeout=HANG_S)
    assert inside(ann, f"{program} {place}/oracle{number} {' '.join(calls)}").splitlines() == expected.splitlines()


@pytest.mark.parametrize("place", PLACES)
def test_fallocate_takes_and_frees_space(ann, place):
    assert inside(ann, f"file_features space {place}") == ""


def test_rsync_cp_and_tar_keep_attributes_and_so_does_a_snapshot(cluster, ann, tmp_path):
    source, back = tmp_path / "project", tmp_path / "back"
    source.mkdir()
    (source / "notes").write_text("text\n")
    (source / "link").symlink_to("notes")
    attributes = {".": {"user.empty": b""}, "notes": {"user.bytes": bytes(range(256)) * 8, "user.ä b": b"1"}}
    for name, values in attributes.items():
        for item in values.items():
            os.setxattr(source / name, *item)
    rsync = ["rsync", "-aXi", "--no-group", "--no-owner", "-e", shlex.join(map(str, ann.ssh[:-1])),
             "--rsync-path=image run box rsync"]
    there = f"{ann.ssh[-1]}:{HOME}"
    assert "notes" in ok(run(*rsync, source, there)) and ok(run(*rsync, source, there)) == ""
    inside(ann, f"cd {HOME}; rsync -aX project/ second; cp -a second /var/third; tar --xattrs -cC /var third | tar --xattrs -x")
    shell(cluster, "fs snapshot create kept")
    inside(ann, f"cd {HOME}; cp -r second bare; rsync -aX bare/ third; file_features mark later third third/notes")
    ok(run(*rsync, f"{ann.ssh[-1]}:/data/.snapshots/kept/home/ann/third/", back))
    assert {name: {key: os.getxattr(back / name, key) for key in os.listxattr(back / name) if key.startswith("user.")}
            for name in attributes} == attributes
    assert b"Read-only" in ann("file_features mark no /data/.snapshots/kept/home/ann/third").stderr


def test_an_image_keeps_the_attributes_of_its_source(cluster, ann, tmp_path):
    files = [tmp_path / "srv" / name for name in ("written", "changed", "replaced")]
    (tmp_path / "srv").mkdir()
    tmp_path.chmod(0o755)
    for path in files:
        path.write_text("text\n" * 100)
    for path in tmp_path, tmp_path / "srv", *files:
        os.setxattr(path, "user.empty", b"")
        os.setxattr(path, "user.bytes", bytes(range(256)) * 15)
    ok(run("gcc", "-static", "-s", TOP / "tests/system/storage/image_xattrs.c", "-o", tmp_path / "check"))
    add_image(cluster, "marked", tmp_path)
    shell(cluster, "image run marked /check")
    ok(ann("image run marked /check"))


def test_a_task_moves_with_attributes_and_unnamed_files(cluster, ann):
    folders = ["/shoal/tmp/moving", f"{HOME}/moving", "/var/moving"]
    marked, named = " ".join([*folders, "/ /etc /etc/debian_version"]), " ".join(f"{f}/named" for f in folders)
    script = (f"mkdir {' '.join(folders)}; file_features mark kept {marked}; "
              f"file_features wait {HOME}/gate {' '.join(folders)}; file_features show {marked} {named}; cat {named}")
    ok(ann(f"run --job --name mover --checkpoint 1h --image box sh -ec {shlex.quote(script)}"))
    cluster.wait_until(lambda: ok(ann("job logs mover")), "the task waits", HANG_S)
    node = json.loads(shell(cluster, "job show mover --json"))["tasks"][0]["node"]
    shell(cluster, f"job move mover {3 - node}")
    assert ann("touch gate; job wait mover; job logs --all --stdout mover").stdout.decode().split()[-13:] == [
        "waiting", *["kept"] * 6, *["unnamed"] * 3, *["text"] * 3]


def test_debians_tools_work_in_a_home_whose_folders_are_being_renamed(ann):
    ok(ann.copy(TOP / "tests/system/storage/renamed_home.sh", "renamed_home.sh"))
    assert inside(ann, f"bash {HOME}/renamed_home.sh {HOME} 20") == "all done\n"


def test_shoals_mv_and_cp_keep_attributes(ann):
    assert ok(ann("""set -e; mkdir /tmp/marked; cd /tmp/marked; touch file; mkfifo pipe; ln -s nowhere link
        file_features mark kept . file; chmod 444 file; cd; mv /tmp/marked .; cp -a marked /tmp; cp marked/file plain
        file_features show /tmp/marked /tmp/marked/file plain; stat -c %a /tmp/marked/file""")) == "kept\nkept\n-\n444\n"


def test_the_user_role_gets_no_descriptors_of_another_login(cluster):
    as_user = "allow status read nodes -- image run box sh -c"
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1", f"{as_user} 'echo $$; read line'"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as admin:
        pid = int(admin.stdout.readline())
        assert b"Permission denied" in cluster.ssh(1, f"{as_user} 'true < /proc/{pid}/fd/0'").stderr
    assert ok(cluster.ssh(1, f"echo own | {as_user} 'cat /proc/$$/fd/0; true'")) == "own\n"


@pytest.mark.parametrize("top", ["data", "var"])
def test_a_changed_root_outlasts_a_stored_checkpoint_and_a_rename(cluster, top):
    script = f"""cd /{top}; mkdir jail; mkfifo jail/gate
        ldd /bin/sh | grep -o '/[^ ]*' | xargs cp --parents -t jail /bin/sh
        chroot jail /bin/sh -c 'echo waiting; read line < /gate; cd ..; /bin/sh -c "echo /g*"' &
        until [ -e /data/{top}.resumed ]; do sleep 0.2; done; mv jail renamed; echo > renamed/gate; wait $!"""
    ok(cluster.ssh(1, f"run --job --name {top} --checkpoint 1h --image box sh -ec {shlex.quote(script)}"))
    cluster.wait_until(lambda: shell(cluster, f"job logs {top}"), "the task waits", HANG_S)
    shell(cluster, f"job suspend {top} && job resume {top} && touch /data/{top}.resumed")
    assert shell(cluster, f"job wait {top} > /dev/null; job logs {top}").split() == ["waiting", "/gate"]
