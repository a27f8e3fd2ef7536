"""A rack in a site. Three machines boot over PXE behind the gateway; the people, their homes, the package mirror and the mail
relay are on the other network."""
import contextlib
import json
import os
import random
import re

import pytest
from access_clients import ok, run
from apt_mirror import image_with_apt, make_mirror
from limits import HANG_S
from mail_relay import Relay, make_certificates
from namespaces import visiting
from nfs_site import NfsServerThatLosesPower, needs_ganesha
from site_network import OUTSIDE, SHOAL, UPLINK, Site, until
from ssh_options import QUICK_EXCHANGE

pytestmark = needs_ganesha

ADDRESS = "192.0.2.100"
PEOPLE = {"alice": (1400000001, 1400002000), "bob": (1002, 1400002000)}
BLOCK = 1100 << 10  # several WRITE calls, so that they are unstable until COMMIT
INPUT = random.Random(1).randbytes(4 * BLOCK)
# Each element copies half of the input, and waits in /data until the others have done so.
SCRIPT = f"""#!/bin/bash -e
#SBATCH --array 1-3 --output log.%a --mail-type END,FAIL
copy() {{ dd if=~/input of=copy.$SLURM_ARRAY_TASK_ID bs={BLOCK} skip=$1 seek=$1 count=1 conv=notrunc,fsync status=none; }}
greet
copy 0; copy 1
halfway=/data/home/alice/$SLURM_ARRAY_JOB_ID
touch $halfway.$SLURM_ARRAY_TASK_ID
until [ -e $halfway.1 -a -e $halfway.2 -a -e $halfway.3 ]; do sleep 0.5; done
copy 2; copy 3
cmp ~/input copy.$SLURM_ARRAY_TASK_ID
flock ~/lock sh -c 'uname -n >>nodes'
echo copied
"""


@pytest.fixture
def site(logs):
    with contextlib.closing(Site(logs)) as made:
        yield made


@pytest.fixture
def nfs(site):
    with contextlib.closing(NfsServerThatLosesPower(site.folder, site.outside.namespace)) as server:
        for name, ids in PEOPLE.items():
            (server.folder / "home" / name).mkdir(0o755)
            os.chown(server.folder / "home" / name, *ids)
        server.start()
        yield server


@pytest.fixture
def relay(site):
    make_certificates(site.folder)
    with visiting(site.outside.namespace):
        made = Relay(site.folder, OUTSIDE)
        made.start("starttls")
    yield made
    made.stop()


@pytest.fixture
def mirror(site):
    files = site.folder / "mirror"
    make_mirror(files)
    server = site.outside.run("mirror", ["/usr/bin/python3", "-u", "-m", "http.server", "-b", OUTSIDE, "-d", files, "8000"])
    server.expect("Serving HTTP")
    return server


