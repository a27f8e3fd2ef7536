"""TLS, certificates, forwarded connections, and the limits on connections."""
import contextlib
import datetime
import random
import socket
import ssl
import subprocess
import time

import pytest
from cryptography import x509

from access_clients import HANG_S, Visitor, ok, run, shell
from clusters import booted

DATA = random.Random(2).randbytes(2_500_000)  # more than an SSH window


@pytest.fixture(scope="module")
def cluster():
    with booted("test_transport", 1) as started:
        yield started


def handshake(cluster, name="127.0.0.1", newest=ssl.TLSVersion.TLSv1_3, verify=True):
    context = ssl.create_default_context(cadata=shell(cluster, "access certificate"))
    context.maximum_version = newest
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    context.check_hostname = verify
    context.verify_mode = ssl.CERT_REQUIRED if verify else ssl.CERT_NONE
    connection = socket.create_connection(("127.0.0.1", cluster.forward(1, 443)), HANG_S)
    with context.wrap_socket(connection, server_hostname=name) as tls:
        tls.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
        assert tls.recv(100).startswith(b"HTTP/1.1 ")
        return tls.version(), x509.load_der_x509_certificate(tls.getpeercert(binary_form=True))


def test_both_versions_and_a_conforming_certificate(cluster):
    assert handshake(cluster, newest=ssl.TLSVersion.TLSv1_2)[0] == "TLSv1.2"
    version, certificate = handshake(cluster)
    assert version == "TLSv1.3"
    assert list(certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value) == [x509.OID_SERVER_AUTH]
    assert certificate.not_valid_after - certificate.not_valid_before <= datetime.timedelta(825)


def test_dns_names_need_no_restart(cluster):
    with pytest.raises(ssl.SSLCertVerificationError):
        handshake(cluster, "a.rack.example.org")
    assert "neither a DNS name" in cluster.exec(1, "access set-names https://a.example.org").text
    shell(cluster, "access set-names shoal.example.org '*.rack.example.org' 192.0.2.7")
    serials = {handshake(cluster, name)[1].serial_number for name in ("a.rack.example.org", "192.0.2.7", "node1")}
    assert len(serials) == 1


def ssh(cluster, *options):
    return [*cluster.openssh("ssh", 1), *options, "node1"]


def listen(cluster, port, command):
    ok(cluster.ssh(1, f"(nc -l {port} {command}) >/dev/null 2>&1 &"))


def through(command, stdin=b""):
    """Repeats while the listener is not there yet."""
    deadline = time.monotonic() + HANG_S
    while b"forwarding failed" in (done := run(*command, stdin=stdin)).stderr and time.monotonic() < deadline:
        pass
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_standard_input_is_forwarded_both_ways(cluster):
    ok(cluster.ssh(1, "cat >/tmp/down", DATA))
    listen(cluster, 7001, "</tmp/down >/tmp/up; touch /tmp/done")
    assert through(ssh(cluster, "-W", "localhost:7001"), DATA[::-1]) == DATA
    cluster.wait_until(lambda: cluster.exec(1, "test -e /tmp/done").status == 0, "nc ends", HANG_S)
    assert cluster.ssh(1, "cat /tmp/up").stdout == DATA[::-1]
    listen(cluster, 7003, "</tmp/down")
    assert through(ssh(cluster, "-W", "localhost:7003")) == DATA
    assert b"onnection refused" in run(*ssh(cluster, "-v", "-W", "127.0.0.1:7002")).stderr


def test_a_user_forwards_a_port(cluster, tmp_path):
    user = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key forwarder", user.public))
    local = tmp_path / "s"
    with subprocess.Popen([*map(str, user.ssh), "-N", "-L", f"{local}:10.0.0.1:22"]) as tunnel:
        try:
            cluster.wait_until(local.exists, "the tunnel listens", HANG_S)
            with contextlib.ExitStack() as stack:
                clients = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(3)]
                for client in clients:
                    client.settimeout(HANG_S)
                    client.connect(str(local))
                assert all(client.recv(100).startswith(b"SSH-2.0") for client in clients)
        finally:
            tunnel.terminate()


@pytest.mark.parametrize("probe", [b"", b"\n"])
def test_a_probe_that_ends_at_once_is_greeted(cluster, probe):
    """As `echo | nc HOST 22` does. Its input is there before the server has started."""
    for _ in range(5):
        with socket.create_connection(("127.0.0.1", cluster.forward(1, 22)), HANG_S) as connection:
            connection.sendall(probe)
            connection.shutdown(socket.SHUT_WR)
            assert connection.makefile("rb").read().startswith(b"SSH-2.0")


def test_one_address_cannot_take_all_connections(cluster):
    with contextlib.ExitStack() as stack:
        def greeting():
            return stack.enter_context(socket.create_connection(("127.0.0.1", cluster.forward(1, 22)), HANG_S)).recv(100)
        assert any(greeting().startswith(b"Too many") for _ in range(40))
        assert "from that address" in shell(cluster, "log ssh")
        assert shell(cluster, "echo | nc 127.0.0.1 22").startswith("SSH-2.0")


def test_the_certificate_is_renewed(cluster):
    before = handshake(cluster)[1]
    later = before.not_valid_after + datetime.timedelta(1)
    shell(cluster, f"date -s '{later:%Y-%m-%d %H:%M:%S}'")
    after = handshake(cluster, verify=False)[1]
    assert after.not_valid_before < later < after.not_valid_after and after.serial_number != before.serial_number


def test_a_node_outside_a_cluster_has_one_host_key(start):
    alone = start(nodes=2, power=False)
    alone.power_on(1)
    alone.wait_shell(1, HANG_S)

    def host_key():
        return ok(run("ssh-keyscan", "-T", int(HANG_S), "-t", "ed25519", "-p", alone.forward(1, 22), "127.0.0.1")).split()[-1]

    alone.wait_until(lambda: "10.0.0.1" in alone.exec(1, "ifconfig").text, "it has an address", HANG_S)
    key = host_key()
    assert host_key() == key
    alone.power_on(2)
    alone.wait_quorum([1], HANG_S)
    assert host_key() == key and key in shell(alone, "access host-key")
