"""The boot host as gateway, with real nftables, iptables, dnsmasq and chrony. Only the last test boots a machine."""
import os
import re
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest
from limits import HANG_S
from namespaces import needs_namespaces
from shoalcluster import paths
from site_network import DNSMASQ, INSIDE, OUTSIDE, SHOAL, UPLINK, Site, chronyd, until
from ssh_options import QUICK_EXCHANGE

pytestmark = needs_namespaces

GATEWAY = ("--uplink", "wan")
SHARED = "192.0.2.100"  # the cluster address
FIREWALLS = {
    "iptables": "iptables -P FORWARD DROP; iptables -P INPUT DROP; iptables -A INPUT -p udp --dport 7480 -j ACCEPT;"
                "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -A FORWARD -p tcp --dport 25 -j DROP",
    "nftables": "nft 'table inet filter {"
                " chain input { type filter hook input priority 0; policy drop;"
                " ct state established accept; udp dport 7480 accept; };"
                " chain forward { type filter hook forward priority 0; policy drop; tcp dport 25 drop; }; }'",
}


@pytest.fixture
def site(logs):
    made = Site(logs)
    yield made
    made.close()


def helper_of(server):
    pid = server.process.pid
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    helper, = (int(child) for child in children if b"gateway.helper" in Path(f"/proc/{child}/cmdline").read_bytes())
    return helper


def reaches_site(node, address=UPLINK):
    return node.call(OUTSIDE, 80).startswith(f"site {address} ")


def test_without_an_uplink_the_server_says_so_and_changes_nothing(site):
    node, = site.add_nodes(SHOAL)
    before = site.settings()
    assert "the nodes will reach nothing outside" in site.serve().text
    assert site.settings() == before and node.call(OUTSIDE, 80) == "" and node.call(INSIDE, 53) == "refused"


def test_a_lease_names_the_gateway_and_the_hosts_search_domains(site):
    node, = site.add_nodes(SHOAL)
    site.resolver.write_text("domain old.test\nsearch site.test. . " + " ".join(f"{letter * 60}.test" for letter in "abcd"))
    site.serve(*GATEWAY)
    offer = node.ask_for_lease(3, 6, 42, 119)
    assert offer[3] == offer[6] == offer[42] == socket.inet_aton(INSIDE)
    assert offer[119].startswith(b"\4site\4test\0\x3c" + b"a" * 60) and b"ccc" in offer[119] and b"ddd" not in offer[119]


def test_nodes_reach_the_site_and_the_site_reaches_only_the_forwarded_ports(site):
    node, = site.add_nodes(SHOAL)
    site.boot_host.listen(22, "the host's sshd")
    server = site.serve(*GATEWAY)
    assert "nothing outside" not in server.text and "gateway: warning" not in server.text
    assert reaches_site(node) and node.resolve("mirror.site.test") == OUTSIDE
    assert int(node.call(OUTSIDE, 80, source_port=701).split()[-1]) < 1024 <= int(node.call(OUTSIDE, 80).split()[-1])
    assert site.outside.call(UPLINK, 2222) == "refused"
    site.announce(node)
    assert until(lambda: site.outside.call(UPLINK, 2222).startswith(f"{SHOAL} node1 {OUTSIDE} "))
    assert site.outside.call(UPLINK, 8443).startswith(f"https node1 {OUTSIDE} ")
    assert site.outside.call(UPLINK, 22).startswith("the host's sshd")
    assert site.outside.call(UPLINK, 53) == "refused"
    site.outside.shell(f"ip route add 192.0.2.64/26 via {UPLINK}")
    assert site.outside.call("192.0.2.71", 22) == ""


def test_a_source_port_that_is_taken_is_replaced_by_one_on_its_side_of_1024(site):
    nodes = site.add_nodes(SHOAL, SHOAL, SHOAL)
    site.serve(*GATEWAY)
    for port in 1, 511, 512, 1023, 1024, 65535:
        seen = {int(node.call(OUTSIDE, 80, source_port=port).split()[-1]) for node in nodes}
        assert [other < 1024 for other in seen] == [port < 1024] * 3


