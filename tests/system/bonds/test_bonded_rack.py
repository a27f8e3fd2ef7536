"""Three machines boot over PXE into LACP bonds, and compute while their cables are pulled."""
import re
import subprocess

from access_clients import TOP
from bond_rack import LACP, LINKS, VIRTIO, Host, bond_rack
from mpi_images import image_of
from namespaces import needs_taps

pytestmark = needs_taps

MACHINES = {1: (VIRTIO, VIRTIO), 2: (VIRTIO, "e1000,romfile="), 3: (VIRTIO, "vmxnet3,romfile=")}
PROGRAMS = {"solver": [TOP / "tests/system/members-mpi/solver.c"],
            "idle.so": ["-shared", "-fPIC", TOP / "tests/system/support/sleep_when_idle.c"]}
SOLVE = ("cd /data && rm -f field && run --mpi -n 3 --image mpich "
         """sh -c 'echo on node $SHOAL_NODE; LD_PRELOAD="$LD_PRELOAD /data/idle.so" exec /data/solver {}'""")


def form_cluster(rack):
    """The firmware does not speak LACP, so the switch falls back to the link on which the machines boot."""
    with open(rack.config, "a") as config:
        config.write("bond = lacp\n")
    server = rack.serve("--dhcp", "server", "--ssh-key", rack.key.with_suffix(".pub"))
    for number, nics in MACHINES.items():
        rack.ports[number] = (*LACP, "other_config:lacp-fallback-ab=true")
        rack.power_on(number, nics, "nvme", disk_bytes=1 << 30)
        rack.prefer_first_link(number)
    addresses = [server.expect(rf"#\d+ 52:54:00:53:48:0{number} .*?(192\.0\.2\.\d+).*waiting for approval")[1]
                 for number in MACHINES]
    server.type("approve all", "the cluster has formed")
    return {number: Host(rack, address) for number, address in zip(MACHINES, addresses)}


def install(rack, node):
    node.until("echo >/data/first; fs status", "healthy")
    node.say("image import mpich", image_of("mpich").read_bytes())
    for name, arguments in PROGRAMS.items():
        subprocess.run(["gcc", "-O2", *arguments, "-o", rack.work / name], check=True)
        node.say(f"cat >/data/{name} && chmod +x /data/{name}", (rack.work / name).read_bytes())


def results(text):
    return re.findall(r"step \d+: \w+", text)


def test_an_mpi_job_finishes_while_each_link_is_pulled(logs):
    def await_steps():
        job.expect(rf"step {len(results(job.text)) + 2}: ")

    with bond_rack(logs) as rack:
        nodes = form_cluster(rack)
        for number in MACHINES:
            rack.await_members(number)
        install(rack, nodes[1])
        job = rack.run("job", [*nodes[1].ssh, SOLVE.format(0) + "; echo status $?."])
        await_steps()
        for number, node in nodes.items():
            for link in LINKS:
                rack.pull(number, link)
                node.await_link(number, link, "no carrier")
                await_steps()
                rack.plug(number, link)
                node.await_link(number, link, "active")
                rack.await_members(number)
        nodes[1].say("touch /data/stop")
        assert job.expect(r"status (\d+)\.")[1] == "0", job.text
        assert len(set(re.findall(r"on node (\S+)", job.text))) == 3
        assert results(job.text) == results(nodes[1].say(SOLVE.format(len(results(job.text)))))
