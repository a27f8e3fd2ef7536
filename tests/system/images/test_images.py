"""Container images: adding them from each kind of source, and running SDK programs in them."""
import gzip
import hashlib
import json
import os
import shutil
import socket
import struct
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from access_clients import Api, Visitor, ok, run
from archives import Layout, tar_of
from images import add_image, debian_image, image_tool, registry_program
from clusters import booted
from limits import HANG_S
from sdk_build import TOP
from shoalcluster import paths
from shoalimages import imagefile

APPLETS = ["sh", "cat", "echo", "ls"]


@pytest.fixture(scope="module")
def work():
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        yield Path(folder)


@pytest.fixture(scope="module")
def root(work):
    """A small root with Shoal's own BusyBox, laid out as Debian's."""
    root = work / "root"
    for folder in ("usr/bin", "etc/conf.d", "app", "var/log", "many"):
        (root / folder).mkdir(parents=True)
    (root / "bin").symlink_to("usr/bin")
    shutil.copy(Path(paths.build_folder(), "root/bin/busybox"), root / "usr/bin")
    for name in APPLETS:
        (root / "usr/bin" / name).symlink_to("busybox")
    (root / "etc/version").write_text("one\n")
    (root / "etc/conf.d/a").write_text("a\n")
    (root / "etc/shared").symlink_to("/data")
    (root / "var/log/access.log").symlink_to("/dev/stdout")
    (root / "app/random").write_bytes(hashlib.shake_128(b"").digest(300_001))
    for number in range(600):
        (root / "many" / f"file-number-{number}").write_text(str(number))
    return root


@pytest.fixture(scope="module")
def cluster(root):
    with booted("test_images", 2, conf=[(0, "dns = 10.0.0.1"), (0, "dns_search = test")]) as running:
        add_image(running, "box", root, "--env", "COLOUR=red")
        yield running


def sh(cluster, command, status=0):
    done = cluster.exec(1, command, HANG_S)
    assert done.status == status, done.text
    return done.text.strip()


def inside(cluster, script, where="on 2", status=0):
    return sh(cluster, f"{where} --image box sh -ec \"$(cat <<'END'\n{script}\nEND\n)\"", status)


def listed(cluster):
    return {image["name"]: image for image in json.loads(sh(cluster, "image list --json"))}


def await_images(cluster, *names):
    """A node releases an image shortly after its last program has ended."""
    cluster.wait_until(lambda: sh(cluster, "image prune") == "" and list(listed(cluster)) == list(names), "unused content to go",
                       HANG_S)


# ---- running ----

@pytest.mark.gate
def test_a_program_sees_the_images_files(cluster, root):
    digest = hashlib.sha256((root / "app/random").read_bytes()).hexdigest()
    assert inside(cluster, "cat /etc/version /many/file-number-599; echo; ls /many | wc -l; sha256sum </app/random").split() == [
        "one", "599", "600", digest, "-"]
    assert inside(cluster, "ls /").split() == "app bin data dev etc many proc shoal svc sys tmp usr var".split()


@pytest.mark.gate
def test_a_layer_takes_every_change_and_is_private(cluster):
    assert inside(cluster, """
        echo two >>/etc/version; cat /etc/version
        mv /etc/conf.d /etc/moved; cat /etc/moved/a; ls /etc/conf.d 2>/dev/null || echo gone
        mkdir /etc/conf.d; ls /etc/conf.d | wc -l
        rm -r /many; mkdir /many; ls /many | wc -l
        ln /app/random /app/twin; chmod 600 /app/twin; stat -c '%a %h %s' /app/random
        mkfifo /tmp/fifo; echo through >/tmp/fifo & cat /tmp/fifo
        echo mine >/tmp/private""").split() == "one two a gone 0 0 600 2 300001 through".split()
    assert inside(cluster, "cat /etc/version; ls /tmp /etc/conf.d").split() == ["one", "/etc/conf.d:", "a", "/tmp:"]
    cluster.wait_until(lambda: cluster.exec(2, "ls /tmp/.layers /tmp/private | grep -c '^[0-9]'").text.endswith("0\n"),
                       "the layers to go", HANG_S)


def test_an_open_file_shows_later_writes_and_locks(cluster, root):
    digest = hashlib.sha256((root / "app/random").read_bytes() + b"more\n").hexdigest()
    assert inside(cluster, """
        exec 3</etc/version 4</app/random 5</etc/conf.d/a
        cat <&3; echo two >>/etc/version; cat <&3; echo three >>/etc/version; rm /etc/version; cat <&3
        echo more >>/app/random; stat -c %s /dev/fd/4 -L; sha256sum <&4
        exec 6>/etc/conf.d/a; wc -c <&5; flock 6; flock -sn 5 || echo held; flock -u 6; flock -sn 5; flock -n 6 || echo shared
        """).split() == f"one two three 300006 {digest} - 0 held shared".split()


def test_what_a_program_knows_of_its_image_follows_each_change(cluster):
    """The second layer finds the first one's entries in the table, and none of its changes."""
    assert [inside(cluster, "known_paths").split() for _ in range(2)] == [["ready", "intact"]] * 2


