"""From bare machines to a cluster, with real dnsmasq and real firmware."""
import glob
import os
import pathlib
import re
import shutil
import subprocess

import mkimage
import pytest
from namespaces import needs_taps
from rack import Rack
from shoalcluster import paths

pytestmark = needs_taps

SERVERS = {1: ("e1000e", "nvme"), 2: ("vmxnet3", "ahci"), 3: ("e1000", "nvme4k")}
FIRMWARE_NIC = "virtio-net-pci,disable-legacy=on,romfile="  # booted by OVMF's own network stack, not by iPXE
SECURE_FIRMWARE = ("/usr/share/OVMF/OVMF_CODE_4M.snakeoil.fd", "/usr/share/OVMF/OVMF_VARS_4M.snakeoil.fd")


@pytest.fixture
def rack(logs):
    made = Rack(logs)
    made.advertise_router()
    yield made
    made.close()


def enrol(server, machines):
    for machine in machines:
        code = machine.expect(r"code is ([0-9a-f-]{19})")[1]
        server.expect(f"code {code}: waiting for approval")
    server.type("approve all", "the cluster has formed")
    assert "did not report" not in server.text and "be a voter" not in server.text


def test_three_servers_form_a_cluster_and_return_after_a_power_loss(rack):
    def power_on():
        return rack.serve("--dhcp", "server"), [rack.power_on(number, *devices) for number, devices in SERVERS.items()]

    def wait_joined():
        for number in SERVERS:
            server.expect(f"node{number}: joined as node {number}, durable")

    server, machines = power_on()
    enrol(server, machines)
    wait_joined()
    machines[0].type("put colour blue && on 1 uname -n && on 2 uname -n && on 3 uname -n", r"node1\s+node2\s+node3\s")
    for machine in machines:
        machine.cut_power()
    server.stop()

    server, machines = power_on()
    wait_joined()
    assert "approval" not in server.text
    key = (rack.folder / "state/shoal.key").read_text().strip()
    machines[2].type("get colour; key show; echo flag=$genesis.", rf"blue\s+{key}\s+flag=\.")


def test_served_configuration_follows_the_file(rack):
    rack.config.write_text("cluster = a\ngenesis = yes\n")
    server = rack.serve("--dhcp", "server")

    def fetch(name):
        script = ("import http.client as h; c = h.HTTPConnection('192.0.2.65', 7480);"
                  f"c.request('GET', '/{name}'); print(c.getresponse().read())")
        return subprocess.check_output([*rack.inside(), "/usr/bin/python3", "-c", script], text=True)

    def save(text):
        rack.config.with_suffix(".tmp").write_text(text)
        rack.config.with_suffix(".tmp").replace(rack.config)

    assert "genesis" in fetch("shoal.conf") and "404" in fetch("shoal.key")
    save("cluster = b\n")
    server.expect("now serving the changed files")
    save("cluster = c\ndisk = tape\n")
    server.expect("shoal.conf:2: 'tape'.*still serving the previous files")
    assert "cluster = b" in fetch("shoal.conf") and "genesis" not in fetch("shoal.conf")
    server.cut_power()
    watch = rack.run("ports", ["sh", "-c", "while ss -lun | grep -q ':69 '; do sleep 0.1; done; echo dnsmasq ended"])
    watch.expect("dnsmasq ended")


def test_a_failed_network_boot_is_repeated_unattended(rack):
    build = rack.folder / "build"
    build.mkdir()
    for name in ("BOOTX64.EFI", "bios-notice.0", "check-config", "shoal.img"):
        shutil.copy(f"{paths.build_folder()}/{name}", build)
    server = rack.serve("--dhcp", "server", "--build", build)
    served = re.search(r"TFTP root is (\S+)", (rack.folder / "state/dnsmasq.log").read_text())[1]
    os.truncate(f"{served}/shoal.img", 100000)  # behind the server's check
    machine = rack.power_on(1, FIRMWARE_NIC)
    machine.expect("restarts by itself")
    shutil.copy(f"{paths.build_folder()}/shoal.img", build)
    server.expect("waiting for approval")


