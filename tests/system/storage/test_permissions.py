"""/data checks permissions on the file that a request uses."""
import pytest

from access_clients import ok, run, runner, shell
from clusters import booted
from limits import HANG_S
from node_numbers import NUMBER
from sftp_client import session

pytestmark = pytest.mark.gate
USER = f"allow status read nodes -- on {NUMBER[2]}"
RACE = """
lua -e 'for i = 1, 60 do local f = io.open("f", "w") if f then f:close() end os.rename("secret", "f") os.rename("f", "secret") end
        io.open("done", "w"):close()' &
lua -e 'local reads = 0
        repeat local f = io.open("f") if f then reads = reads + #(f:read("a") or "") f:close() end until io.open("done")
        print(reads)'
wait
"""


@pytest.fixture(scope="module")
def cluster():
    with booted("test_permissions", 2, mem=256) as started:
        yield started


def test_renaming_during_open_reveals_no_file_of_the_admin(cluster):
    folder = "/data/w"
    shell(cluster, f"mkdir -m 777 {folder}; cat > {folder}/race <<'END'{RACE}END")
    shell(cluster, f"{USER} mkdir {folder}/u; (umask 077; echo ADMIN > {folder}/u/secret)")
    assert "Permission denied" in cluster.exec(1, f"{USER} cat {folder}/u/secret", limit=HANG_S).text
    assert shell(cluster, f"(cd {folder}/u; {USER} sh ../race)") == "0\n"
    assert shell(cluster, f"cat {folder}/u/secret") == "ADMIN\n"


def test_the_group_bits_apply_to_the_users_group(cluster):
    folder = "/data/g"
    shell(cluster, f"mkdir {folder}; echo shared > {folder}/f; chmod 640 {folder}/f")
    assert cluster.exec(1, f"{USER} cat {folder}/f", limit=HANG_S).status != 0
    assert shell(cluster, f"chgrp 65534 {folder}/f; {USER} cat {folder}/f") == "shared\n"
    assert "not permitted" in cluster.exec(1, f"{USER} chmod 666 {folder}/f", limit=HANG_S).text


@pytest.mark.parametrize("top", ["/data", "/tmp"])
def test_a_closed_directory_hides_its_names(cluster, top):
    user = "allow status read nodes -- on 1"
    shell(cluster, f"mkdir -m 700 {top}/vault; touch {top}/vault/f; ln -s f {top}/vault/link")
    commands = ["stat vault/f", "stat vault/absent", "readlink -v vault/link", "df vault/f"]
    for command in commands + ["fs where vault/f"] * (top == "/data"):
        assert "permission denied" in cluster.exec(1, f"(cd {top}; {user} {command})", limit=HANG_S).text.lower(), command
    if top == "/data":
        checked = cluster.exec(1, f"{user} fs check /data/vault", limit=HANG_S).text
        assert "0 damaged\nnot checked for lack of permission: 1" in checked
    shell(cluster, f"{user} stat {top}/vault && chmod 711 {top}/vault && {user} stat {top}/vault/f")


@pytest.mark.parametrize("top", ["/data", "/tmp"])
def test_a_user_cannot_give_a_file_away(cluster, top):
    user = "allow status read nodes -- on 1"
    shell(cluster, f"{user} sh -c 'touch {top}/gift && chown $(id -u) {top}/gift'")
    assert "not permitted" in cluster.exec(1, f"{user} chown 1234 {top}/gift", limit=HANG_S).text
    assert shell(cluster, f"stat -c %u {top}/gift") == "65534\n"


@pytest.mark.parametrize("top", ["/data", "/tmp"])
def test_touch_needs_write_permission_and_other_times_need_the_owner(cluster, top):
    user = "allow status read nodes -- on 1"
    shell(cluster, f"touch -t 200101010000 {top}/closed {top}/open; chmod 666 {top}/open")
    assert "Permission denied" in cluster.exec(1, f"{user} touch {top}/closed", limit=HANG_S).text
    assert "not permitted" in cluster.exec(1, f"{user} touch -t 200201010000 {top}/open", limit=HANG_S).text
    shell(cluster, f"{user} touch {top}/open && test {top}/open -nt {top}/closed")


def test_only_the_admin_role_creates_the_image_store(cluster):
    for command in ("mkdir /data/.images", "sh -c 'mkdir /data/mine && mv /data/mine /data/.images'"):
        assert "Permission denied" in cluster.exec(1, f"{USER} {command}", limit=HANG_S).text


def test_sftp_changes_owners_and_shows_space(cluster, tmp_path):
    (tmp_path / "config").write_text(ok(runner(cluster, "ssh-config")))
    shell(cluster, "touch /data/owned; mkdir -p /data/tree/a /data/tree/b")
    batch = b"chown 1234 /data/owned\nchgrp 99 /data/owned\ndf /data\n"
    listing = ok(run("sftp", "-F", "config", "-b", "-", "node1", stdin=batch, cwd=tmp_path))
    assert shell(cluster, "stat -c %u:%g /data/owned") == "1234:99\n"
    with session(*cluster.openssh("ssh", 1), "-s", "node1", "sftp") as ask:  # OpenSSH's client prints no link counts
        assert ask.listing("/data")["tree"].split()[1] == "4"
    assert listing.splitlines()[-1].split()[0] == shell(cluster, "df /data").splitlines()[-1].split()[1]


def test_check_accepts_a_long_path(cluster):
    folder = "/data/long" + "/$d" * 12
    setting = "d=$(printf %0199d 0)"
    shell(cluster, f"{setting}; mkdir -p {folder} && echo sound > {folder}/file && ln -s /tmp {folder}/link")
    assert shell(cluster, "fs check /data/long") == "checked 15 files and 0 chunks: 0 degraded, 0 damaged\n"
    assert shell(cluster, f"{setting}; fs check {folder}").startswith("checked 3 files")
    assert "inode" in shell(cluster, f"{setting}; fs where {folder}/file")