def test_an_images_table_shows_no_other_users_lookups(cluster):
    keeper = "borrower warm /etc/conf.d/a; borrower has /etc/conf.d/a"
    assert inside(cluster, keeper, "on 1") == "yes"
    assert inside(cluster, "borrower has /etc/conf.d/a", "allow status read nodes -- on 1") == "no"


def test_fork_in_a_full_layer_shares_the_position_or_fails(cluster):
    assert inside(cluster, "known_paths --full").split() == ["shared"]


def test_a_program_that_reads_its_image_by_itself_moves(cluster):
    sh(cluster, "run --job --name knows --movable --image box known_paths /data/knows.stop")
    cluster.wait_until(lambda: sh(cluster, "job logs knows"), "the task to begin", HANG_S)
    for _ in range(3):
        other = 3 - json.loads(sh(cluster, "job show knows --json"))["tasks"][0]["node"]
        sh(cluster, f"job move knows {other}")
    log = sh(cluster, "touch /data/knows.stop; job wait knows >/dev/null; job logs knows")
    assert log.split() == ["ready", "intact"], log


def test_a_layer_is_a_posix_file_system(cluster):
    assert "0 failed" in inside(cluster, "test_posix /app", "on 1")
    assert inside(cluster, """
        stat -c %h /etc /many; mkdir /many/new; mv /etc/conf.d /many/new; stat -c %h /etc /many /many/new
        rm -r /many/new; stat -c %h /many""").split() == ["3", "2", "2", "3", "3", "2"]


@pytest.mark.parametrize("top", ["/shoal/tmp", "/data", "/app", "volume"])
def test_every_file_system_treats_paths_as_linux_does(cluster, tmp_path, top):
    """ORACLE_SEED and ORACLE_CASES choose other and more calls."""
    top, enter = ("/data", "mkdir -p /data/volume; SHOAL_VOLUME=/data/volume on 2 ") if top == "volume" else (top, "")
    calls = [os.environ.get("ORACLE_SEED", "1"), os.environ.get("ORACLE_CASES", "600")]
    subprocess.run(["gcc", TOP / "tests/guest/path_oracle.c", "-o", tmp_path / "oracle"], check=True)
    expected = subprocess.check_output([tmp_path / "oracle", tmp_path / "work", *calls], text=True, timeout=HANG_S)
    assert inside(cluster, f"{enter}path_oracle {top}/oracle {' '.join(calls)}", "on 1").splitlines() == expected.splitlines()
    checks = "renamed_directory long_paths rename_flags name_only set_id_bits open_file_locks lock_after_close"
    assert " 0 failed" in inside(cluster, f"{enter}test_posix {top} {checks} detours_beside_renames forty_links", "on 1")
    if enter:
        script = "ln -s ../../etc/version /data/oracle/up; cd /data/oracle; cat up ../../etc/version"
        renamed = "mv /shoal/data/volume /shoal/data/moved; echo /data/o*"
        assert inside(cluster, f"{enter}sh -c '{script}; {renamed}'", "on 1").split() == ["one", "one", "/data/oracle"]


def test_a_program_reads_shoals_libraries_from_its_own_node(cluster):
    """A lock on a file of the boot image binds only those who reach the file on the same node."""
    def meets_lock(path, node):
        command = f"flock {path} on {node} --image box sh -c 'flock -n /shoal{path} echo free || echo held'"
        return {"free": False, "held": True}[sh(cluster, command)]

    assert meets_lock("/lib/mpi-alone.so", 1) and meets_lock("/bin/busybox", 2)
    assert not meets_lock("/lib/mpi-alone.so", 2)
    script = "cd /shoal/lib; pwd -P; cat ../tmp/beside-lib /shoal/lib/../tmp/beside-lib; ls mpi-alone.so"
    sh(cluster, "echo caller >/tmp/beside-lib")
    assert inside(cluster, script).split() == ["/shoal/lib", "caller", "caller", "mpi-alone.so"]


def test_a_program_has_data_the_callers_files_and_shoals_commands(cluster):
    sh(cluster, "echo outside >/tmp/note; mkdir -p /data/project")
    assert inside(cluster, """
        cat /shoal/tmp/note; echo shared >/etc/shared/project/result; echo linked >/var/log/access.log
        put colour $COLOUR; echo held >/tmp/state; lock door -- cat /tmp/state
        cd /app; on 1 sh -c 'cat /etc/version; pwd; echo $COLOUR; cat /tmp/state 2>/dev/null || echo fresh'
        on 1 --image none sh -c 'test ! -e /etc/version && pwd'
        cd /shoal/share/help; cd ../text; pwd -P""").split() == (
            "outside linked held one /app red fresh /tmp /shoal/share/text".split())
    assert sh(cluster, "cat /data/project/result; get colour").split() == ["shared", "red"]
    assert sh(cluster, "cd /data/project; run --image box pwd; cd /tmp; run --image box cat note").split() == [
        "/data/project", "outside"]


