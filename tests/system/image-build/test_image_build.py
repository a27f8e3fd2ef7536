"""`image build`: accounts make images on the cluster."""
import hashlib
import json
import os
import shlex
import struct
import subprocess
import zlib

import pytest
from access_clients import Visitor, ok, run, shell
from apt_mirror import image_with_apt, make_mirror
from clusters import booted
from images import add_image
from limits import HANG_S
from shoalimages import imagefile

RANDOM = hashlib.shake_128(b"").digest(300_001)
PASSWD = "root:x:0:0::/root:/bin/sh\ndaemon:x:7:8::/:/bin/sh\n"


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    """An image without programs: builds use Shoal's own commands."""
    root = tmp_path_factory.mktemp("base") / "root"
    for name, text in {"etc/passwd": PASSWD, "etc/resolv.conf": "original\n", "etc/profile.d/own.sh": "", "root/.profile": "",
                       "old/inner/file": "old\n", "data/seed": "seed\n", "mnt/hidden": "hidden\n", "first": "linked\n"}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "random").write_bytes(RANDOM)
    (root / "second").hardlink_to(root / "first")
    for name in "random", "etc":
        os.setxattr(root / name, "user.note", b"noted")
    config = imagefile.Config(environment=["COLOUR=red", "COLOURS=2"], command=["echo", "default"], directory="/etc",
                              user="daemon")
    imagefile.write(root, config, root.with_name("image"), keep_owners=False)
    return root.with_name("image")


@pytest.fixture(scope="module")
def cluster(base):
    with booted("test_image_build", 3, mem=256, disk_size=1 << 30) as running:
        add_image(running, "base", base)
        yield running


def invite(cluster, folders, name):
    visitor = Visitor(cluster, folders.mktemp(name))
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "alice")


@pytest.fixture(scope="module")
def bob(cluster, alice, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "bob")


def build(who, name, script, options="--from base"):
    return who(f"image build {name} {options} {shlex.quote(script)}")


def inside(who, name, script):
    return ok(who(f"on 2 --image {name} sh -ec {shlex.quote(script)}")).splitlines()


def refusal(done):
    assert done.returncode, done.stdout
    return done.stderr.decode()


