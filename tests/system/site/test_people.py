"""`access import` with real keys, logins, homes and backups. tests/host/access/test_import.c has the rules."""
import json
import os
import re

import pytest

from access_clients import TOP, Api, Visitor, ok, run, runner, shell
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S

PAGE = (TOP / "docs/operations/site-accounts.md").read_text()
SCRIPT, PROMISED, BY_NAME = re.findall(r"^```\w+\n(.*?)^```", PAGE, re.M | re.S)
PASSWD = "root:x:0:0::/root:/bin/bash\nalice:x:1001:2000:Alice:/home/alice:/bin/bash\nbob:*:1400000002:100::/home/bob:/bin/sh\n"
GROUP = "root:x:0:\nusers:x:100:\nlab:x:2000:bob\n"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_people", 1, mem=384) as started:
        yield started


class Site:
    """The host of the manual's script. Its `getent` prints files, and its `ssh` is the runner's."""

    def __init__(self, cluster, folder):
        self.folder, self.keys = folder, folder / "keys"
        self.keys.mkdir()
        (folder / "ssh_config").write_text(ok(runner(cluster, "ssh-config")))
        self.alice = Visitor(cluster, folder)

    def imports(self, options="", passwd=PASSWD, group=GROUP):
        (self.folder / "passwd").write_text(passwd)
        (self.folder / "group").write_text(group)
        script = SCRIPT.replace("/etc/ssh/keys", str(self.keys)).replace("--prune", f"--prune {options}")
        functions = 'getent() { cat "$1"; }; ssh() { command ssh -F ssh_config "$@"; }\n'
        return run("sh", "-c", functions + script, cwd=self.folder)

    def login(self, name, command):
        return run(*self.alice.ssh[:-1], f"{name}@127.0.0.1", command)


@pytest.fixture(scope="module")
def site(cluster, tmp_path_factory):
    made = Site(cluster, tmp_path_factory.mktemp("site"))
    (made.keys / "alice").write_bytes(b"\xef\xbb\xbf# laptop\r\n" + made.alice.public.strip() + b"\r\n")
    assert re.sub(r"SHA256:\S+", "SHA256:...", ok(made.imports())) == PROMISED
    assert made.login("alice", "true").returncode == 255
    ok(made.imports("--apply"))
    return made


def site_ids(cluster):
    return json.loads(shell(cluster, "access site list --json"))


def test_an_imported_account_logs_in_and_is_listed(cluster, site):
    assert ok(site.imports("--apply")) == "There is nothing to change.\n"
    assert ok(site.login("alice", "id -Gn; pwd; stat -c '%U %a' .")) == "alice lab\n/data/home/alice\nalice 700\n"
    assert site.login("bob", "true").returncode == 255
    listed = site_ids(cluster)
    ids = [(account["name"], account["site_uid"], account["site_gid"]) for account in listed["accounts"]]
    assert ids == [("alice", 1001, 2000), ("bob", 1400000002, 100)]
    api = Api(cluster)
    assert api("GET", "/v1/site-ids") == listed == json.loads(ok(site.login("alice", "access site list --json")))
    assert [c["site_uid"] for c in api("GET", "/v1/credentials") if c["name"] == "alice"] == [1001]
    assert json.loads(shell(cluster, "access group list --json"))[0]["site_gid"] == 2000
    assert re.search(r"^bob +account +40001 +1400000002 +100 +/data/home/bob$", shell(cluster, "access site list"), re.M)
    for command in "access site set alice 5 5", "echo | access import --passwd -", "put .shoal/accounts/site/user/40000 '0 0 0 '":
        assert site.login("alice", command).returncode != 0
    ok(site.login("alice", "echo 'eve:x:1005:100::/:' >/tmp/list"))
    assert "a user can change it" in cluster.exec(1, "access import --passwd /tmp/list", limit=HANG_S).text
    assert site_ids(cluster) == listed


def test_keys_with_options_and_cut_keys_admit_nobody(site):
    (site.keys / "bob").write_bytes(b'restrict,command="echo a b" ' + site.alice.public + site.alice.public[:60])
    done = site.imports("--apply")
    (site.keys / "bob").unlink()
    assert done.returncode == 3 and b"bob:1: skipped a key with options" in done.stderr and b"bob:2: skipped" in done.stderr
    assert site.login("bob", "true").returncode == 255


def test_a_backup_has_the_site_ids(cluster, site):
    listed = site_ids(cluster)
    shell(cluster, "backup /tmp/tables && access site clear alice && access site set bob 1001 100")
    refused = cluster.exec(1, "restore --force /tmp/tables", limit=HANG_S)
    assert refused.status and "other site ids" in refused.text
    shell(cluster, "access site clear bob && restore --force /tmp/tables")
    assert site_ids(cluster) == listed


def test_a_new_home_a_new_name_and_a_removal(cluster, site):
    add_image(cluster, "shell", debian_image(SHELL))
    ok(site.login("alice", "echo kept >notes; image default shell"))
    assert ok(site.login("alice", "id -un; echo ~alice")) == "alice\n/data/home/alice\n"
    renamed = {"passwd": PASSWD.replace("alice", "asmith")}
    os.rename(site.keys / "alice", site.keys / "asmith")
    assert site.imports("--apply", **renamed).returncode == 3
    assert ok(site.imports("--apply --rename", **renamed)) == "rename account alice to asmith\nMade these changes.\n"
    assert ok(site.login("asmith", "id -un; id -gn; pwd")) == "asmith\nasmith\n/data/home/asmith\n"
    assert ok(site.login("asmith", "cat notes /data/home/alice/notes")) == "kept\nkept\n"
    assert site.login("alice", "true").returncode == 255
    ok(site.imports("--apply --homes /home=/net/home", **renamed))
    assert ok(site.login("asmith+rescue", "echo $HOME")) == "/net/home/asmith\n"
    token = shell(cluster, "access add-token asmith --role account").strip()
    assert "/net/home/asmith" in Api(cluster, token=token)("POST", "/v1/commands", {"command": ["printenv", "HOME"]})
    (site.keys / "asmith").rename(site.keys / "bob")
    assert "remove account asmith\n" in ok(site.imports("--apply", passwd=re.sub("alice.*\n", "", PASSWD)))
    assert site.login("asmith", "true").returncode == 255
    assert ok(site.login("bob", "id -un")) == "bob\n"


def test_the_recipe_without_enumeration_lists_the_groups_of_named_people(tmp_path):
    (tmp_path / "people").mkdir()
    without_group = 'id() { command id "$@"; echo 54321; }'
    ok(run("sh", "-ec", f"cd {tmp_path}; {without_group}\n{BY_NAME.replace('alice bob', 'root daemon')}"))
    for name in "passwd", "group":
        assert {"root", "daemon"} <= set(re.findall(r"^[^:]+", (tmp_path / "people" / name).read_text(), re.M))