def test_an_image_gives_a_home_and_runs_scripts_without_a_shell_of_its_own(cluster, tmp_path):
    for folder in ("bin", "etc", "root"):
        (tmp_path / folder).mkdir()
    (tmp_path / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    (tmp_path / "bin/home").write_text("echo $HOME\n")
    (tmp_path / "bin/home").chmod(0o755)
    add_image(cluster, "bare", tmp_path)
    assert sh(cluster, """run --image bare sh -c home; HOME=/data/mine run --image bare sh -c home
        run --env HOME=/etc --image bare sh -c home; image remove bare
        run --job --wait --name home --image box 'echo $HOME' >/dev/null; job logs home""").split() == [
            "/root", "/data/mine", "/etc", "/tmp"]


def test_names_of_the_cluster_and_of_the_network(cluster, tmp_path):
    """The network's DNS server is the job `web` on node 1."""
    def names(words, status=0):
        return sh(cluster, f"on 2 --image names /names {words}", status)

    (tmp_path / "root").mkdir()
    subprocess.run(["gcc", "-static", "-s", Path(__file__).with_name("names.c"), "-o", tmp_path / "root/names"], check=True,
                   capture_output=True)
    add_image(cluster, "names", tmp_path / "root")
    sh(cluster, "run --job --name web --node 1 --image names /names serve")
    try:
        for name in ("db.test", "web"):
            cluster.wait_until(lambda name=name: cluster.exec(1, f"on 2 --image names /names find {name}", HANG_S).status == 0,
                               name, HANG_S)
        assert [names(f"find {name}") for name in ("Node1", "WEB", "web.shoal.internal")] == ["10.0.0.1"] * 3
        assert [sorted(names(f"find {name}").split()) for name in ("db.test", "db")] == [[f"10.0.0.10{n}" for n in (1, 2, 3)]] * 2
        assert names("ask 33 _db._tcp.test") == names("ask-tcp 33 _db._tcp.test") == "code 0, 1 answers"
        assert names("ask 1 stray.test") == "code 0, 3 answers"
        assert len(names("find many.test").split()) == 400
        assert names("ask 16 node1") == "code 0, 0 answers"
        assert names("ask 1 missing.example") == names("ask 1 missing.shoal.internal") == "code 3, 0 answers"
        assert names("reverse 10.0.0.2") == "node2"
        assert names("crowd web") == "10.0.0.1"
        assert names("ask 1 slow.test") == "code 0, 3 answers"
        assert names("options") == "10.0.0.0/24"
    finally:
        sh(cluster, "job stop web; image remove names")
    await_images(cluster, "box")


def test_missing_images_and_programs_are_named(cluster):
    assert "nothing: no such image" in sh(cluster, "on 2 --image nothing ls", 125)
    assert "nothing: no such image" in sh(cluster, "run --job --image nothing ls", 2)
    assert "absent: no such program in the image" in sh(cluster, "on 2 --image box absent", 127)
    assert "no default command" in sh(cluster, "run --image box", 2)


def test_a_user_runs_images_but_cannot_change_them(cluster):
    user = "allow status read nodes --"
    assert sh(cluster, f"{user} on 2 --image box sh -c 'echo x >/etc/version; cat /etc/version'") == "x"
    assert "permission denied" in sh(cluster, f"{user} image remove box", 1)
    assert "permission denied" in sh(cluster, f"{user} image import box /data/.images/box", 1)
    sh(cluster, "echo s >/data/secret; chmod 600 /data/secret")
    assert "ermission denied" in sh(cluster, f"{user} on 2 --image box cat /data/secret", 1)


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    return visitor


@pytest.mark.gate
def test_an_account_runs_images_and_writes_to_its_layer(alice):
    script = "echo two >>/etc/version; cat /etc/version; stat -c %u /etc/version; pwd"
    assert ok(alice(f"on 2 --image box sh -ec '{script}'")).split() == ["one", "two", "40000", "/data/home/alice"]
    assert ok(alice("run --job --wait --name hers --image box cat /etc/version >/dev/null; job logs hers")) == "one\n"


def test_an_account_adds_images_of_its_own(cluster, alice, tmp_path):
    def add(name, version):
        (tmp_path / "root").mkdir(exist_ok=True)
        (tmp_path / "root/version").write_text(f"{version}\n")
        imagefile.write(tmp_path / "root", imagefile.Config(), tmp_path / "own.img", keep_owners=False)
        subprocess.run([*map(str, alice.ssh), f"image import {name}"], input=(tmp_path / "own.img").read_bytes(), check=True,
                       timeout=HANG_S)

    def own():
        return {image["name"]: image["hash"] for image in json.loads(ok(alice("image list --json"))) if image["own"]}

    add("box", "old")
    ok(alice("run --job --name gate 'until [ -e ~/open ]; do sleep 0.2; done'; "
             "run --job --name kept --after gate --image box cat /version"))
    add("box", "new")
    assert ok(alice("on 2 --image box on 1 cat /version; touch ~/open; job wait kept >/dev/null; job logs kept")) == "new\nold\n"
    digest = own()["box"]
    assert sh(cluster, "image run box cat /etc/version") == "one" and not any(image["own"] for image in listed(cluster).values())
    assert "no such image" in sh(cluster, f"image run {digest} true", 125)
    assert "no such image" in sh(cluster, f"allow status read nodes -- image run {digest} true", 125)
    ok(alice("image remove box"))
    cluster.wait_until(lambda: ok(alice("image prune")) == "" and not own(), "her content to go", HANG_S)
    assert ok(alice("image run box cat /etc/version")) == "one\n"
    assert b"permission denied" in alice("image remove box").stderr


def test_a_user_gets_the_groups_that_list_it(cluster, tmp_path):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("app:x:999:999::/:/bin/sh\n")
    (tmp_path / "etc/group").write_text(f"app:x:999:\ncerts:x:101:{'other,' * 1000}app\napps:x:102:apple\n")
    subprocess.run(["musl-gcc", "-static", "-xc", "-", "-o", tmp_path / "groups"], check=True, text=True, input="""
        #include <unistd.h>
        int main(void) { gid_t groups[8] = {0}; return getgroups(8, groups) + groups[0]; }""")
    add_image(cluster, "members", tmp_path)
    assert sh(cluster, "for user in app 999 app: app:app; do image run --user $user members /groups; echo $?; done; "
                       "image remove members 2>/dev/null").split() == ["102", "102", "102", "0"]


def test_an_account_is_a_user_of_the_image(cluster, alice, tmp_path):
    assert ok(alice("on 2 --image box sh -c 'mkdir /tmp/d; stat -c %u:%g /tmp/d; cat /etc/passwd /etc/group'")).split() == [
        "40000:40000", "alice:x:40000:40000::/data/home/alice:/bin/sh", "alice:x:40000:"]
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh")
    (tmp_path / "etc/passwd").chmod(0o444)
    add_image(cluster, "strict", tmp_path)
    assert ok(alice("image run strict image run strict sh -c 'stat -c %a /etc/passwd; cut -d: -f1,7 /etc/passwd'")).split() == [
        "444", "root:/bin/sh", "alice:/bin/sh"]
    sh(cluster, "image remove strict")


def test_without_the_admin_role_files_belong_to_the_images_user(cluster, alice):
    script = ("for top in /tmp /data; do mkdir $top/$0; echo x >$top/$0/f; chown 999:998 $top/$0/f; "
              "stat -c %u:%g $top/$0 $top/$0/f; done; "
              "echo x >>/etc/version; stat -c %u /etc/version; ! chown 1000 /data/$0/f 2>/dev/null")
    command = f"image run --user 999:998 box sh -ec '{script}'"
    expected = ["999:998"] * 4 + ["999"]
    assert ok(alice(f"{command} hers")).split() == expected
    assert sh(cluster, f"allow status read nodes -- {command} theirs").split() == expected
    assert sh(cluster, "stat -c %u:%g /data/hers/f /data/theirs/f").split() == ["40000:40000", "65534:65534"]


@pytest.mark.parametrize("path", ["/data/.images", "/data/.images/box"], ids=["store", "image"])
@pytest.mark.parametrize(("owner", "mode"), [("40000:0", "u+w"), ("0:40000", "g+w")], ids=["owner", "group"])
def test_a_store_that_an_account_can_change_is_refused(cluster, path, owner, mode):
    path = sh(cluster, f"realpath {path}")
    before = sh(cluster, f"stat -c %a {path}")
    done = cluster.exec(1, f"chown {owner} {path}; chmod {mode} {path}; image run box true", HANG_S)
    sh(cluster, f"chown 0:0 {path}; chmod {before} {path}")
    assert done.status == 125 and "only the admin role" in done.text, done.text


def test_the_short_hash_names_an_image(cluster):
    short = sh(cluster, "image list | awk '$1 == \"box\" { print $2 }'")
    assert sh(cluster, f"on 2 --image {short} cat /etc/version; image run {short} cat /etc/version; "
                       f"run --job --wait --name short --image {short} cat /etc/version >/dev/null; job logs short").split() == [
                           "one"] * 3
    assert "not its hash" in sh(cluster, f"image remove {short}", 1)
    assert "no such image" in sh(cluster, "run --image 0123456789ab true", 125)


def test_a_user_changes_a_file_that_the_image_gives_to_another(cluster):
    script = "chown 999 /etc/version; echo x >/etc/version; cat /etc/version"
    assert sh(cluster, f"allow status read nodes -- image run box sh -ec '{script}'") == "x"


def test_a_moved_tmp_is_not_removed_with_names_below_its_mount_point(cluster):
    assert "not empty" in inside(cluster, "mv /tmp /old; mkdir /old/.jobs/kept; rmdir /old", status=1)


# ---- jobs ----

def test_a_job_keeps_the_content_that_it_was_submitted_with(cluster, root, work):
    (work / "small/etc").mkdir(parents=True)
    for version in ("old", "new"):
        (work / "small/etc/version").write_text(f"{version}\n")
        add_image(cluster, "app", work / "small")
        if version == "old":
            sh(cluster, "run --job --name gate 'until get open; do sleep 0.2; done'")
            sh(cluster, "printf 'name = kept\\nimage = app\\nafter = gate\\ncommand = cat /etc/version\\n' | job submit -")
            kept = listed(cluster)["app"]["hash"]
    assert sh(cluster, "run --image app cat /etc/version; image remove app") == "new"
    cluster.wait_until(lambda: sh(cluster, "image prune; image list | grep -c removed") == "1", "the new content to go", HANG_S)
    assert {name: image["hash"] for name, image in listed(cluster).items() if name != "box"} == {None: kept}
    assert json.loads(sh(cluster, "job show --json kept"))["image_hash"] == kept
    assert sh(cluster, "put open 1; job wait kept >/dev/null; job logs kept") == "old"
    add_image(cluster, "app", work / "small")
    sh(cluster, "image remove app")
    await_images(cluster, "box")


@pytest.fixture
def add_version(cluster, tmp_path):
    """Replaces the image `app`. What has no name and no user is deleted meanwhile."""
    def add(version):
        (tmp_path / "version").write_text(f"{version}\n")
        add_image(cluster, "app", tmp_path)
    return add


def pausing(name):
    """A command that says that it has been reached, and waits for the test."""
    return f"put {name}/paused 1 >/dev/null; until get {name}/go >/dev/null 2>&1; do sleep 0.1; done"


def output_across(cluster, name, command, change):
    """The output of a command, during whose pause the change is made."""
    with ThreadPoolExecutor() as pool:
        running = pool.submit(cluster.ssh, 1, command, b"", HANG_S)
        cluster.wait_until(lambda: running.done() or cluster.exec(1, f"get {name}/paused").status == 0, "the pause", HANG_S)
        try:
            change()
        finally:
            sh(cluster, f"put {name}/go 1")
        return ok(running.result()).strip()


def test_a_foreground_program_keeps_a_removed_image(cluster, add_version):
    def change():
        sh(cluster, "image import app /data/.images/app")  # the same content, in a new file
        messages.append(sh(cluster, "image remove app"))

    messages = []
    add_version("running")
    script = f"{pausing('running')}; on 2 cat /version; run -n 2 cat /version"
    assert output_across(cluster, "running", f"image run app sh -c '{script}'", change).split() == ["running"] * 3
    assert "while programs use it" in messages[0]
    await_images(cluster, "box")


def test_an_image_that_is_replaced_during_a_submission_stays(cluster, add_version):
    add_version("chosen")
    # The blank lines exceed a pipe's capacity, so `run` has resolved the name and is reading them before the pause.
    lines = f"printf '%150000s\\n' '' | tr ' ' '\\n'; {pausing('chosen')}; echo item"
    command = f"({lines}) | run --job --wait --name late --each - --image app cat /version >/dev/null; job logs late"
    assert output_across(cluster, "chosen", command, lambda: add_version("next")) == "chosen"
    sh(cluster, "image remove app")
    await_images(cluster, "box")


def test_a_failed_job_keeps_its_content_for_a_retry(cluster, add_version):
    add_version("first")
    sh(cluster, "run --job --wait --name again --image app sh -c 'get repaired >/dev/null 2>&1 && cat /version'", 1)
    cluster.wait_until(lambda: cluster.exec(1, "test -s /data/.jobs/history/inputs", HANG_S).status == 0, "the history", HANG_S)
    assert "stays for `job retry`" in sh(cluster, "image remove app")
    add_version("second")
    assert sh(cluster, "put repaired 1; job retry again >/dev/null; job wait again >/dev/null; job logs again") == "first"
    sh(cluster, "job remove again; image remove app")
    cluster.wait_until(lambda: add_version("third") or None not in listed(cluster), "the content to go", HANG_S)
    sh(cluster, "image remove app")


def test_an_update_can_go_back_to_a_replaced_image(cluster, add_version):
    add_version("good")
    sh(cluster, "run --job --name served --restart always --overlap no --health 'grep -q good /version' --image app "
                "sh -c 'put served $(cat /version); until get fail >/dev/null 2>&1 && grep -q bad /version; do sleep 0.2; done; "
                "exit 1'")

    def serves(version):
        cluster.wait_until(lambda: cluster.exec(1, "get served", HANG_S).text == f"{version}\n", f"version {version}", HANG_S)

    serves("good")
    add_version("bad")
    sh(cluster, "job update --no-wait served --image app --health-wait 1h")
    serves("bad")
    add_version("newest")
    sh(cluster, "put fail 1")
    serves("good")
    sh(cluster, "job stop served; image remove app")
    await_images(cluster, "box")


@pytest.mark.gate
def test_a_job_takes_its_script_along_and_inherits_an_image(cluster):
    sh(cluster, "echo 'cat /etc/version; echo $COLOUR' >/tmp/script.sh")
    assert sh(cluster, "run --job --wait --name script --node 2 --image box --env COLOUR=blue sh /tmp/script.sh >/dev/null; "
                       "job logs script").split() == ["one", "blue"]
    assert inside(cluster, "run --job --wait --name heir cat /etc/version >/dev/null; job logs heir") == "one"


def test_the_api_lists_images_and_runs_jobs_in_them(cluster):
    api = Api(cluster)
    await_images(cluster, "box")
    assert [image["name"] for image in api("GET", "/v1/images")] == ["box"]
    api("POST", "/v1/jobs", {"name": "posted", "image": "box", "command": ["cat", "/etc/version"]}, expect=201)
    assert api("GET", "/v1/jobs/posted")["image"] == "box"
    assert sh(cluster, "job wait posted >/dev/null; job logs posted") == "one"
    assert "no such image" in api("POST", "/v1/jobs", {"image": "nothing"}, expect=400)["error"]


# ---- sources ----

def write_layout(folder, architecture="amd64", **settings):
    """An OCI layout of two layers. The second deletes a file of the first."""
    layers = [tar_of({"srv/kept": b"kept\n", "srv/deleted": b""}), tar_of({"srv/.wh.deleted": b"", "srv/added": b""})]
    config = {"Env": ["GREETING=hello wörld"], "WorkingDir": "/srv", "Cmd": ["default"],
              "Entrypoint": ["sh", "-c", 'echo "$GREETING" $PWD * $0'], **settings}
    made = Layout(folder)
    return made.finish(made.image(layers, config, architecture))


@pytest.fixture(scope="module")
def layout(work):
    return write_layout(work / "layout")


@pytest.fixture
def registry(cluster, work):
    """The address of a registry on loopback."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    settings = work / "registry.yml"
    settings.write_text(json.dumps({"version": "0.1", "storage": {"filesystem": {"rootdirectory": str(work / "registry")}},
                                    "http": {"addr": f"127.0.0.1:{port}"}}))
    with subprocess.Popen([registry_program(), "serve", settings], stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT) as server:
        def listens():
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0
        try:
            cluster.wait_until(listens, "the registry", HANG_S)
            yield f"127.0.0.1:{port}"
        finally:
            server.terminate()


def check_layered(cluster, *source):
    add_image(cluster, "layered", *source)
    assert sh(cluster, "on 2 --image layered; on 2 --image layered word; image remove layered").splitlines() == [
        "hello wörld /srv added kept default", "hello wörld /srv added kept word"]


def test_an_oci_layout_brings_its_environment_entry_point_and_directory(cluster, layout):
    check_layered(cluster, layout)


def test_start_settings_mean_what_they_do_in_docker(cluster, tmp_path):
    made = Layout(tmp_path / "layout")
    users = tar_of({"etc/passwd": b"root:x:0:0::/root:\n999:x:5:5::/five:\napp:x:999:997::/app:\n"})
    add_image(cluster, "cleared", made.finish(made.image([users], {
        "Entrypoint": [""], "Cmd": ["sh", "-c", "echo $(id -u):$(id -g):$HOME"], "User": ":998"})))
    assert sh(cluster, "on 2 --image cleared; for user in '' app: 999; do image run --user \"$user\" cleared; done; "
                       "image run cleared echo word; image remove cleared 2>/dev/null").split() == [
                           "0:998:/root", "0:998:/root", "999:997:/app", "999:997:/app", "word"]


def test_an_image_with_a_volume_at_data_gets_a_folder_of_its_own(cluster, alice, work):
    """As Redis's does, the image takes over all that it finds there."""
    script = ("env -i /shoal/bin/chown -R 999 /data 2>/dev/null; mkdir -p d; cd d; echo run >>new; "
              "mv new ../last; cat /data/last >>../runs; "
              "echo $(pwd -P) $(ls /data) $(wc -l </data/runs) $(on 2 ls /data); cd /shoal/data/home; pwd -P")
    add_image(cluster, "db", write_layout(work / "db", Volumes={"/data/": {}}, WorkingDir="/data", Entrypoint=[],
                                          Cmd=["sh", "-c", script]))

    def check(text, folder, runs):
        note, *lines = text.splitlines()
        assert f"gets {folder} there" in note and lines == [f"/data/d d last runs {runs} d last runs", "/shoal/data/home"]

    job = "run --job --wait --name store --image db >/dev/null; job logs store"
    for runs, command in enumerate(("image run db", "run --image db", "on 2 --image db"), 1):
        check(sh(cluster, command), "/data/volumes/image-db", runs)
    check(sh(cluster, job), "/data/volumes/job-store", 1)
    check(ok(alice(job)), "/data/home/alice/volumes/job-store", 1)
    check(ok(alice("on 2 --image db 2>&1")), "/data/home/alice/volumes/image-db", 1)
    check(sh(cluster, "allow status read nodes -- image run db"), "/data/user-volumes/image-db", 1)
    check(sh(cluster, "run --env SHOAL_VOLUME=/data/chosen --image db"), "/data/chosen", 1)
    sh(cluster, "run --job --wait --name store -n 2 --image db")
    assert sh(cluster, "cat /data/volumes/job-store/runs | wc -l; wc -l </data/volumes/job-store+1/runs").split() == ["2", "1"]
    assert sh(cluster, "stat -c %u /data/home /data/home/alice /data/volumes/job-store").split() == ["0", "40000", "999"]
    assert sh(cluster, "on 2 --image db ls -d home; image run --entrypoint ls db -d /data/home").split() == ["home", "/data/home"]
    assert "is not in /data" in sh(cluster, "run --env SHOAL_VOLUME=/tmp --image db", 126)
    sh(cluster, "run --job --wait --name placed --directory scratch --image db sh -c '[ $PWD = $SHOAL_SCRATCH ]'")

    serve = ["sh", "-c", 'touch /data/up; exec "$@"', "entry"]
    add_image(cluster, "db", write_layout(work / "served", Volumes={"/data": {}}, Entrypoint=serve))
    sh(cluster, "run --job --name served --restart always --health 'test -e /data/up' --image db sleep 999")
    cluster.wait_until(lambda: "healthy" in sh(cluster, "job show served"), "the check sees the volume", HANG_S)
    sh(cluster, "test -e /data/volumes/job-served/up -a ! -e /data/up && job stop served && image remove db")


def test_a_docker_save_archive(cluster, layout, work):
    subprocess.run(["skopeo", "copy", "-q", f"oci:{layout}", f"docker-archive:{work}/saved.tar:app:latest"], check=True)
    (work / "app:1 saved.tgz").write_bytes(gzip.compress((work / "saved.tar").read_bytes()))
    check_layered(cluster, work / "app:1 saved.tgz")


def test_a_registry(cluster, layout, registry):
    reference = f"docker://{registry}/team/app:1"
    subprocess.run(["skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{layout}", reference], check=True)
    check_layered(cluster, reference, "--insecure")
    missing = image_tool(cluster, "add", "app", f"docker://{registry}/team/app:2", "--insecure")
    assert missing.returncode and "manifest unknown" in missing.stderr


def test_a_tarball_goes_to_a_real_cluster_over_ssh(cluster, work):
    (work / "root.tar.gz").write_bytes(gzip.compress(tar_of({"./etc/version": b"packed\n"})))
    ssh = " ".join([*cluster.openssh("ssh")[1:], "node2"])
    subprocess.run([f"{paths.TOP}/tools/cluster", "--name", "absent", "image", "add", "--ssh", ssh, "packed",
                    work / "root.tar.gz"], check=True)
    assert "packed" in image_tool(cluster, "list").stdout
    assert sh(cluster, "run --image packed cat /etc/version") == "packed"
    assert image_tool(cluster, "remove", "packed").returncode == 0


def test_debian_packages(cluster):
    add_image(cluster, "debian", "--debian", "mawk")
    assert sh(cluster, "run --image debian awk 'BEGIN { print 6 * 7 }'; image remove debian") == "42"


# ---- bad images ----

@pytest.fixture(scope="module")
def good(work, root):
    imagefile.write(root, imagefile.Config(), work / "good.img", keep_owners=False)
    return (work / "good.img").read_bytes()


def patched(data, offset, new):
    return data[:offset] + new + data[offset + len(new):]


def test_bad_images_are_refused_with_their_cause(cluster, good, work):
    cases = {"ends too early": good[:-1],
             "does not match its hash": patched(good, len(good) // 2, bytes([good[len(good) // 2] ^ 1])),
             "index fails its checksum": patched(good, 72, b"\xff"),
             "not an image file": b"hello",
             "cannot read": patched(good, 8, struct.pack("<I", 2)),
             "another architecture": patched(good, 68, struct.pack("<I", 183)),
             "too large": patched(good, 56, struct.pack("<Q", 1 << 40))}
    for cause, data in cases.items():
        done = cluster.ssh(1, "image import box", data, HANG_S)
        assert done.returncode == 1 and cause in done.stderr.decode(), (cause, done.stderr)
    assert sh(cluster, "ls -A /data/.images/.unfinished | wc -l; run --image box cat /etc/version").split() == ["0", "one"]


def test_an_image_larger_than_data_is_refused_before_it_is_sent(cluster):
    blocks = 1 << 16
    start = 72 + 8 * blocks
    index = imagefile.SIZES.pack(start + (blocks << 16), blocks << 16, 0, 62) + struct.pack(
        f"<{blocks}Q", *(start + ((n + 1) << 16) for n in range(blocks)))
    head = imagefile.IDENTITY.pack(imagefile.MAGIC, 1, imagefile.zlib.crc32(index), bytes(32))
    assert b"it needs 4097 MiB, and /data has" in cluster.ssh(1, "image import huge", head + index, HANG_S).stderr


def test_the_tool_names_what_is_wrong_with_a_source(work):
    (work / "arm/bin").mkdir(parents=True)
    (work / "arm/bin/sh").write_bytes(b"\x7fELF\x02\x01" + bytes(12) + struct.pack("<H", 183))
    (work / "text").write_text("not an archive\n" * 100)
    (work / "sparse").mkdir()
    with (work / "sparse/file").open("w") as sparse:
        sparse.truncate(33 << 30)
    for source, cause in ((work / "arm", "is for arm64"), (write_layout(work / "arm-layout", "arm64"), "is for linux/arm64"),
                          (work / "text", "neither a tarball nor an image"), (work / "sparse", "too large"),
                          ("python:3", "docker://")):
        done = subprocess.run([f"{paths.TOP}/tools/cluster", "image", "build", work / "out", source], capture_output=True,
                              text=True, check=False)
        assert done.returncode == 1 and cause in done.stderr and not os.path.exists(work / "out"), done.stderr


def test_an_image_damaged_in_data_gives_errors_until_it_is_added_again(cluster, good, work):
    add_image(cluster, "fragile", work / "good.img")
    sh(cluster, f"dd if=/dev/zero of=/data/.images/fragile bs=1000 seek=80 count={len(good) // 1000 - 80} conv=notrunc")
    done = cluster.exec(1, "on 2 --image fragile cat /app/random >/dev/null", HANG_S)
    assert done.status and ("damaged" in done.text or "I/O error" in done.text), done.text
    assert "is damaged; add the image again" in sh(cluster, "log --node 2")
    add_image(cluster, "fragile", work / "good.img")
    assert sh(cluster, "on 2 --image fragile cat /app/random | wc -c; image remove fragile") == "300001"


def test_a_node_pins_its_image_again_after_it_has_lost_its_lease(start, tmp_path):
    def pins():
        return cluster.exec(1, "lock --list", HANG_S)

    cluster = start(nodes=3)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    (tmp_path / "version").write_text("kept\n")
    add_image(cluster, "app", tmp_path)
    cluster.type(3, f"image run app sh -c '{pausing('lease')}; put lease/result $(on 2 cat /version)'\r")
    cluster.wait_until(lambda: cluster.exec(1, "get lease/paused", HANG_S).status == 0, "the program", HANG_S)
    cluster.pause(3)
    cluster.wait_until(lambda: (seen := pins()).status == 0 and "flock" not in seen.text, "the lease to end", HANG_S)
    cluster.resume(3)
    cluster.wait_until(lambda: "flock" in pins().text, "a new pin", HANG_S)
    assert "while programs use it" in sh(cluster, "image remove app")
    sh(cluster, "put lease/go 1")
    cluster.wait_until(lambda: cluster.exec(1, "get lease/result", HANG_S).text == "kept\n", "the result", HANG_S)


# ---- Linux programs ----

def test_unused_mapped_files_give_way_to_the_next(start, tmp_path):
    (tmp_path / "root").mkdir()
    source = Path(__file__).with_name("map_each.c")
    subprocess.run(["gcc", "-static", source, "-o", tmp_path / "root/map_each"], check=True)
    for number in range(10):  # together they exceed the server's 55 % of the node
        with (tmp_path / f"root/large-{number}").open("wb") as large:
            large.truncate(14 << 20)
    cluster = start(nodes=1, mem=256)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1,), HANG_S)
    add_image(cluster, "large", tmp_path / "root")
    assert sh(cluster, "image run large sh -c '/map_each /large-*'") == ""


