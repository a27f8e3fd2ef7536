"""The algorithms of SSH and TLS, as clients negotiate them, and the keys and certificates that the servers accept and issue."""
import asyncio
import hashlib
import random
import re
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import asyncssh
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from access_clients import HANG_S, TOP, Visitor, ok, run, shell
from clusters import booted
from shoalcluster.client import Cluster
from software_fido import TOUCHED, VERIFIED, FidoKey, agent

DATA = random.Random(3).randbytes(1_500_000)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with booted("test_cryptography", 1) as started:
        yield started


def from_debian_13(program: str) -> list[Path | str]:
    """The command line of OpenSSH 10 or OpenSSL 3.5, with their own C library."""
    subprocess.run(["tools/build/fetch.sh", "clients", "trixie", "openssh-client", "openssl", "libssl3t64", "libc6"],
                   cwd=TOP, check=True)
    root = TOP / "build/third_party/clients/root/usr"
    libraries = root / "lib/x86_64-linux-gnu"
    return [libraries / "ld-linux-x86-64.so.2", "--library-path", libraries, root / "bin" / program]


def require_post_quantum_ssh() -> None:
    if (TOP / "build/third_party/libssh/version").read_text().startswith("libssh_0.11"):
        pytest.skip("this build has libssh 0.11")


def exchanges(log: bytes) -> list[str]:
    return re.findall(r"kex: algorithm: (\S+)", log.decode())


def served_certificate(cluster: Cluster) -> bytes:
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", cluster.forward(1, 443)), timeout=HANG_S))


def tls_client(cluster: Cluster, *options: str | Path) -> str:
    return ok(run(*from_debian_13("openssl"), "s_client", "-connect", f"127.0.0.1:{cluster.forward(1, 443)}", *options))


def test_openssh_10_logs_in_with_ml_kem(cluster: Cluster) -> None:
    require_post_quantum_ssh()
    done = run(*from_debian_13("ssh"), *cluster.openssh("ssh", 1)[1:], "-vv", "node1", "echo in")
    assert ok(done) == "in\n" and b"OpenSSH_10" in done.stderr
    assert exchanges(done.stderr) == ["mlkem768x25519-sha256"]
    assert re.search(rb"peer server KEXINIT proposal\s+debug2: KEX algorithms: mlkem768x25519-sha256,sntrup761", done.stderr)


@pytest.mark.parametrize("method, cipher", [
    ("mlkem768x25519-sha256", "chacha20-poly1305@openssh.com"), ("sntrup761x25519-sha512", "aes256-gcm@openssh.com"),
    ("curve25519-sha256", "aes128-gcm@openssh.com"), ("ecdh-sha2-nistp256", "aes128-ctr"),
    ("curve25519-sha256@libssh.org", "aes192-ctr"), ("curve25519-sha256", "aes256-ctr")])
def test_a_connection_rekeys_under_load(cluster: Cluster, tmp_path: Path, method: str, cipher: str) -> None:
    if method.startswith(("mlkem", "sntrup")):
        require_post_quantum_ssh()
    user = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key rekeyer", user.public))
    done = run(*from_debian_13("ssh"), "-v", f"-oKexAlgorithms={method}", "-c", cipher, "-oRekeyLimit=256K",
               *user.ssh[1:], "cat", stdin=DATA)
    assert done.returncode == 0 and done.stdout == DATA, done.stderr[-2000:]
    assert exchanges(done.stderr).count(method) >= 5


@pytest.mark.parametrize("kind, bits", [("rsa", 3072), ("ecdsa", 256), ("ecdsa", 384), ("ecdsa", 521)])
def test_each_kind_of_key_logs_in(cluster: Cluster, tmp_path: Path, kind: str, bits: int) -> None:
    user = Visitor(cluster, tmp_path)
    ok(run("ssh-keygen", "-t", kind, "-b", bits, "-N", "", "-f", tmp_path / "key", stdin=b"y\n"))
    assert user("true").returncode == 255
    ok(cluster.ssh(1, f"access add-key {kind}", (tmp_path / "key.pub").read_bytes()))
    assert ok(user("echo in")) == "in\n"


@pytest.mark.parametrize("kind", ["ed25519", "ecdsa"])
def test_a_fido_key_needs_its_touch(cluster: Cluster, tmp_path: Path, kind: str) -> None:
    user, key = Visitor(cluster, tmp_path), FidoKey(kind)
    ok(cluster.ssh(1, f"access add-key fido-{kind}", key.line))
    with agent(key, tmp_path / "agent"):
        for key.flags in (TOUCHED, 0, VERIFIED, TOUCHED | VERIFIED):
            done = run("ssh", f"-oIdentityAgent={tmp_path}/agent", "-oIdentitiesOnly=no", *user.ssh[1:], "echo in")
            if key.flags & TOUCHED:
                assert ok(done) == "in\n"
            else:
                assert done.returncode == 255 and b"Permission denied" in done.stderr
    assert re.search(f"refused the key of fido-{kind} from .*: it was not touched", shell(cluster, "log ssh"))