def test_the_forward_follows_a_node_that_answers(site):
    other, second, third = nodes = site.add_nodes("SSH-2.0-dropbear", SHOAL, SHOAL)
    server = site.serve(*GATEWAY, "--ssh-port", "22", "--https-port", "0")
    site.announce(*nodes)
    server.expect("forwarding 22 to 192.0.2.72")
    until(lambda: "node2" in site.outside.call(UPLINK, 22))
    assert site.outside.call(UPLINK, 8443) == "refused"

    def probes():
        return int(second.shell("nstat -asz TcpOutSegs").split()[-2])
    accepted, sent = second.accepted, probes()
    until(lambda: probes() >= sent + 3)
    assert second.accepted == accepted, "a probe must not start an SSH server"

    with third.socket() as download:
        download.settimeout(HANG_S)
        download.connect((OUTSIDE, 80))
        download.recv(100)
        second.shell("ip link set eth0 down")
        until(lambda: "node3" in site.outside.call(UPLINK, 22))
        download.sendall(b"still open")
        assert download.recv(100) == b"still open"
    server.stop()
    server = site.serve(*GATEWAY)  # running nodes do not report again
    until(lambda: "node3" in site.outside.call(UPLINK, 2222))
    third.stop_listening()
    server.expect("no node answers")
    until(lambda: site.outside.call(UPLINK, 2222) == "refused")


def test_the_forward_prefers_the_cluster_address(site):
    first, second = site.add_nodes(SHOAL, SHOAL)
    site.config.write_text(site.config.read_text() + f"cluster_address = {SHARED}\n")
    server = site.serve(*GATEWAY)
    assert "192.0.2.66 to 192.0.2.99, 192.0.2.101 to" in server.text
    site.announce(first, second)
    until(lambda: "node1" in site.outside.call(UPLINK, 2222))
    second.shell(f"ip addr add {SHARED}/26 dev eth0")
    server.expect(f"forwarding 2222 and 8443 to {SHARED}")
    until(lambda: "https node2" in site.outside.call(UPLINK, 8443))
    second.shell(f"ip addr del {SHARED}/26 dev eth0")
    until(lambda: "node1" in site.outside.call(UPLINK, 2222))
    site.config.write_text(site.config.read_text() + "cluster_address = 192.0.2.101\n")
    server.expect("can lease the new cluster_address 192.0.2.101; restart the server; still serving")


def test_a_bad_cluster_address_is_refused_and_an_old_lease_is_named(site):
    site.add_nodes(SHOAL)
    original = site.config.read_text()
    for address, error in ((INSIDE, "is the address of this server"), ("192.0.2.1", "in the nodes' subnet 192.0.2.64/26"),
                           ("192.0.2.127", "not the address of a host")):
        site.config.write_text(f"{original}cluster_address = {address}\n")
        server = site.start_server()
        server.expect(error)
        assert server.process.wait() == 1
    site.config.write_text(f"{original}cluster_address = {SHARED}\n")
    (site.folder / "state/leases").write_text(f"0 02:00:00:00:01:01 {SHARED} * *\n")
    assert f"{SHARED} was leased to 02:00:00:00:01:01; reboot that machine" in site.serve().text


def test_the_uplink_changes_its_address_and_is_plugged_in_again(site):
    node, = site.add_nodes(SHOAL)
    site.serve(*GATEWAY)
    site.announce(node)
    site.boot_host.shell("ip addr flush dev wan; ip addr add 198.51.100.9/24 dev wan")
    assert reaches_site(node, "198.51.100.9")
    until(lambda: "node1" in site.outside.call("198.51.100.9", 2222))
    site.boot_host.shell("ip link del wan")
    site.plug_uplink()
    until(lambda: reaches_site(node))


@pytest.mark.parametrize("ending", ["SIGINT", "SIGTERM", "SIGHUP", "SIGKILL", "helper",
                                    "both, then an uplink", "both, then none"])