def test_a_numpy_job_array_survives_a_power_cut(start):
    cluster = start(nodes=3)
    for number in (1, 2, 3):
        cluster.wait_shell(number, HANG_S)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    add_image(cluster, "py", debian_image())
    assert sh(cluster, "image run py getent hosts node2").split()[1] == "node2"
    sh(cluster, """mkdir /data/work; cd /data/work; for n in 0 1 2; do seq $((n + 10)) >$n.in; done; cat >sum.py <<'END'
import os, subprocess, numpy
rank = os.environ["SHOAL_RANK"]
subprocess.run(["sh", "-c", f"put started/{rank} $SHOAL_NODE; until get go; do sleep 1; done >/dev/null 2>&1"], check=True)
numpy.savetxt(f"{rank}.out", [numpy.loadtxt(f"{rank}.in").sum()], fmt="%d")
END
run --job --name sums -n 3 --restart on-failure --image py python3 sum.py""")
    cluster.wait_until(lambda: sh(cluster, "keys started/").count("started") == 3 or "Error" in sh(cluster, "job logs sums"),
                       "the tasks to start", HANG_S)
    cluster.kill(3)
    cluster.wait_until(lambda: cluster.exec(1, "put go 1", HANG_S).status == 0, "a leader", HANG_S)
    assert sh(cluster, "job wait sums >/dev/null; job logs sums; cat /data/work/?.out").split()[-3:] == ["55", "66", "78"]