class Person:
    """Someone on the other network, who knows only the boot host's name and port."""

    def __init__(self, site, name):
        key = site.folder / f"{name}.key"
        ok(run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", key))
        self.public = site.folder / f"{name}.key.pub"
        self.ssh = [*site.inside(site.outside.namespace), "ssh", "-F", "none", "-i", key, "-p", "2222", "-oBatchMode=yes",
                    "-oIdentitiesOnly=yes", "-oStrictHostKeyChecking=accept-new", f"-oUserKnownHostsFile={site.folder}/known",
                    f"-o{QUICK_EXCHANGE}", f"{name}@{UPLINK}"]

    def attempt(self, command, stdin=b""):
        return run(*self.ssh, command, stdin=stdin, timeout=2 * HANG_S)

    def __call__(self, command, stdin=b""):
        return ok(self.attempt(command, stdin))

    def json(self, command):
        return json.loads(self(f"{command} --json"))


def boot(site, admin):
    site.config.write_text(site.config.read_text() + f"cluster_address = {ADDRESS}\nencrypt = on\n")
    server = site.serve("--uplink", "wan", "--ssh-key", admin.public)
    for number in 1, 2, 3:
        site.power_on(number, "virtio-net-pci,disable-legacy=on,romfile=", "nvme", disk_bytes=1 << 30)
    server.expect("(?s)(waiting for approval.*){3}")
    server.type("approve all", "the cluster has formed")
    server.expect(f"forwarding 2222 and 8443 to {ADDRESS}")
    until(lambda: site.outside.call(UPLINK, 2222).startswith(SHOAL))
    until(lambda: [node["state"] for node in admin.json("job nodes")] == ["ready"] * 3)
    until(lambda: not admin.attempt("touch /data/first").returncode)  # the disks are first checked to be blank
    until(lambda: admin.json("fs status")["health"] == "healthy")


def join_site(site, admin, relay, people):
    admin("mount add home nfs.site.test:/home")
    admin("cat >/data/site-ca.pem", (site.folder / "ca.pem").read_bytes())
    admin(f"access mail relay smtp.site.test:{relay.port} --domain site.test --authority /data/site-ca.pem")
    for name, person in people.items():
        admin(f"mkdir -p /data/.people; cat >/data/.people/{name}", person.public.read_bytes())
    admin("cat >/data/.group", b"lab:x:1400002000:\n")
    passwd = "".join(f"{name}:x:{uid}:{gid}::/home/{name}:/bin/bash\n" for name, (uid, gid) in PEOPLE.items())
    admin("access import --passwd - --group /data/.group --keys /data/.people --homes /home=/net/home --apply", passwd.encode())
    admin("image import debian", image_with_apt().read_bytes())


def submit(alice, name):
    return int(alice(f"umask 077; mkdir -m 755 {name}; cd {name}; sbatch --parsable -J {name}", SCRIPT.encode()))


def check_results(alice, bob, relay, folder, job):
    assert not alice.attempt(f"job wait {job}").returncode, alice(f"job show {job}; cat {folder.name}/log.*")
    for index in "123":
        assert (folder / f"log.{index}").read_text() == f"hello {index}\ncopied\n"
        is_whole = (folder / f"copy.{index}").read_bytes() == INPUT  # pytest would compare the bytes for minutes
        assert is_whole
    assert sorted((folder / "nodes").read_text().split()) == ["node1", "node2", "node3"]
    assert {(path.stat().st_uid, path.stat().st_gid) for path in (folder, *folder.iterdir())} == {PEOPLE["alice"]}
    assert alice(f"stat -c '%U:%G %a' {folder.name}/* | uniq") == "alice:alice 600\n"
    assert bob(f"stat -c '%U:%G %a' /net/home/alice/{folder.name}/* | uniq") == "alice:lab 600\n"

    refused = bob.attempt(f"cat /net/home/alice/{folder.name}/*")
    assert not refused.stdout and refused.stderr.count(b"Permission denied") == 7

    def subjects():
        return [subject for subject in relay.subjects("alice@site.test") if f"Name={folder.name} " in subject]
    subject, = until(subjects)
    assert re.fullmatch(rf"Slurm Array Summary Job_id={job}_\* \({job}\) Name=\w+ Ended, COMPLETED, ExitCode \[0-0\]", subject)


def test_an_imported_account_works_in_its_home_at_the_site(site, nfs, relay, mirror):
    admin, alice, bob = (Person(site, name) for name in ("root", "alice", "bob"))
    home = nfs.folder / "home/alice"
    boot(site, admin)
    join_site(site, admin, relay, {"alice": alice, "bob": bob})

    client, _, server, _, *rest = alice("echo $SSH_CONNECTION; id -un; pwd").split()
    assert (client, server, rest) == (OUTSIDE, ADDRESS, ["alice", "/net/home/alice"])
    alice("touch lock; cat >input", INPUT)
    assert bob("wc -c </net/home/alice/input") == f"{len(INPUT)}\n"

    alice("image build mine --from debian 'echo deb [trusted=yes] http://mirror.site.test:8000 ./ >/etc/apt/sources.list;"
          "apt-get update && apt-get install -y greet' && image default mine")
    mirror.expect(f"{UPLINK} .*GET /greet.deb")

    check_results(alice, bob, relay, home / "calm", submit(alice, "calm"))
    assert alice("flock lock on all sh -c 'flock -n /net/home/alice/lock echo taken || echo busy'") == "busy\n" * 3
    clients = re.findall(r"([\d.]+)\]?:(\d+) *$", nfs.shell("ss -Htn state established sport = 2049"), re.M)
    assert [(address, int(port) < 1024) for address, port in clients] == [(UPLINK, True)] * 3

    with nfs.losing_power(at_size=2 * BLOCK):
        job = submit(alice, "stormy")
    sizes = [(home / f"stormy/copy.{index}").stat().st_size for index in "123"]
    assert sizes == [2 * BLOCK] * 3 and nfs.lost_bytes >= BLOCK
    until(lambda: admin.json("mount list")[0]["state"] == "unreachable")
    nfs.start()
    check_results(alice, bob, relay, home / "stormy", job)
    assert len(relay.mails) == 2
