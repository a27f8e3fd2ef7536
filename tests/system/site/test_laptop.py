"""The recipes of docs/guide/laptop.md print what the page says, with Debian's sshfs, rclone, Samba and smbclient."""
import contextlib
import os
import re
import socket
import subprocess

import pytest

import s3_store
from access_clients import TOP, Visitor, shell
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S

INTRODUCTION, *SECTIONS = (TOP / "docs/guide/laptop.md").read_text().split("\n## ")
SSHFS, RCLONE, SAMBA = (re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S) for section in SECTIONS)
CONTAINED = ["unshare", "--map-root-user", "--mount", "--pid", "--kill-child"]


@pytest.fixture(scope="module")
def cluster():
    with booted("test_laptop", 1, mem=768) as started:
        yield started


@pytest.fixture(scope="module")
def laptop(cluster, tmp_path_factory):
    """A folder whose bin/ssh knows the host node1."""
    folder = tmp_path_factory.mktemp("laptop")
    alice = Visitor(cluster, folder)
    shell(cluster, f"access add-key alice --role account '{alice.public.decode().strip()}'")
    (folder / "bin").mkdir()
    (folder / "bin/ssh").write_text(f'#!/bin/sh\nexec /usr/bin/{" ".join(map(str, alice.ssh[:-1]))} -oHostName=127.0.0.1 "$@"\n')
    (folder / "bin/ssh").chmod(0o755)
    return folder


def add_recipes_image(cluster, name):
    packages = re.search(rf"image add {name} --debian (\S+)", INTRODUCTION)[1].split(",")
    add_image(cluster, name, debian_image((*SHELL, *packages)))


def follow(laptop, commands, promised, **variables):
    """Its mounts and background programs end with it."""
    environment = os.environ | {"PATH": f"{laptop}/bin:{os.environ['PATH']}"} | variables
    with (laptop / "output").open("w") as output, (laptop / "trace").open("w") as trace:
        script = subprocess.Popen([*CONTAINED, "bash", "-exc", commands], cwd=laptop, env=environment,
                                  stdin=subprocess.DEVNULL, stdout=output, stderr=trace)
    with contextlib.suppress(subprocess.TimeoutExpired):
        script.wait(2 * HANG_S)
    status = script.returncode
    script.kill()
    script.wait()
    printed = (laptop / "output").read_text()
    assert status == 0 and printed.endswith(promised), printed[-500:] + (laptop / "trace").read_text()[-1500:]


def test_sshfs(laptop):
    commands, promised = SSHFS
    work = """
        head -c 3000000 /dev/urandom >big; mkdir -p tree/d; cp big 'tree/d/a b'; touch -d 2001-02-03 tree/d/*
        cp -a tree cluster/; diff -r tree cluster/tree
        ln -s 'd/a b' cluster/tree/link; test "$(date -r cluster/tree/link +%F)" = 2001-02-03
        (cd cluster; git init -q repo; cd repo; echo 1 >f; git add f
         git -c user.name=a -c user.email=a@b commit -qm one; git fsck)
        echo one >cluster/f; echo two >>cluster/f; sed -i s/two/three/ cluster/f; truncate -s 6 cluster/f; sync cluster/f
        test "$(ssh node1 cat f)" = "$(printf 'one\\nth')"
        exec 3<cluster/f; rm cluster/f; read line <&3; test $line = one; exec 3<&-
        if rmdir cluster/tree 2>error; then false; fi; grep -q 'not empty' error
        df cluster >/dev/null; rm -r cluster/tree cluster/repo
    """
    follow(laptop, commands.replace("fusermount3", f"{work}\nfusermount3"), promised)


def test_rclone(cluster, laptop):
    """The store is reached through a tunnel, so that the node needs no route to the host."""
    add_recipes_image(cluster, "rclone")
    commands, promised = RCLONE
    with s3_store.running() as store:
        tunnel = f"mkfifo up; ssh -R 9000:127.0.0.1:{store.server_port} node1 'echo; sleep 9999' >up & read <up\n"
        follow(laptop, tunnel + commands, promised, ENDPOINT="http://127.0.0.1:9000", KEY_ID="id", SECRET="secret")
    assert {path: body for path, (body, _) in store.objects.items()} == {"/lab/results/answer": b"42\n"}


def test_samba(cluster, laptop):
    add_recipes_image(cluster, "samba")
    commands, promised = SAMBA
    work = """
        head -c 3000000 /dev/urandom >big
        smb 'put big "post/a b"; rename "post/a b" post/c; get POST/C copy; du; allinfo post/c' >&2; cmp big copy
        test "$(ssh node1 stat -c %U:%s post/c)" = alice:3000000
        smb 'del post/c' >&2; ssh node1 test ! -e post/c
        if PASSWORD=wrong smb ls >error; then false; fi; grep -q LOGON_FAILURE error
    """
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    try:
        follow(laptop, commands + work, promised, PASSWORD="a secret", PORT=str(port))
    finally:
        print(cluster.exec(1, "job logs smb; job stop smb", limit=HANG_S).text[-4000:])