def test_every_change_is_undone(site, ending):
    site.boot_host.shell(FIREWALLS["iptables"] + ";" + FIREWALLS["nftables"])
    before = site.settings()
    server = site.serve(*GATEWAY)
    assert site.settings() != before
    if ending.startswith("SIG"):
        server.process.send_signal(getattr(signal, ending))
        server.process.wait()
        if ending == "SIGKILL":
            until(lambda: site.settings() == before)
    elif ending == "helper":
        os.kill(helper_of(server), signal.SIGKILL)
        assert server.process.wait() == 1
        server.expect("the gateway's helper ended")
    else:
        server.process.send_signal(signal.SIGSTOP)
        os.kill(helper_of(server), signal.SIGKILL)
        server.cut_power()
        assert site.settings() != before
        site.serve(*(GATEWAY if "uplink" in ending else ())).stop()
    assert site.settings() == before


@pytest.mark.parametrize("when", ["before", "meanwhile"])
def test_forwarding_that_another_program_turns_on_stays_on(site, when):
    node, = site.add_nodes(SHOAL)
    site.outside.shell(f"ip route add 192.0.2.64/26 via {UPLINK}")
    if when == "before":
        site.boot_host.shell("echo 1 >/proc/sys/net/ipv4/ip_forward")
    server = site.serve(*GATEWAY)
    site.boot_host.shell("echo 1 >/proc/sys/net/ipv4/ip_forward")
    until(lambda: "node1" in site.outside.call("192.0.2.71", 22))
    server.stop()
    assert reaches_site(node, "192.0.2.71")


@pytest.mark.parametrize("firewall", FIREWALLS)
def test_a_policy_of_drop_is_overruled_but_no_rule(site, firewall):
    node, = site.add_nodes(SHOAL)
    site.outside.listen(25, "mail")
    site.boot_host.shell(FIREWALLS[firewall])
    server = site.serve(*GATEWAY)
    assert f"of {firewall} drops by default; added rules" in server.text
    site.announce(node)
    assert reaches_site(node) and node.resolve("mirror.site.test") == OUTSIDE and node.ask_time()[0] == 0
    until(lambda: "node1" in site.outside.call(UPLINK, 2222))
    assert node.call(OUTSIDE, 25) == ""
    site.boot_host.shell("nft flush ruleset;" + FIREWALLS[firewall])  # a reload
    until(lambda: reaches_site(node) and "node1" in site.outside.call(UPLINK, 2222))
    server.stop()
    assert "shoal" not in site.settings() and "forwarding:1" not in site.settings()


def test_dns_works_beside_the_hosts_own_servers(site):
    node, = site.add_nodes(SHOAL)
    site.resolver.write_text("nameserver 127.0.0.53\n")
    stub = site.boot_host.run("stub", [*DNSMASQ, "--listen-address=127.0.0.53", f"--server={OUTSIDE}"])
    stub.expect("started")
    server = site.serve(*GATEWAY)
    assert node.resolve("mirror.site.test") == OUTSIDE and node.resolve("missing.site.test") is None
    server.stop()
    stub.stop()
    site.boot_host.run("own-dns", [*DNSMASQ[:-1], "--host-record=own.test,192.0.2.9"]).expect("started")
    assert "this host's own DNS server" in site.serve(*GATEWAY).text
    assert node.resolve("own.test") == "192.0.2.9"


@pytest.mark.parametrize("allowed", [None, "198.51.100.0/24", "192.0.2.64/26"])
def test_time_is_served_beside_chrony(site, allowed):
    """With -x and -Q, chronyd does not touch the clock."""
    node, = site.add_nodes(SHOAL)
    private = ["cmdport 0", "bindcmdaddress /"]
    site.boot_host.run("chrony", [chronyd(), "-d", "-x", "-u", "root", *private, f"pidfile {site.folder}/server.pid",
                                  "local stratum 3", *([f"allow {allowed}"] if allowed else [])]).expect("Disabled control")
    if allowed:
        until(lambda: ":123 " in site.boot_host.shell("ss -lun"))
    server = site.serve(*GATEWAY)
    by_chrony = allowed == "192.0.2.64/26"
    assert ("own NTP server" in server.text) == by_chrony and node.ask_time() == (0, 3 if by_chrony else 10)
    client = node.run("client", [chronyd(), "-Q", "-u", "root", *private, f"pidfile {site.folder}/client.pid",
                                 f"server {INSIDE} iburst maxsamples 1"])
    assert abs(float(client.expect(r"wrong by (\S+) seconds")[1])) < 1


