"""NFS mounts in a cluster: the command, the clients' lives, and /net and site paths for logins, jobs, images and SFTP."""
import json
import os
from pathlib import Path

import movable
import pytest
from access_clients import Visitor, ok, run
from images import SHELL, add_image, debian_image
from nfs_site import HOST, SWITCH_PORT, cluster_with_server, with_each_server


@with_each_server
def site(request):
    with cluster_with_server("test_mounts", 3, request.param, mem=256) as (shell, server):
        shell.all_ready()
        yield shell, server


@pytest.fixture(scope="module")
def sh(site):
    return site[0]


@pytest.fixture(scope="module")
def server(site):
    return site[1]


@pytest.fixture(scope="module")
def alice(sh, tmp_path_factory):
    visitor = Visitor(sh.cluster, tmp_path_factory.mktemp("alice"))
    ok(sh.cluster.ssh(1, "access add-key alice --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def files(sh, server):
    """The server's folder of /net/open."""
    folder = server.folder / "open"
    folder.chmod(0o777)
    (folder / "hello").write_text("hello\n")
    sh(f"mount add open {HOST}:/open")
    sh.until(lambda: all("/net/open" in sh("echo /net/*", node) for node in (2, 3)), "all nodes have the record")
    return folder


@pytest.fixture(scope="module")
def debian(sh):
    add_image(sh.cluster, "debian", debian_image(SHELL))
    return "image run debian"


def folder_in(files, name):
    (files / name).mkdir()
    (files / name).chmod(0o777)
    return files / name


def clients(sh, node):
    return [row["name"] for row in sh.json("service", node) if row["name"].startswith("nfs")]


def test_only_the_admin_role_vouches_for_a_user_id(sh, alice, tmp_path):
    ok(run("musl-gcc", "-static", "-s", Path(__file__).with_name("low_ports.c"), "-o", tmp_path / "low_ports"))
    sh.cluster.copy_in(1, tmp_path / "low_ports", "/data/low_ports")
    sh("chmod 755 /data/low_ports")
    for address in "10.0.0.1", "::1", "::ffff:10.0.0.1":
        assert ok(alice(f"/data/low_ports {address}")).split() == ["other", "700", "denied"]
    assert sh("/data/low_ports 10.0.0.2", 2).split() == ["700"] * 3


def test_a_cluster_without_mounts_runs_no_client(sh, alice):
    assert sh("ls -A /net") == "" and sh.json("mount list") == [] and "no NFS mounts" in sh("mount")
    assert "No such file" in sh("ls /net/home", status=1)
    assert "NAME" not in sh("df") and clients(sh, 1) == []
    assert "needs the permission `admin`" in alice(f"mount add mine {HOST}:/open").stderr.decode()
    assert "expected HOST:/PATH" in sh("mount add home server", status=2)
    assert "there is no mount named 'home'" in sh("mount remove home", status=1)


def test_a_wrong_host_or_export_leaves_no_mount(sh):
    assert "/missing" in sh(f"mount add bad {HOST}:/missing", status=1).partition(f"{HOST}:/missing: ")[2]
    assert "10.0.0.249 does not answer" in sh("mount add bad 10.0.0.249:/open", status=1)
    assert sh.json("mount list") == []
    sh.until(lambda: not clients(sh, 1), "the clients have ended")


def test_each_node_starts_its_own_client_at_the_first_use(sh, alice, files):
    assert [clients(sh, node) for node in (1, 2, 3)] == [["nfs-open"], [], []]
    assert ok(alice("cd /net/open && on 2 cat hello && cd .. && pwd && cat open/../open/hello")) == "hello\n/net\nhello\n"
    assert [clients(sh, node) for node in (2, 3)] == [["nfs-open"], []]
    assert sh.json("mount list") == [{"name": "open", "path": "/net/open", "site_path": None, "host": HOST, "export": "/open",
                                      "read_only": False, "state": "up", "reason": None,
                                      "cluster_locks": False, "lock_problem": None}]
    assert sh("mount").split() == ["PATH", "SOURCE", "MODE", "STATE", "/net/open", f"{HOST}:/open", "rw", "up"]
    assert "exists" in sh(f"mount add open {HOST}:/home", status=1)
    assert f"mount add open {HOST}:/open" in sh("events")
    for command in "df -P", "df -P /net/open/hello":
        source, size, *_, top = sh(command).splitlines()[-1].split()
        space = os.statvfs(files)
        assert (source, top) == (f"{HOST}:/open", "/net/open") and int(size) == space.f_blocks * space.f_frsize // 1024


def test_paths_cross_between_file_systems(sh, files):
    folder = folder_in(files, "paths")
    (folder / "out").symlink_to("/data/crossed")
    (folder / "up").symlink_to("../../../data/crossed")
    sh("echo there >/data/crossed; ln -s /net/open/paths /data/in; ln -s ../net/open /tmp/in")
    assert sh("cat /data/in/out /data/in/up /tmp/in/hello; cd -P /data/in; pwd -P").split() == [
        "there", "there", "hello", "/net/open/paths"]
    assert "/net/open/hello" in sh("find /net -maxdepth 2").split()
    sh("echo moved >/data/moved; mv /data/moved /net/open/paths")
    assert (folder / "moved").read_text() == "moved\n"
    for command in "ln /net/open/hello /data/linked", "mkdir /net/new", "rmdir /net/open", "mv /net/open /net/other":
        sh(command, status=1)


def test_a_read_only_mount_and_its_replacement(sh, server, files):
    (server.folder / "sealed/other").write_text("other\n")
    sh(f"mount add second {HOST}:/open --read-only")
    assert sh("cat /net/second/hello") == "hello\n" and "Read-only" in sh("touch /net/second/new", status=1)
    sh("ln /net/second/hello /net/open/linked", status=1)
    assert sh(f"mount remove second; mount add second {HOST}:/sealed >/dev/null; cat /net/second/other") == "other\n"
    sh("mount remove second")
    assert "No such file" in sh("cat /net/second/other", status=1)
    sh.until(lambda: clients(sh, 1) == ["nfs-open"], "the clients have ended")


def test_a_client_that_ends_is_started_again(sh, files):
    assert sh("cd /net/open; read a <hello; service stop nfs-open >/dev/null; read b </net/open/hello; read c <hello;"
              "echo $a $b $c") == "hello hello hello\n"


def test_jobs_work_there_and_write_their_output_there(sh, alice, files):
    folder = folder_in(files, "jobs")
    (folder / "script").write_text("#!/bin/sh\npwd; cat ../hello >copy$SLURM_ARRAY_TASK_ID\n")
    submitted = alice("cd /net/open/jobs && sbatch --wait --array 1-3 -o out%a script")
    assert ok(submitted) and b"warning" not in submitted.stderr
    assert [(folder / f"{name}{index}").read_text() for index in "123" for name in ("out", "copy")] == [
        "/net/open/jobs\n", "hello\n"] * 3
    ok(alice("run --job --name given --directory /net/open/jobs --output given.txt pwd && job wait given"))
    assert (folder / "given.txt").read_text() == "/net/open/jobs\n" == ok(alice("job logs given"))
    assert "No such file" in alice("run --job --directory /net/open/missing pwd").stderr.decode()
    sh("mkdir /net/open/gone; run --job --name late --hold --directory /net/open/gone pwd; rmdir /net/open/gone")
    sh("job release late; job wait late", status=1)
    assert "cannot start in /net/open/gone: No such file" in sh("job logs late")


def test_an_image_has_the_mounts_and_volumes_in_them(sh, files, debian):
    folder = folder_in(files, "volume")
    (folder / "input").write_text("input\n")
    assert sh(f"cd /net/open; {debian} sh -c 'pwd; cat hello; ls /net; ls -d /n*; ln -s /net/open /l; cat /l/hello;"
              "stat -fc %T .'").split() == ["/net/open", "hello", "open", "/net", "hello", "nfs"]
    assert f"{HOST}:/open /net/open nfs rw 0 0" in sh(f"{debian} cat /proc/mounts")
    assert sh(f"{debian} df /net/open/hello").split()[-1] == "/net/open"
    volumes = "image run --volume /net/open/volume:/work --volume /net/open/volume:/ref:ro debian sh -c"
    assert sh(f"{volumes} 'cd /work; pwd -P; cp /ref/input output; cd -P ..; pwd -P; cd /net/open/volume; pwd -P'").split() == [
        "/work", "/", "/net/open/volume"]
    assert (folder / "output").read_text() == "input\n"
    assert "Read-only" in sh(f"{volumes} 'touch /ref/new'", status=1)
    assert f"/volume /ref ro - nfs {HOST}:/open ro" in sh(f"{volumes} 'cat /proc/self/mountinfo'")
    sh("run --job --name volume --image debian --volume /net/open/volume:/data cp /data/input /data/copied; job wait volume")
    assert (folder / "copied").read_text() == "input\n"


def test_sftp_reaches_a_mount_with_and_without_a_default_image(sh, alice, files, debian, tmp_path):
    (tmp_path / "sent").write_text("sent\n")
    ok(alice.copy(tmp_path / "sent", "/net/open/plain"))
    ok(alice("image default debian"))
    ok(alice.copy(tmp_path / "sent", "/net/open/inside"))
    assert ok(alice("cat /etc/debian_version /net/open/plain /net/open/inside")).endswith("sent\nsent\n")
    ok(alice("image default none"))
    assert (files / "plain").read_text() == (files / "inside").read_text() == "sent\n"


def test_a_home_on_an_export_that_squashes_root(sh, server, alice, debian, tmp_path):
    home = server.folder / "home/carol"
    (home / "work").mkdir(parents=True)
    for folder in home, home / "work":
        os.chown(folder, 1001, 2000)
        folder.chmod(0o700)
    carol = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key carol --role account", carol.public))
    sh(f"mount add home {HOST}:/home; printf 'carol:x:1001:2000::/home/carol:/bin/sh\\n# end\\n' |"
       "access import --passwd - --homes /net/home --apply")
    ok(carol.copy(tmp_path / "key.pub", "sent"))
    assert ok(carol("pwd; on 2 ls; run --job --name at-home --directory work touch made >/dev/null; job wait at-home >/dev/null")
              ).split() == ["/net/home/carol", "sent", "work"]
    ok(carol("image default debian"))
    assert ok(carol("test -e /etc/debian_version && pwd && echo ~ && ls work")).split() == ["/net/home/carol"] * 2 + ["made"]
    assert {(path.stat().st_uid, path.stat().st_gid) for path in home.rglob("*")} == {(1001, 2000)}
    assert b"Permission denied" in alice("cat /net/home/carol/sent").stderr
    sh("mount remove home")


def test_a_dead_server_stalls_only_its_users_and_they_can_be_killed(sh, alice, files, debian):
    folder = folder_in(files, "stalled")
    sh("run --job --name stuck --hold --directory /net/open/stalled --output out echo done")
    sh("run --job --name patient --hold --directory /net/open/stalled --output late echo done")
    sh.cluster.cut(SWITCH_PORT)
    try:
        sh("job release stuck; job release patient")
        sh.running("stuck", 1)
        assert sh("timeout 2 cat /net/open/missing1; echo $?").split()[-1] == "143"
        assert sh(f"{debian} timeout 2 cat /net/open/missing2; echo $?").split()[-1] == "124"
        assert ok(alice("echo /net/*; echo alive >/tmp/alive; cat /tmp/alive; run echo alive")).split() == [
            "/net/open", "alive", "alive"]
        sh("run --job --name bystander --count 3 true; job wait bystander; job stop stuck")
        listed, = json.loads(sh("mount list --json"))
        assert (listed["state"], listed["reason"]) == ("unreachable", f"{HOST} does not answer")
        shown = sh("df", status=1)
        assert "/data" in shown and f"/net/open: {HOST} does not answer" in shown
    finally:
        sh.cluster.heal(SWITCH_PORT)
    sh("job wait patient")
    assert (folder / "late").read_text() == "done\n"


# ---- site paths ----

PROJECTS = "/nfs/lab/projects"


@pytest.fixture(scope="module")
def projects(sh, files):
    """The server's folder of PROJECTS."""
    sh(f"mount at open {PROJECTS}")
    sh.until(lambda: all(PROJECTS in sh("echo /nfs/*/*", node) for node in (2, 3)), "all nodes have the site path")
    return files


@pytest.fixture(scope="module")
def dave(sh, server, tmp_path_factory):
    """An account whose home is /home/dave, with what the site's other machines have left there."""
    home = server.folder / "home/dave"
    (home / "env/bin").mkdir(parents=True)
    (home / "env/bin/sh").symlink_to("/bin/sh")
    (home / "env/bin/tool").write_text("#!/home/dave/env/bin/sh\necho tool $0\n")
    (home / "env/bin/tool").chmod(0o755)
    (home / "current").symlink_to("/home/dave/env")
    for path in home, *home.rglob("*"):
        os.chown(path, 1002, 2000, follow_symlinks=False)
    home.chmod(0o700)
    visitor = Visitor(sh.cluster, tmp_path_factory.mktemp("dave"))
    ok(sh.cluster.ssh(1, "access add-key dave --role account", visitor.public))
    assert "at /net/home and /home." in sh(f"mount add home {HOST}:/home --at /home/")
    sh("echo dave:x:1002:2000::/home/dave:/bin/sh | access import --passwd - --homes /home --apply")
    sh.until(lambda: all("/home" in sh("echo /*", node).split() for node in (2, 3)), "all nodes have the site path")
    return visitor


def test_a_site_path_hides_nothing_of_shoal_and_no_other_mount(sh, projects):
    for top in {*sh("ls /").split(), "proc", "sys", "shoal"} - {"nfs", "home", "test"}:
        assert "the system has its own files there" in sh(f"mount at open /{top}/lab", status=2)
    for path in "/nfs", PROJECTS, f"{PROJECTS}/inner":
        assert f"the mount 'open' is at {PROJECTS}" in sh(f"mount add other {HOST}:/sealed --at {path}", status=1)
    assert "no mount named 'other'" in sh("mount at other /other", status=1)
    assert [row["site_path"] for row in sh.json("mount list") if row["name"] != "home"] == [PROJECTS]
    assert f"/net/open is also at {PROJECTS}." in sh("mount")


@pytest.mark.parametrize("image", [None, "debian"])
def test_each_path_of_a_mount_keeps_its_name(sh, projects, debian, image):
    folder = folder_in(projects, f"named-{image}")
    (folder / "up").symlink_to("../../projects/hello")
    here = f"{PROJECTS}/{folder.name}"

    def words(script, **options):
        return sh(f"{debian if image else ''} sh -c '{script}'", **options).split()

    assert words("ls -d /nf*; ls /nfs /nfs/lab") == ["/nfs", "/nfs:", "lab", "/nfs/lab:", "projects"]
    assert words(f"cd {here}; /bin/pwd -P; cat up; cd -P ../..; /bin/pwd -P; cd projects; /bin/pwd -P;"
                 "cd /net/open; /bin/pwd -P") == [here, "hello", "/nfs/lab", PROJECTS, "/net/open"]
    assert words(f"cd /; cat nfs/lab/projects/hello /tmp/..{PROJECTS}/../projects/hello") == ["hello"] * 2
    words(f"test -d {PROJECTS} -a ! -h {PROJECTS}")
    assert words(f"echo new >{here}/a; mv {here}/a {here}/b; ln {here}/b /net/open/{folder.name}/c; cat {here}/c") == ["new"]
    assert sorted(path.name for path in folder.iterdir()) == ["b", "c", "up"]
    assert words(f"cd {here}; realpath . up /net/open/hello") == [here, f"{PROJECTS}/hello", "/net/open/hello"]
    assert words(f"df -P {here}")[-1] == PROJECTS and PROJECTS in sh("df -P").split()
    assert f"{PROJECTS}/hello" in words("find /nfs -maxdepth 3")
    assert words(f"rmdir {PROJECTS} || mv {PROJECTS}/ /nfs/lab/other || mv /net/open /tmp", status=1).count("busy") == 3
    if image:
        assert words(f"cd {here}; readlink /proc/self/cwd /proc/self/fd/0 <b; cat /shoal{PROJECTS}/hello") == [
            here, f"{here}/b", "hello"]
        assert f"{HOST}:/open {PROJECTS} nfs rw 0 0" in " ".join(words("cat /proc/mounts"))


@pytest.mark.parametrize("image", ["none", "debian"])
def test_a_home_at_its_site_path(sh, server, dave, debian, image, tmp_path):
    home = server.folder / "home/dave"
    (tmp_path / "sent").write_text("sent\n")
    ok(dave(f"image default {image}"))
    assert ok(dave("echo ~; pwd -P; on 2 pwd; current/bin/tool; on 3 /home/dave/current/bin/tool")).split() == [
        *["/home/dave"] * 3, "tool", "current/bin/tool", "tool", "/home/dave/current/bin/tool"]
    ok(dave.copy(tmp_path / "sent", f"/home/dave/current/{image}"))
    script = f"echo ~ $SLURM_SUBMIT_DIR; pwd -P; cat {image}; ~/env/bin/tool"
    submitted = dave(f"cd env; sbatch -W -o /home/dave/{image}.out --wrap '{script}'")
    assert ok(submitted) and not submitted.stderr
    assert (home / f"{image}.out").read_text().split() == [
        "/home/dave", "/home/dave/env", "/home/dave/env", "sent", "tool", "/home/dave/env/bin/tool"]
    ok(dave(f"run --job --name site-{image} --directory env --output {image}.run pwd; job wait site-{image}"))
    assert (home / f"env/{image}.run").read_text() == "/home/dave/env\n"
    assert ok(dave("cd env; srun -N 2 pwd")) == "/home/dave/env\n" * 2
    ok(dave("image default none"))


def test_an_image_keeps_its_own_homes(sh, dave, projects, debian):
    ok(dave("image build homely --from debian 'test ! -e /nfs && mkdir -p /home/app && echo own >/home/app/file && test -d env'"))
    script = "cat /home/app/file; ls /home; echo ~; pwd -P; cd /home; dave/env/bin/tool"
    assert ok(dave(f"image run homely sh -c '{script}'")).split() == [
        "own", "app", "/home/dave", "/home/dave", "tool", "dave/env/bin/tool"]
    ok(dave("image build namesake --from homely 'mkdir /home/dave'"))
    assert ok(dave("image run namesake sh -c 'echo ~; pwd -P; ls -d /home/dave/env'")).split() == [
        "/home/dave", "/home/dave", "/home/dave/env"]


def test_volumes_from_and_at_a_site_path(sh, projects, debian):
    folder = folder_in(projects, "site-volume")
    sh("mkdir /data/cover; echo cover >/data/cover/hello")
    assert sh(f"image run --volume {PROJECTS}:/ref:ro debian cat /ref/hello") == "hello\n"
    script = f"cat {PROJECTS}/hello; cd /nfs; cat lab/*/hello"
    assert sh(f"image run --volume /data/cover:{PROJECTS} debian sh -c '{script}'") == "cover\n" * 2
    sh(f"run --job --name at-site --image debian --volume {PROJECTS}/site-volume:/work touch /work/made; job wait at-site")
    assert (folder / "made").exists()


def test_a_task_that_uses_a_site_path_moves(sh, projects, debian):
    for name, flags in ("site-plain", ""), ("site-image", "--image debian"):
        script = f"cd {PROJECTS}; exec 3<hello; echo ready; {movable.waiting(name)}; cat - {PROJECTS}/hello <&3; /bin/pwd -P"
        movable.start(sh, name, f"sh -c '{script}'", flags=f"--movable {flags}")
        movable.move_on(sh, name)
        assert movable.finish(sh, name) == f"ready\nhello\nhello\n{PROJECTS}\n"


def test_a_rescue_login_works_while_the_server_is_down(sh, dave):
    def rescue(command):
        return run(*dave.ssh, "-ldave+rescue", command)

    assert ok(rescue("pwd")) == "/home/dave\n"
    ok(dave("sbatch -J unwanted --hold --wrap true"))
    sh.cluster.cut(SWITCH_PORT)
    try:
        done = rescue("pwd; squeue -h -o %j --me; scancel -n unwanted; squeue -h --me")
    finally:
        sh.cluster.heal(SWITCH_PORT)
    assert ok(done) == "/\nunwanted\n" and b"/home/dave: its NFS server does not answer" in done.stderr


def test_a_running_program_follows_a_changed_site_path(sh, server, projects):
    (server.folder / "sealed/hello").write_text("sealed\n")
    reading = f"read word <{PROJECTS}/hello; echo $word"
    assert sh(f"{reading}; mount at open /scratch; while test -e {PROJECTS}/hello; do sleep 0.1; done; cat /scratch/hello;"
              f"mount add sealed {HOST}:/sealed --at {PROJECTS} >/dev/null; {reading}").split() == ["hello", "hello", "sealed"]
    sh("mount remove sealed; mount at open none")
    assert not {"nfs", "scratch"} & set(sh("ls /").split())