def test_a_used_disk_is_reported_at_the_server(rack):
    server, machine = rack.serve("--dhcp", "server"), rack.power_on(1, FIRMWARE_NIC, "nvme")
    server.expect("waiting for approval")
    with open(rack.folder / "disk1", "r+b") as disk:
        disk.write(b"used")
    server.type("approve all", "node1: has no log disk: disk0 holds other data .* `disk init`")
    machine.type("disk init --yes disk0 && reboot", "Run `reboot`")
    server.expect("node1: joined as node 1, durable")


def test_a_machine_without_a_usable_disk_is_no_first_voter(rack):
    """Both machines also have the chipset's empty SATA controller, which has a driver."""
    server = rack.serve("--dhcp", "server")
    rack.power_on(1, FIRMWARE_NIC, extra=["-device", "am53c974", "-device", "ne2k_pci,romfile="])
    server.expect("machine 1 cannot be a voter: no disk is on a controller that has a driver")
    assert "SCSI controller 1022:2020: no driver" in server.text and "NIC 10ec:8029: no driver" in server.text
    server.type("approve all", "nothing was approved")
    rack.power_on(2, "e1000", "nvme", extra=["-device", "am53c974", "-device", "ne2k_pci,romfile="])
    server.expect("machine 2 can be a voter\n")
    server.type("approve all", "node2 is not a first voter")
    server.expect("node1: joined as node 1, durable")
    server.expect("node2: joined as node 2, without a log disk")


def test_a_machine_without_rdrand_is_told_a_remedy_that_works(rack):
    server, old_cpu = rack.serve("--dhcp", "server"), ["-cpu", "max,-rdrand,-rdseed"]
    machine = rack.power_on(1, "e1000", extra=old_cpu)
    machine.expect("add a VirtIO RNG device")
    server.expect("52:54:00:53:48:01 .*cannot enrol without RDRAND.*CPU type `host`")
    machine.cut_power()
    rack.power_on(1, "e1000", extra=[*old_cpu, "-device", "virtio-rng-pci"])
    server.expect("waiting for approval")


def test_a_rotated_key_reaches_the_firmware_by_approval(rack):
    server, machine = rack.serve("--dhcp", "server"), rack.power_on(1, FIRMWARE_NIC, "nvme")
    enrol(server, [machine])
    key = machine.type("put colour blue && key rotate >/dev/null && key show", r"\s([0-9a-f]{64})\s")[1]
    machine.cut_power()
    server.stop()
    (rack.folder / "state/shoal.key").write_text(key)
    server, machine = rack.serve("--dhcp", "server"), rack.power_on(1, FIRMWARE_NIC, "nvme")
    server.expect("is node1 and holds an earlier key")
    server.type("approve 1", "joined as node 1, durable")
    machine.expect("enrolled; the firmware keeps the cluster key")
    machine.type("get colour; key show", rf"blue\s+{key}")


@pytest.mark.parametrize("nic", [FIRMWARE_NIC, "e1000"], ids=["firmware", "ipxe"])
def test_beside_an_existing_dhcp_server(rack, nic):
    rack.add_dhcp_server()
    rack.config.write_text("cluster = a\ndisk = none\n")
    server = rack.serve()
    server.expect("found the DHCP server 192.0.2.66")
    enrol(server, [rack.power_on(1, nic)])
    server.expect(r"joined as node 1.*192\.0\.2\.7\d")


def test_uefi_http_boot(rack):
    rack.config.write_text("cluster = a\ndisk = none\n")
    server = rack.serve()
    no_pxe = [word for v in (4, 6) for word in ("-fw_cfg", f"name=opt/org.tianocore/IPv{v}PXESupport,string=n")]
    machine = rack.power_on(1, FIRMWARE_NIC, extra=no_pxe)
    machine.expect("loading from the HTTP server")
    enrol(server, [machine])


def test_legacy_bios_is_told_to_switch(rack):
    server = rack.serve("--dhcp", "server")
    rack.power_on(1, "e1000", firmware=None, extra=["-machine", "graphics=off"]).expect("Switch the boot mode to UEFI")
    server.expect("legacy BIOS mode")


def change_kernel_and_keep_checksum(path):
    image = path.read_bytes()
    kernel = mkimage.parse(image)[0]
    other = (int.from_bytes(kernel.data, "little") + (mkimage.CHECKSUM_PRIME << 8 * 2048)).to_bytes(kernel.bytes, "little")
    assert mkimage.checksum(other) == mkimage.checksum(kernel.data)
    path.write_bytes(image.replace(kernel.data, other))