def test_the_time_says_what_the_kernel_knows_of_it(site):
    node, = site.add_nodes(SHOAL)
    site.set_clock_state(error_us=16_000_000)
    assert "clock is not synchronized" in site.serve(*GATEWAY).text
    assert node.ask_time()[0] == 3
    site.set_clock_state(error_us=1000, status=0x10)
    assert node.ask_time()[0] == 1


def test_bad_options_are_refused_and_change_nothing(site):
    site.boot_host.listen(22, "the host's sshd")
    before = site.settings()
    for options, error in ((("--uplink", "eth9"), "there is no interface eth9; this host has: .*wan"),
                           (("--uplink", "br0"), "is the nodes' interface"),
                           (("--ssh-port", "2200"), "need --uplink"),
                           ((*GATEWAY, "--ssh-port", "70000"), "expected 1 to 65535"),
                           ((*GATEWAY, "--ssh-port", "8443"), "are both 8443"),
                           ((*GATEWAY, "--ssh-port", "22"), "cannot forward TCP port 22: Address already in use")):
        server = site.start_server(*options)
        server.expect(error)
        assert server.process.wait() == 1 and site.settings() == before
    site.serve(*GATEWAY)
    before = site.settings()
    site.start_server(*GATEWAY, "--port", "7481", "--state", site.folder / "other").expect("already the gateway")
    assert site.settings() == before


def test_the_unit_keeps_the_options(tmp_path):
    unit = subprocess.check_output([f"{paths.TOP}/tools/pxe", "unit", "eth1", "--dhcp", "server", "--state", tmp_path, "--build",
                                    paths.build_folder(), "--uplink", "eth0", "--https-port", "443"], text=True)
    assert " --uplink eth0 --ssh-port 2222 --https-port 443\n" in unit


def test_a_machine_boots_behind_the_gateway(site):
    key, files = site.folder / "key", site.folder / "www"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    files.mkdir()
    (files / "file").write_text("".join(f"{number}\n" for number in range(100_000)))
    mirror = site.outside.run("mirror", ["/usr/bin/python3", "-u", "-m", "http.server", "-b", OUTSIDE, "-d", files, "8000"])
    site.boot_host.shell(FIREWALLS["iptables"] + "; iptables -P INPUT ACCEPT")
    site.config.write_text(site.config.read_text() + f"cluster_address = {SHARED}\n")
    server = site.serve(*GATEWAY, "--ssh-key", f"{key}.pub")
    site.power_on(1, "virtio-net-pci,disable-legacy=on,romfile=", "nvme", extra=["-rtc", "base=2020-02-02"])
    server.expect("waiting for approval")
    server.type("approve all", f"forwarding 2222 and 8443 to {SHARED}")
    until(lambda: site.outside.call(UPLINK, 2222).startswith(SHOAL))

    def ssh(command):
        return subprocess.check_output([*site.inside(site.outside.namespace), "ssh", "-F", "none", "-i", key, "-p", "2222",
                                        "-oBatchMode=yes", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null",
                                        f"-o{QUICK_EXCHANGE}", UPLINK, command], text=True, timeout=HANG_S)

    assert ssh("echo $SSH_CLIENT").startswith(OUTSIDE + " ")
    assert ssh(r"printf 'GET /file HTTP/1.0\r\n\r\n' | nc mirror 8000").endswith(
        "\n\n" + (files / "file").read_text())
    mirror.expect(f"{UPLINK} .*GET /file")
    until(lambda: f"ntp {INSIDE}" in ssh("clock"))
    assert abs(int(ssh("date +%s")) - time.time()) < HANG_S
    (site.folder / "ca.pem").write_text(ssh(f"access set-names {UPLINK} >/dev/null && access certificate"))
    assert "Verification: OK" in site.outside.shell(
        f"openssl s_client -connect {UPLINK}:8443 -verify_ip {UPLINK} -CAfile {site.folder}/ca.pem </dev/null")
    assert "Verification: OK" in site.boot_host.shell(
        f"openssl s_client -connect {SHARED}:443 -verify_ip {SHARED} -CAfile {site.folder}/ca.pem </dev/null")
    assert len(re.findall(f"key exchange with {INSIDE} failed", ssh("log"))) == server.text.count("forwarding 2222"), \
        "only the first probe of an address connects"
