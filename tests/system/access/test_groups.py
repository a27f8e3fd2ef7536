"""Groups of accounts: alice and bob are in lab, and carol is not."""
import json
import os
import re
import shlex
import shutil
import subprocess
import zipfile

import pytest

from access_clients import HANG_S, Api, Visitor, ok, run, shell
from clusters import booted
from images import add_image

LAB = "/data/groups/lab"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_groups", 2, mem=256) as started:
        yield started


@pytest.fixture(scope="module")
def people(cluster, tmp_path_factory):
    visitors = {name: Visitor(cluster, tmp_path_factory.mktemp(name)) for name in ("alice", "bob", "carol")}
    for name, visitor in visitors.items():
        shell(cluster, f"access add-key {name} --role account '{visitor.public.decode().strip()}'")
    assert shell(cluster, "access group create lab alice bob") == ""
    ok(visitors["alice"](f"echo secret >{LAB}/notes"))
    return list(visitors.values())


@pytest.fixture(scope="module")
def image(cluster, tmp_path_factory):
    """The host's own programs. The image has a group lab too."""
    root = tmp_path_factory.mktemp("root")
    for program in "sh", "git", "cat", "id", "chgrp", "stat":
        path = shutil.which(program, path="/usr/bin")
        for name in path, *re.findall(r"(/\S+) \(", subprocess.check_output(["ldd", path], text=True)):
            (root / name[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(name, root / name[1:])
    (root / "bin").symlink_to("usr/bin")
    for name in "git-receive-pack", "git-upload-pack":
        (root / "usr/bin" / name).symlink_to("git")
    (root / "etc").mkdir()
    (root / "etc/group").write_text("root:x:0:\nlab:x:50:")
    add_image(cluster, "tools", root)
    return "tools"


def refused(done):
    return done.returncode != 0 and re.search(rb"(?i)denied|not permitted", done.stdout + done.stderr)


def groups(cluster):
    return {group["name"]: group for group in json.loads(shell(cluster, "access group list --json"))}


def sftp(who, commands):
    return run("sftp", "-b", "-", *["-P" if word == "-p" else word for word in who.ssh[1:]], stdin=commands.encode())


def api_of(cluster, name):
    return Api(cluster, 2, shell(cluster, f"access add-token {name} --role account").strip())


@pytest.mark.gate
def test_members_share_files_until_they_are_removed(cluster, people):
    alice, bob, carol = people
    assert ok(bob("id -Gn; on 2 groups; id -Gn carol; id -Gn alice")) == "bob lab\nbob lab\ncarol\nalice lab\n"
    tops = f"{LAB}/work", "/tmp/work"
    for top in tops:
        ok(alice(f"umask 7; mkdir {top} && chgrp lab {top} && chmod g+s {top} && mkdir {top}/d && echo a >{top}/d/f"))
        ok(bob(f"cd {top} && test -w d/f && echo b >>d/f && touch d/f && mv d/f f && rmdir d"))
        assert ok(bob(f"stat -c '%U %G' {top}/f")) == "alice lab\n"
        assert refused(carol(f"cat {top}/f"))
    assert refused(carol("touch own; chgrp lab own"))
    shell(cluster, "access group remove lab bob", 2)
    for top in tops:
        assert refused(bob(f"cat {top}/f"))
    shell(cluster, "access group add lab bob", 2)
    assert ok(bob(f"on 2 cat {LAB}/work/f")) == "a\nb\n"


def test_two_accounts_push_to_a_repository_that_a_third_cannot_read(cluster, people, image, tmp_path):
    alice, bob, carol = people
    repository = f"{LAB}/paper.git"

    def git(who, *words):
        return run("git", "-c", "user.name=n", "-c", "user.email=n@example.org", *words, cwd=tmp_path,
                   env={**os.environ, "GIT_SSH_COMMAND": shlex.join(map(str, who.ssh[:-1]))})

    shell(cluster, f"image default --all {image}")
    try:
        ok(alice(f"git init -q --bare --shared -b main {repository}"))
        ok(bob(f"git config --global --add safe.directory {repository}"))
        for turn, who in enumerate((alice, bob, alice)):
            ok(git(who, "clone", f"127.0.0.1:{repository}", turn))
            ok(git(who, "-C", turn, "commit", "--allow-empty", "-m", f"turn {turn}"))
            ok(git(who, "-C", turn, "push", "origin", "HEAD:main"))
        assert ok(bob(f"cd {repository} && git gc -q && git fsck && git log --format=%s")) == "turn 2\nturn 1\nturn 0\n"
        assert b"does not appear to be a git repository" in git(carol, "clone", f"127.0.0.1:{repository}").stderr
    finally:
        shell(cluster, "image default --all --unset")
    shell(cluster, "fs snapshot create pushed")
    head = f"{repository}/HEAD"
    for command in (f"cat {head}", f"on 2 cat {head}", f"srun cat {head}", f"allow status -- cat {head}",
                    f"image run {image} cat {head}", f"image run --volume {repository}:/mnt {image} cat /mnt/HEAD",
                    f"cat {head.replace('/data', '/data/.snapshots/pushed')}"):
        assert "refs/heads/main" in ok(bob(command)), command
        assert refused(carol(command)), command
    assert sftp(carol, f"get {head} {tmp_path}/head").returncode and not (tmp_path / "head").exists()
    ok(sftp(bob, f"get {head} {tmp_path}/head"))
    assert api_of(cluster, "bob")("GET", f"/v1/files{head}") == (tmp_path / "head").read_bytes() == b"ref: refs/heads/main\n"
    api_of(cluster, "carol")("GET", f"/v1/files{head}", expect=403)


def test_images_jobs_sftp_and_the_api_know_the_group(cluster, people, image):
    _, bob, _ = people
    lab = groups(cluster)["lab"]["id"]
    script = f"id -Gn; id -Gn alice; test -w {LAB} && for f in /own ~/own; do : >$f; chgrp lab $f; stat -c %g $f; done"
    assert ok(bob(f"srun image run {image} sh -c '{script}'")).splitlines() == ["bob lab", "alice lab", str(lab), str(lab)]
    assert ok(bob(f"image run --user 7:7 {image} sh -c ': >{LAB}/seven; stat -c %g {LAB}/seven'")) == f"{lab}\n"
    assert re.search(r"bob +lab .* sent", ok(sftp(bob, f"mkdir sent\nchgrp {lab} sent\nls -l")))
    api = api_of(cluster, "bob")
    assert api("PUT", f"/v1/files{LAB}/upload", b"x", expect=201)["group"] == lab
    api("PUT", "/v1/files/data/bobs", b"x", expect=201)
    api("PATCH", "/v1/files/data/bobs?group=nosuch", expect=400)
    api("PATCH", "/v1/files/data/bobs?group=lab&mode=640")
    replaced = api("PUT", "/v1/files/data/bobs", b"y")
    assert (replaced["group"], replaced["mode"]) == (lab, "640")
    api_of(cluster, "carol")("PATCH", "/v1/files/data/home/carol?group=lab", expect=403)


def test_cp_keeps_a_targets_owner_and_a_sources_privacy(people):
    alice, bob, _ = people
    ok(alice(f"cd {LAB}; echo old >target; chmod 660 target; echo old >sealed; chmod 440 sealed"))
    ok(bob(f"echo new >source; cp source {LAB}/target; echo secret >source; chmod 600 source"))
    assert refused(bob(f"cp -p source {LAB}/target")) and refused(bob(f"cp source {LAB}/sealed"))
    assert ok(alice(f"cd {LAB}; cat target sealed; stat -c '%U %G %a' target")) == "new\nold\nalice lab 660\n"
    assert b"can't preserve times" in (copy := bob(f"echo new >open; cp -p open {LAB}/target")).stderr and copy.returncode == 1
    assert ok(bob(f"cp -f source {LAB}/sealed; cd {LAB}; stat -c '%U %a' sealed; rm sealed target")) == "bob 600\n"


def test_every_creator_keeps_the_group_and_the_bit(cluster, people, tmp_path):
    """The modes are those that GNU's programs leave on Linux."""
    alice, top = people[0], f"{LAB}/made"
    with zipfile.ZipFile(tmp_path / "a.zip", "w") as archive:
        archive.mkdir("d", 0o755)
        archive.writestr("d/f", "")
    ok(run(*alice.ssh, "cat >a.zip", stdin=(tmp_path / "a.zip").read_bytes()))
    ok(alice(f"umask 22; mkdir -p src/ro {top} && touch src/ro/f && mkfifo src/p && ln -s ../x src/l && "
             "chmod 555 src/ro && tar cf a.tar src"))
    ok(alice(f"""set -e; umask 22; cd {top}; tar xf ~/a.tar; tar czf a.tgz src; cp -r ~/src copy; cp ~/a.tar .
                 gzip a.tar; unzip -q ~/a.zip
                 mkdir -m 750 m; mkdir -pm 700 q/r; install -D ~/a.zip i/f; mkdir -m 00750 exact; mkdir p; tar xpf ~/a.tar -C p
                 mkdir -p n/in cleared; chmod -R 770 n; chmod 00770 cleared
                 sbatch -QW -o batch --wrap 'srun -o step true'; srun -N2 -o 'rank%t' true; trace -o trace true
                 ulimit -c unlimited; sh -c 'kill -ABRT $$' || mv core.* core"""))
    ok(sftp(alice, f"mkdir {top}/sftp\nput -p {tmp_path}/a.zip {top}/sftp"))
    api = api_of(cluster, "alice")
    api("PUT", f"/v1/files{top}/api", b"x", expect=201)
    shell(cluster, f"backup {top}/backup")
    rows = [line.split() for line in shell(cluster, f"cd {top}; find * | xargs stat -c '%n %G %A %a'").splitlines()]
    assert {"core", "batch", "step", "rank1", "sftp/a.zip", "src/l", "copy/ro/f"} - {name for name, *_ in rows} == set()
    assert [name for name, group, *_ in rows if group != "lab"] == []
    assert {name: mode for name, _, kind, mode in rows if kind[0] == "d"} == {
        "src": "2755", "src/ro": "2555", "copy": "2755", "copy/ro": "2555", "d": "2755", "m": "2750", "q": "2755", "q/r": "2700",
        "i": "2755", "sftp": "2755", "exact": "750", "p": "2755", "p/src": "755", "p/src/ro": "555",
        "n": "2770", "n/in": "2770", "cleared": "770"}
    shell(cluster, f"rm -r {top}")


def test_a_partition_admits_the_members_of_its_groups(cluster, people):
    alice, bob, carol = people
    shell(cluster, "access group create ours alice bob")
    shell(cluster, "scontrol create PartitionName=ours Nodes=ALL AllowGroups=ours AllowAccounts=ALL")
    shell(cluster, "scontrol update PartitionName=ours AllowAccounts=ALL")
    assert "AllowGroups=ours AllowAccounts=ALL" in ok(carol("scontrol show partition ours"))
    assert ok(carol("sinfo -ho '%R %g'")) == "ours ours\nall all\n"
    held = int(ok(carol("sbatch --parsable -H --wrap true")))
    for command in ("sbatch -p ours --wrap true", "srun -p ours true", "salloc -p ours true", "run --job --partition ours true",
                    "run --job --restart always --partition ours true", f"scontrol update JobId={held} Partition=ours"):
        assert b"not open to you" in carol(command).stderr, command
    answer = api_of(cluster, "carol")("POST", "/v1/jobs", {"command": ["true"], "partition": "ours"}, expect=409)
    assert "not open to you" in str(answer)
    ok(alice("srun -p ours true"))
    assert bob("run --job --name failing --partition ours --wait false").returncode == 1
    shell(cluster, "access group remove ours bob; job partition ours accounts=carol")
    assert b"not open to you" in bob("srun -p ours true").stderr
    assert b"no longer open" in bob("job retry failing").stderr
    ok(carol(f"scancel {held}; srun -p ours true"))
    assert shell(cluster, "job partitions").endswith(" carol,@ours\n")
    [listed] = api_of(cluster, "bob")("GET", "/v1/partitions")
    assert (listed["accounts"], listed["groups"]) == (["carol"], ["ours"])
    for command, text in (("scontrol update PartitionName=ours AllowGroups=lab,nosuch", b"nosuch: no such account or group"),
                          ("scontrol update PartitionName=ours AllowGroups=lab AllowAccounts=bob", b"differ"),
                          ("scontrol update PartitionName=ours AllowGroups=none", b"no such account or group"),
                          ("job partition ours groups=bob", b"bob: no such group")):
        assert text in cluster.ssh(1, command).stderr
    assert b"only an admin" in bob("job partition ours groups=lab").stderr
    gone = groups(cluster)["ours"]["id"]
    shell(cluster, "access group delete ours; job partition ours accounts=none")
    assert b"not open to you" in alice("srun -p ours true").stderr
    assert ok(alice("sinfo -hp ours -o %g")) == f"{gone}\n"
    for allowed, shown in ("bob,lab", "lab,bob"), ("ALL", "all"):
        assert shell(cluster, f"scontrol update PartitionName=ours AllowGroups={allowed}; sinfo -hp ours -o %g") == f"{shown}\n"
    shell(cluster, "scontrol delete PartitionName=ours")


def test_a_groups_quota_binds_all_members(cluster, people):
    alice, bob, _ = people
    shell(cluster, "access group create small alice bob && fs quota small --bytes 1M")
    ok(alice("head -c 1048576 /dev/zero >/data/groups/small/a"))
    for command in "echo more >more; cp more /data/groups/small", "chgrp small more":
        assert b"quota" in bob(command).stderr.lower()
    rows = {row["group"]: row for row in Api(cluster)("GET", "/v1/fs/group-usage")}
    assert rows["small"]["bytes"] == rows["small"]["quota_bytes"] == 1 << 20
    assert "small" in shell(cluster, "fs usage --groups") and "small" not in shell(cluster, "fs usage")
    ok(bob("rm -f /data/groups/small/a && chgrp small more"))
    shell(cluster, "access group delete small")


def test_a_new_group_gets_nothing_of_a_deleted_one(cluster, people):
    alice, _, carol = people
    shell(cluster, "access group create old alice && tar -C /data/groups -cf /tmp/old.tar old")
    first = groups(cluster)["old"]["id"]
    assert "gets no directory" in shell(cluster, "access group delete old && access group create old carol 2>&1")
    assert groups(cluster)["old"]["id"] != first and groups(cluster)["old"]["members"] == ["carol"]
    assert refused(alice("ls /data/groups/old")) and refused(carol("ls /data/groups/old"))
    assert shell(cluster, "tar -C /tmp -xf /tmp/old.tar && stat -c %G /tmp/old") == "old\n"  # by name


def test_mistakes_change_nothing(cluster, people):
    before = groups(cluster)
    for words, cause in (("group create lab", "name of a group"), ("group create bob", "name of an account"),
                         ("add-token lab --role account", "name of a group"), ("group create ..", "begin with a dot"),
                         ("group create a/b", "letters"), ("group create new bob dave", "no account 'dave'"),
                         ("group add lab carol dave", "no account 'dave'"), ("group remove lab bob dave", "no account"),
                         ("group delete nosuch", "no group 'nosuch'"), ("group add lab", "usage")):
        assert cause in shell(cluster, f"! access {words} 2>&1")
    carol = people[2]
    assert b"admin role" in carol("access group add lab carol").stderr
    assert carol(f"put .shoal/fs/groups/of/40002 {before['lab']['id']}").returncode
    assert json.loads(ok(carol("access group list --json"))) == list(before.values())


def test_a_backup_has_the_groups(cluster, people):
    shell(cluster, "fs quota lab --files 5000")
    tokens = [shell(cluster, f"access add-token {name} --role account").strip() for name in ("bob", "carol")]
    backup = cluster.ssh(1, "backup --all")
    assert backup.returncode == 0, backup.stderr
    with booted("test_groups_restored", 1, mem=256) as new:
        ok(new.ssh(1, "restore -", backup.stdout))
        assert groups(new) == groups(cluster) and "5000" in shell(new, "fs quota lab")
        assert Api(new, 1, tokens[0])("GET", f"/v1/files{LAB}/notes") == b"secret\n"
        Api(new, 1, tokens[1])("GET", f"/v1/files{LAB}/notes", expect=403)
        shell(new, "backup /tmp/tables && access group delete lab && access group create lab")
        assert "lab is another group" in shell(new, "! restore --force /tmp/tables 2>&1")


def test_an_account_is_in_up_to_256_groups(cluster, people):
    bob = people[1]
    for first in range(2, 257, 51):
        shell(cluster, f"for n in $(seq {first} {first + 50}); do access group create g$n bob || exit; done")
    assert "256 groups" in shell(cluster, "! access group create g257 bob 2>&1")
    assert len(ok(bob("touch /data/groups/g256/f && id -Gn")).split()) == 257
    assert groups(cluster)["g256"]["members"] == ["bob"]


def test_a_node_without_a_quorum_uses_its_own_copy(cluster, people):
    alice, bob, carol = people
    ok(alice("umask 27; echo here >/tmp/local; chgrp lab /tmp/local"))
    cluster.kill(2)
    cluster.wait_until(lambda: not cluster.has_quorum(1)[0], "the loss of the quorum", HANG_S)
    assert ok(bob("cat /tmp/local; stat -c %G /tmp/local")) == "here\nlab\n"
    assert refused(carol("cat /tmp/local"))