@pytest.mark.parametrize("changed", [None, "shoal.img", "shoal.conf", "BOOTX64.EFI", "signer", "part"])
def test_secure_boot(rack, changed):
    """With the distribution's public test key, whose passphrase is its name."""
    key, signed, disk = rack.folder / "db.key", rack.folder / "signed", rack.folder / "stick.img"
    certificate = pathlib.Path(glob.glob("/usr/share/ovmf/*snakeoil.pem")[0])
    subprocess.run(["openssl", "rsa", "-in", certificate.with_suffix(".key"), "-passin", "pass:snakeoil", "-out", key],
                   check=True)
    subprocess.run([f"{paths.TOP}/tools/pxe", "sign", signed, "--sign-key", key, "--sign-cert", certificate], check=True)
    others = {"shoal.img": mkimage.build(mkimage.parse((signed / "shoal.img").read_bytes())[:-1]),
              "shoal.conf": b"run = key show\n", "BOOTX64.EFI": pathlib.Path(paths.build_folder(), "BOOTX64.EFI").read_bytes()}
    if changed == "signer":
        subprocess.run(["sbsign", "--key", key, "--cert", certificate, "--output", signed / "BOOTX64.EFI",
                        f"{paths.build_folder()}/BOOTX64.EFI"], check=True)
    elif changed == "part":
        change_kernel_and_keep_checksum(signed / "shoal.img")
    elif changed:
        (signed / changed).write_bytes(others[changed])
    subprocess.run([f"{paths.TOP}/tools/mkdisk.sh", disk, "BOOTX64.EFI", "shoal.img", "shoal.conf"], cwd=signed, check=True)
    machine = rack.power_on(1, FIRMWARE_NIC, firmware=SECURE_FIRMWARE, extra=[
        "-global", "driver=cfi.pflash01,property=secure,value=on", "-drive", f"if=none,id=stick,format=raw,file={disk}",
        "-device", "ide-hd,drive=stick,bootindex=0"])
    outcomes = {None: r"(?s)match the signed loader.*MiB of memory", "BOOTX64.EFI": "Access Denied",
                "signer": "accepts any bundle", "part": "cannot start: part 0 'kernel' is damaged"}
    machine.expect(outcomes.get(changed, f"cannot start: {changed} is not the"))


def test_the_server_names_only_the_machine_whose_firmware_refuses_the_loader(rack):
    """A wrong hint about the first machine would be due before the hint about the second."""
    server = rack.serve("--dhcp", "server")
    rack.power_on(1, FIRMWARE_NIC)
    server.expect("waiting for approval")
    since = len(server.text)
    machine = rack.power_on(2, FIRMWARE_NIC, firmware=SECURE_FIRMWARE,
                            extra=["-global", "driver=cfi.pflash01,property=secure,value=on"])
    address = server.expect(r"(\S+): fetched the loader", since)[1]
    machine.expect("Access Denied")
    machine.cut_power()
    assert server.expect(r"(\S+): has not fetched shoal.img .* If Secure Boot is on, turn it off")[1] == address


def test_peers_join_across_subnets(rack):
    rack.add_bridge("br1", "192.0.2.129/26")
    rack.shell("echo 1 > /proc/sys/net/ipv4/ip_forward")
    (rack.folder / "key").write_bytes(os.urandom(32))
    machines = []
    for number, router in ((1, 65), (2, 129)):
        settings = (f"cluster=a;disk=none;genesis=yes;voters=52:54:00:53:48:01,52:54:00:53:48:02;node=node{number};"
                    f"address=192.0.2.{router + 1}/26;gateway=192.0.2.{router};peers=192.0.2.66,192.0.2.130")
        machines.append(rack.power_on(number, FIRMWARE_NIC, firmware=None, bridge=f"br{number - 1}", extra=[
            "-kernel", f"{paths.build_folder()}/kernel.elf", "-initrd", f"{paths.build_folder()}/shoal.img",
            "-append", settings, "-fw_cfg", f"name=opt/shoal/key,file={rack.folder}/key"]))
    machines[0].expect(r"node1.*[$#>] ")
    machines[0].type("until put a b; do sleep 1; done; on 2 uname -n", r"node2\s")