def test_tls_prefers_the_hybrid_group(cluster: Cluster, tmp_path: Path) -> None:
    (tmp_path / "authority").write_text(shell(cluster, "access certificate"))
    verify = ("-CAfile", tmp_path / "authority", "-verify_return_error", "-x509_strict", "-verify_ip", "127.0.0.1")
    assert "group: X25519MLKEM768" in tls_client(cluster, *verify)
    assert "group: X25519MLKEM768" in tls_client(cluster, "-groups", "X25519:X25519MLKEM768")  # after a HelloRetryRequest
    for group, shown in (("X25519", "X25519"), ("P-256", "prime256v1"), ("P-384", "secp384r1")):
        assert re.search(f"Temp Key: .*{shown}", tls_client(cluster, "-groups", group))


def key_pem(secret: int) -> bytes:
    return ec.derive_private_key(secret, ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())


def self_signed(*key: str) -> str:
    return ok(run("openssl", "req", "-x509", "-newkey", *key, "-nodes", "-keyout", "-", "-subj", "/CN=own"))


def certificate_in(pem: str) -> str:
    return pem[pem.index("-----BEGIN CERT"):]


@pytest.mark.parametrize("key", ["rsa:1024", "rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-384",
                                 "ec -pkeyopt ec_paramgen_curve:P-521"])
def test_installed_keys_in_both_formats(cluster: Cluster, key: str) -> None:
    pem, issuer = self_signed(*key.split()), certificate_in(self_signed("ed25519"))
    traditional = ok(run("openssl", "pkey", "-traditional", stdin=pem.encode()))
    for text, version in ((pem + issuer, "-tls1_3"), (certificate_in(pem) + issuer + traditional, "-tls1_2")):
        ok(cluster.ssh(1, "access set-certificate", text.replace("\n", "\r\n").encode()))
        shown = tls_client(cluster, version, "-showcerts", "-auth_level", "0", "-cipher", "DEFAULT:@SECLEVEL=0")
        assert shown.index(certificate_in(pem)) < shown.index(issuer)
    shell(cluster, "del .shoal/access/tls-custom")


def test_unusable_certificates_are_refused(cluster: Cluster) -> None:
    pem = self_signed("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
    own = certificate_in(pem)
    encrypted = ok(run("openssl", "pkey", "-aes256", "-passout", "pass:secret", stdin=pem.encode()))
    for text in (own, key_pem(1).decode(), key_pem(1).decode() + own, encrypted + own, pem + own.replace("MII", "AAA", 1),
                 self_signed("ed25519"), self_signed("ec", "-pkeyopt", "ec_paramgen_curve:secp256k1")):
        done = cluster.ssh(1, "access set-certificate", text.encode())
        assert done.returncode == 2 and b"expected an unencrypted" in done.stderr, text


def test_the_same_keys_give_the_certificate_of_earlier_releases(cluster: Cluster) -> None:
    """Browsers reject two certificates with one serial number. The digest is that of the certificate from release 0.6's code."""
    for name, secret in (("tls-authority", 2), ("tls-key", 3)):
        ok(cluster.ssh(1, f"put .shoal/access/{name} -", key_pem(secret)))
    shell(cluster, "date -s '2049-06-01 00:00:00'")  # the validity then has both of X.509's formats for a time
    for _ in range(2):
        shell(cluster, "access set-names shoal.example.org 192.0.2.7")  # makes the server issue it again
        digest = hashlib.sha256(served_certificate(cluster)).hexdigest()
        assert digest == "b0fd64f172da63fac77ad9b84b33e2caf41dc0e23c8e5f93a49748929b431cc0"


def test_a_short_rsa_key_gets_a_warning_and_sha_1_is_refused(cluster: Cluster, tmp_path: Path) -> None:
    user = Visitor(cluster, tmp_path)
    ok(run("ssh-keygen", "-t", "rsa", "-b", 2040, "-N", "", "-f", tmp_path / "key", stdin=b"y\n"))
    assert b"fewer than 2048 bits" in cluster.ssh(1, "access add-key short", (tmp_path / "key.pub").read_bytes()).stderr
    login = run("ssh", "-oLogLevel=INFO", *user.ssh[1:], "echo in")
    assert ok(login) == "in\n" and b"fewer than 2048 bits" in login.stderr
    pair = asyncssh.load_keypairs([str(tmp_path / "key")])[0]
    sign_with = pair.set_sig_algorithm
    pair.set_sig_algorithm = lambda offered: sign_with(b"ssh-rsa")

    async def log_in() -> None:
        await asyncssh.connect("127.0.0.1", cluster.forward(1, 22), client_keys=[pair], known_hosts=None, agent_path=None,
                               config=None)

    with pytest.raises(asyncssh.PermissionDenied):
        asyncio.run(log_in())
    assert "signed with SHA-1" in shell(cluster, "log ssh")