def start(who, command):
    return subprocess.Popen([*map(str, who.ssh), command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


def used(cluster, account):
    """Its bytes and files, or None while they are being counted."""
    done = cluster.exec(1, "fs usage --json", HANG_S)
    rows = [] if done.status else json.loads(done.text)
    return next(((row["bytes"], row["files"]) for row in rows if row["account"] == account), None)


def extract(data, folder):
    """Checks an image file with the host's tools, and returns its root as it is stored."""
    _, root_bytes, config_bytes, _ = imagefile.SIZES.unpack_from(data, imagefile.IDENTITY.size)
    assert imagefile.IDENTITY.unpack_from(data)[3] == hashlib.sha256(data[imagefile.IDENTITY.size:]).digest()
    count, table = -(-root_bytes // imagefile.BLOCK_BYTES), imagefile.IDENTITY.size + imagefile.SIZES.size + config_bytes
    ends = struct.unpack_from(f"<{count}Q", data, table)
    (folder / "erofs").write_bytes(b"".join(zlib.decompress(data[at:end]) for at, end in zip((table + 8 * count, *ends), ends)))
    ok(run("fsck.erofs", f"--extract={folder}/root", folder / "erofs"))
    return folder / "root"


def test_files_keep_their_attributes(alice):
    ok(build(alice, "files", f"""
        cd /; test "$(id -u) $HOME" = "0 /root"
        echo a >given; chown 7:8 given; chmod 6750 given; echo b >>given; ln given twin; touch -d @1000000000 given
        echo a >closed; chmod 0 closed; echo b >>closed
        mkdir -m 2775 folder; chown 70000:9 folder; : >folder/empty; mkfifo pipe; ln -s given link; chown -h 5:6 link
        rm -r old/inner; mv old renamed; cp -p random copy; echo long >{"x" * 255}"""))
    ok(build(alice, "files", "echo c >>/folder/empty", "--from files"))
    assert inside(alice, "files", "cd /; stat -c '%n %A %u:%g %h' twin closed folder folder/empty pipe link second renamed") == [
        "twin -rwsr-s--- 7:8 2", "closed ---------- 0:0 1", "folder drwxrwsr-x 70000:9 2", "folder/empty -rw-r--r-- 0:9 1",
        "pipe prw-r--r-- 0:0 1", "link lrwxrwxrwx 5:6 1", "second -rw-r--r-- 0:0 2", "renamed drwxr-xr-x 0:0 2"]
    assert inside(alice, "files", """
        cd /; test given -ef twin; test first -ef second; test ! -e old; ls renamed; cat link closed xxx*; stat -c %Y given
        cmp random copy; sha256sum <copy; tar -c random copy etc | grep -a -c user.note=noted""") == [
        *"abab", "long", "1000000000", f"{hashlib.sha256(RANDOM).hexdigest()}  -", "3"]


def test_settings_are_kept_or_replaced(alice):
    ok(build(alice, "settings", "test $COLOUR = blue", "--from base --env COLOUR=blue"))
    assert inside(alice, "settings", "echo $COLOUR $COLOURS $PWD $(id -u)") == ["blue 2 /etc 7"]
    assert ok(alice("image run settings")) == "default\n"
    ok(run(*alice.ssh, "image build --from settings --entrypoint ls --directory /new settings", stdin=b"touch here\n"))
    assert ok(alice("image run settings")) == "here\n"


def test_furnished_files_volumes_and_secrets_are_not_saved(alice, tmp_path):
    ok(alice("mkdir private; echo hunter2 >private/token; TOKEN=hunter2 image build clean --from base --volume ~/private:/mnt "
             "--volume ~/private/token:/root/.netrc:ro 'grep $TOKEN /mnt/token /root/.netrc >/tmp/copy; "
             "echo $TOKEN >>/etc/hosts; rm /etc/resolv.conf; echo new:x:9:9::/: >>/etc/passwd'"))
    data = alice("cat /data/.images/.accounts/40000/clean").stdout
    root = extract(data, tmp_path)
    assert sorted(str(path.relative_to(root)) for path in root.rglob("*")) == """data data/seed etc etc/passwd etc/profile.d
        etc/profile.d/own.sh etc/resolv.conf first mnt mnt/hidden old old/inner old/inner/file random root root/.profile
        second""".split()
    assert (root / "etc/passwd").read_text() == PASSWD + "new:x:9:9::/:\n"
    assert (root / "etc/resolv.conf").read_text() == "original\n"
    assert b"hunter2" not in data + (tmp_path / "erofs").read_bytes()


def test_the_images_root_has_only_the_accounts_rights(cluster, alice, bob):
    shell(cluster, "echo secret | tee /data/admins >/tmp/admins; chmod 600 /data/admins /tmp/admins")
    with start(alice, "image build rights --from base 'echo mark >/given; chown 40001 /given; echo ready; cat'") as building:
        assert building.stdout.readline() == "ready\n"
        assert shell(cluster, "stat -c %u $(grep -lx mark /tmp/.layers/*/*)") == "40000\n"
        building.communicate(timeout=HANG_S)
    assert "no such image" in refusal(bob("image run rights true"))
    for folder in "/data", "/shoal/tmp":
        assert "ermission denied" in refusal(build(alice, "rights", f"cat {folder}/admins"))
        assert "not permitted" in refusal(build(alice, "rights", f"cd {folder}; touch hers; chown 0 hers; chown 7 hers"))
    assert shell(cluster, "stat -c %u /data/hers /tmp/hers").split() == ["40000", "40000"]
    assert b"admin role" in cluster.ssh(1, "allow status read nodes -- image build rights --from base true").stderr


def test_an_admin_builds_for_everybody_in_a_job(cluster, alice):
    shell(cluster, "run --job --wait image build common --from base sh -c 'touch /new; chown 3:4 /new'")
    assert inside(alice, "common", "stat -c %u:%g /new") == ["3:4"]


def test_a_groups_image_is_for_its_members(cluster, alice, bob, tmp_path_factory):
    carol = invite(cluster, tmp_path_factory, "carol")
    shell(cluster, "access group create lab alice bob")
    ok(build(alice, "base@lab", "echo alice >/authors"))
    ok(bob("run --job --name gate 'until [ -e ~/open ]; do sleep 0.2; done'; "
           "run --job --name kept --after gate --image base@lab cat /authors"))
    ok(build(bob, "base@lab", "echo bob >>/authors", "--from base@lab"))
    ok(alice("image prune; image run base test ! -e /authors"))
    assert ok(bob("touch open; job wait kept >/dev/null; job logs kept")) == "alice\n"
    digest = next(image["hash"] for image in json.loads(ok(alice("image list --json"))) if image["name"] == "base@lab")
    assert inside(alice, "base@lab", "cat /authors") == inside(alice, digest[:12], "cat /authors") == ["alice", "bob"]
    path = shell(cluster, f"ls /data/.images/.accounts/*/{digest}").strip()
    ok(bob(f"ln {path} link && chmod 640 link && true >>link"))
    assert shell(cluster, "access group remove lab bob 2>&1", 3) == ""
    assert "not permitted" in refusal(bob("chmod 640 link"))
    assert "ermission denied" in refusal(bob("true >>link"))
    assert inside(alice, "base@lab", "cat /authors") == ["alice", "bob"]
    for other in bob, carol:
        assert "@lab" not in ok(other("image list"))
        assert "not in a group named lab" in refusal(build(other, "base@lab", "true"))
        for command in "image run base@lab", f"image run {digest}", "image remove base@lab":
            assert "no such image" in refusal(other(command))
        assert "ermission denied" in refusal(other(f"cat {path}"))
    ok(alice("image remove base@lab"))
    cluster.wait_until(lambda: digest[:12] not in ok(alice("image prune; image list")), "the content to go", HANG_S)


def test_a_members_lock_is_named_and_stalls_only_the_group(cluster, alice, bob):
    shell(cluster, "access group create team alice bob")
    ok(build(alice, "tools@team", "true"))
    lock = shell(cluster, "dirname /data/.images/.accounts/*/tools@team").strip() + "/.lock"
    with start(bob, f"flock {lock} sh -c 'echo held; cat'") as holder:
        assert holder.stdout.readline() == "held\n"
        ok(build(alice, "private", "true"))
        with start(alice, "image build tools@team --from tools@team touch /new") as building:
            waiting = building.stdout.readline()
            holder.communicate(timeout=HANG_S)
            assert "added tools@team" in building.communicate(timeout=HANG_S)[0]
    assert f"to unlock {lock}" in waiting


def test_a_login_rebuilds_its_default_image(cluster, tmp_path_factory):
    dave = invite(cluster, tmp_path_factory, "dave")
    ok(dave("image build login --from base true && image default login"))
    assert "added login" in ok(dave("touch /unsaved; image build login --from login 'echo built >/version'"))
    assert ok(dave("cat /version; image run login test ! -e /unsaved")) == "built\n"


def test_bad_arguments_are_named(alice):
    for words, cause in {"new true": "--from", "a/b --from base true": "not a valid name", "new --from lost": "no such image",
                         "new --from base --env A true": "NAME=VALUE", "new --from base --directory a true": "absolute",
                         "new --from base missing": "no such program"}.items():
        assert cause in refusal(alice(f"image build {words}"))


def test_builds_of_one_name_run_in_turn(alice):
    with start(alice, "image build turn --from base 'echo ready; cat >/log'") as first:
        assert first.stdout.readline() == "ready\n"
        with start(alice, "on 2 image build turn --from turn 'echo second >>/log'") as second:
            waiting = second.stdout.readline()
            other = build(alice, "other", "true")
            first.communicate("first\n", HANG_S)
            second.communicate(timeout=HANG_S)
    assert "waiting for another build" in waiting and ok(other)
    assert inside(alice, "turn", "cat /log") == ["first", "second"]


def test_many_files_and_more_bytes_than_memory(alice):
    ok(build(alice, "large", "mkdir /many; for n in $(seq 9000); do echo $n >/many/$n; done; "
                             "truncate -s 300M /large; echo end >>/large"))
    assert inside(alice, "large", "ls /many | wc -l; cat /many/1 /many/9000; stat -c %s /large; tail -c 4 /large") == [
        "9000", "1", "9000", str((300 << 20) + 4), "end"]


def test_an_account_installs_a_package_and_runs_an_array(cluster, alice, tmp_path):
    add_image(cluster, "debian", image_with_apt())
    for name, data in make_mirror(tmp_path).items():
        ok(run(*alice.ssh, f"mkdir -p mirror; cat >mirror/{name}", stdin=data))
    with start(alice, "image run debian sh -c 'busybox httpd -f -p 127.0.0.1:8080 -h mirror & cat; kill $!'"):
        cluster.wait_until(lambda: not alice("image run debian busybox wget -O- http://127.0.0.1:8080/Packages").returncode,
                           "the mirror", HANG_S)
        ok(build(alice, "greeting", "apt-get update && apt-get install -y greet", "--from debian"))
    ok(alice("image run greeting sbatch --wait --array 1-3 --output 'greeting-%a' --wrap greet"))
    assert ok(alice("cat greeting-?")) == "hello 1\nhello 2\nhello 3\n"
    assert inside(alice, "greeting", "dpkg-query -W greet; stat -c %U:%G /usr/bin/greet /var/lib/greet /var/lib/greet/word") == [
        "greet\t1", "root:root", "greeter:greeter", "greeter:greeter"]


@pytest.mark.parametrize("fault", ["command", "bytes", "files", "kill", "node"])
def test_a_failed_build_leaves_the_old_image_and_uses_no_quota(cluster, tmp_path_factory, fault):
    account = f"after-{fault}"
    who = invite(cluster, tmp_path_factory, account)
    ok(build(who, "kept", "echo old >/version"))
    before = used(cluster, account)
    script = "echo new >/version; head -c 12000000 /dev/urandom >/big"
    if fault == "command":
        assert build(who, "kept", f"{script}; exit 3").returncode == 3
    elif fault in ("bytes", "files"):
        shell(cluster, f"fs quota {account} --{fault} {'1M' if fault == 'bytes' else before[1] + 2}")
        assert "quota" in refusal(build(who, "kept", script))
    else:
        with start(who, f"on 3 image build kept --from base 'echo $PPID; {script}; truncate -s 20G /endless'") as building:
            builder = int(building.stdout.readline())
            cluster.wait_until(lambda: (used(cluster, account) or before)[0] > before[0], "a part to be written", HANG_S)
            if fault == "kill":
                shell(cluster, f"kill -9 {builder}", 3)
            else:
                cluster.kill(3)
            assert building.wait(HANG_S)
    cluster.wait_until(lambda: used(cluster, account) == before, "the space to be freed", HANG_S)
    assert inside(who, "kept", "cat /version") == ["old"]