def test_a_default_image_serves_logins_and_jobs(cluster, alice, root):
    def version(visitor, *options):
        return run(*visitor.ssh[:-1], *options, visitor.ssh[-1], "cat /etc/version")

    add_image(cluster, "home", root, "--entrypoint", "echo entered", "--directory", "/app")
    assert b"image setup" in alice("bash").stderr and b"image setup" in alice("env bash").stderr
    assert b"admin role" in alice("image default --all home").stderr and b"no such image" in alice("image default x").stderr
    try:
        sh(cluster, "image default --all home")
        assert ok(alice("cat /etc/version; pwd; image default")).split() == ["one", "/data/home/alice", "home"]
        assert version(alice, "-lrescue").returncode == 1
        assert sh(cluster, "run --job --wait --name homely cat /etc/version >/dev/null; job logs homely") == "one"
        sh(cluster, "run --job --wait --image none test ! -e /etc/version")
        assert "is the default image" in sh(cluster, "image remove home", status=1)
        ok(alice("image default none"))
        assert version(alice).returncode == 1
        ok(alice("image default home"))
        sh(cluster, "image default --all --unset; image default home; image remove home")
        assert version(alice).returncode == 125
        assert "the default image home: no such image" in sh(cluster, "run --job true", status=2)
        repaired = cluster.ssh(1, "echo here")
        assert repaired.stdout == b"here\n" and b"Shoal's own shell" in repaired.stderr
    finally:
        sh(cluster, "image default --all --unset; image default --unset; del .shoal-user/40000/default-image")
