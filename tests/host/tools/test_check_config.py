"""shoal.conf and shoal.key as people save them."""
import base64
import os
import pathlib
import subprocess

import pytest

from shoalcluster import paths

BUILD = pathlib.Path(paths.build_folder())
SETTINGS = "cluster = Lab\nvoters = 52:54:00:ab:cd:01, 52:54:00:ab:cd:02\ndisk = serial:Ab1\ngenesis = no\nrun = echo 'é🐟' # x\n"
CLEAN = "# first line\n" + SETTINGS
KEY = bytes(range(200, 232))
SSH_KEY = "ssh-ed25519 " + base64.b64encode(b"\0\0\0\x0bssh-ed25519\0\0\0\x20" + KEY).decode() + " me@host"


@pytest.fixture
def check(tmp_path):
    def run(data, *flags):
        (tmp_path / "file").write_bytes(data if isinstance(data, bytes) else data.encode())
        return subprocess.run([BUILD / "check-config", *flags, tmp_path / "file"], capture_output=True, encoding="utf-8")
    return run


@pytest.mark.parametrize("data", [
    CLEAN, CLEAN.rstrip(), CLEAN.replace("\n", "\r"), CLEAN.replace("\n", "\r\n"), "\ufeff" + CLEAN, "\ufeff" + SETTINGS,
    CLEAN.encode("utf-16"), CLEAN.encode("utf-16-le"), ("\ufeff" + CLEAN).encode("utf-16-be"),
    CLEAN.replace("Lab", "Lab  # the lab"), CLEAN.replace("Lab", '"Lab"'), CLEAN.replace("genesis = no", "GENESIS=No"),
    CLEAN.replace("52:54:00:ab:cd:", "52-54-00-AB-CD-"), CLEAN.replace("serial:", "Serial:")], ids=range(14))
def test_same_as_the_clean_file(check, data):
    assert check(data).stdout == SETTINGS


@pytest.mark.parametrize("line, cause", [
    ("address = 10.0.0.010/24", ":2: '10.0.0.010/24' has a leading zero"),
    ("peers = 10.0.0.1, 010.0.0.2", "leading zero"),
    ("voters = 52:54:00:ab:cd:01, 52-54-00-AB-CD-01", ":2: the voter 52:54:00:ab:cd:01 is listed twice"),
    ("ntp = a, b, c, d", ":2: 'a, b, c, d' is not a valid value for 'ntp' (up to three"),
    ("ntp = 10.0.0.256", "not a valid value"), ("ntp = 10.0.0.01", "leading zero"),
    ("syslog = udp://logs", "HOST or HOST:PORT"), ("syslog = logs:70000", "HOST or HOST:PORT"),
    ("ntp = none", "or off"), ("ntp = off, a", "or off"), ("ntp = a.org iburst", "or off"), ("syslog = no", "or off"),
    ("labels = gpu", "KEY=VALUE"), ("labels = node=a", "KEY=VALUE"),
    ("cluster = \u201clab\u201d", "not ASCII"),
    ("cluster = my lab", "letters, digits"),
    (f"api_token_sha256 = {'a' * 64}  -", "a  -' is not"),
    ("ssh_key = ~/.ssh/id_ed25519.pub", "'~/.ssh/id_ed25519.pub' is not an OpenSSH public key"),
    (f"ssh_key = {SSH_KEY}, {SSH_KEY[:60]}", "is cut off"),
    ("heartbeat_ms = 400", "five times")])
def test_error_names_the_cause(check, line, cause):
    done = check(f"node = a\r\n{line}\r\n")
    assert done.returncode == 1 and cause in done.stderr and not done.stdout


@pytest.mark.parametrize("kind", ["ed25519", "ecdsa", "rsa"])
def test_keys_from_ssh_keygen_are_accepted(check, tmp_path, kind):
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", "", "-f", tmp_path / "id"], check=True)
    line = f"ssh_key = {SSH_KEY}, {(tmp_path / 'id.pub').read_text()}"
    assert check(line).stdout == line


@pytest.mark.parametrize("gateway, warns", [("10.0.0.126", False), ("10.0.0.128", True)])
def test_a_gateway_outside_the_subnet_gets_a_warning(check, gateway, warns):
    done = check(f"address = 10.0.0.5/25\ngateway = {gateway}\n")
    assert done.returncode == 0 and ("outside the subnet" in done.stderr) == warns


@pytest.mark.parametrize("data", [KEY, KEY + b"\n", KEY + b"\r\n", KEY.hex(), KEY.hex().upper() + "\r\n", KEY.hex(" "),
                                  "\ufeff" + KEY.hex(), (KEY.hex() + "\r\n").encode("utf-16")], ids=range(8))
def test_key_spellings(check, data):
    assert check(data, "--key").stdout == KEY.hex() + "\n"


@pytest.mark.parametrize("data", [b"", KEY[1:], KEY + b"x", KEY.hex()[1:], KEY.hex() + "0"], ids=range(5))
def test_bad_key(check, data):
    assert "neither 32 bytes nor 64 hex digits" in check(data, "--key").stderr


def test_no_boot_disk_is_written_with_a_bad_configuration(tmp_path):
    config = tmp_path / "shoal.conf"
    config.write_text("disk = tape\n")
    done = subprocess.run([f"{paths.TOP}/tools/mkdisk.sh", tmp_path / "disk.img", config, config, config],
                          capture_output=True, text=True)
    assert done.returncode == 1 and "shoal.conf:1: 'tape'" in done.stderr and not (tmp_path / "disk.img").exists()


def test_a_boot_disk_with_the_key_is_private_and_replaces_no_device(tmp_path):
    (tmp_path / "key").write_bytes(KEY)
    os.mkfifo(tmp_path / "device")
    inputs = [BUILD / "BOOTX64.EFI", tmp_path / "key", BUILD / "shoal.conf", tmp_path / "key"]
    subprocess.run([f"{paths.TOP}/tools/mkdisk.sh", tmp_path / "disk.img", *inputs], check=True)
    assert (tmp_path / "disk.img").stat().st_mode & 0o077 == 0
    done = subprocess.run([f"{paths.TOP}/tools/mkdisk.sh", tmp_path / "device", *inputs], capture_output=True, text=True)
    assert "not a regular file" in done.stderr and (tmp_path / "device").is_fifo()


@pytest.mark.parametrize("second, warns", [(SSH_KEY.replace("me@", "you@"), True), (f"{SSH_KEY}, {SSH_KEY}", False)])
def test_a_dropped_ssh_key_line_gets_a_warning(check, second, warns):
    done = check(f"node = a\nssh_key = {SSH_KEY}\nssh_key = {second}\n")
    assert done.returncode == 0 and (":2: warning: this line is ignored" in done.stderr) == warns


@pytest.mark.parametrize("line, cause", [
    ("node = all", "every node"), ("node = 2", "as a node number"),
    ("lease_ms = 2000\nelection_ms = 20000", "below election_ms"), ("election_ms = 20000", "below election_ms")])
def test_a_doubtful_setting_warns_with_its_line(check, line, cause):
    done = check(f"cluster = a\n{line}\n")
    assert done.returncode == 0 and ":2: warning: " in done.stderr and cause in done.stderr


@pytest.mark.parametrize("address, cause", [
    ("10.0.0.0/24", "address of the subnet"), ("10.0.0.255/24", "broadcast"), ("127.0.0.1/8", "loopback")])
def test_an_impossible_address_is_refused_with_its_line(check, address, cause):
    done = check(f"cluster = a\naddress = {address}\n")
    assert done.returncode == 1 and ":2: " in done.stderr and cause in done.stderr


def test_ntp_and_syslog_can_be_off(check):
    assert check("ntp = Off\nsyslog = OFF\n").stdout == "ntp = off\nsyslog = off\n"


def test_a_quoted_value_has_no_comment(check):
    assert check(f'ssh_key = "{SSH_KEY} #2" # mine\n').stdout == f"ssh_key = {SSH_KEY} #2\n"


def test_no_break_spaces_are_spaces_except_in_a_command(check):
    done = check("disk\u00a0=\u00a0auto\u00a0# c\nntp =\u202fA.example,\u00a010.0.0.1\naddress = 10.0.0.0/31\n"
                 "labels = Gpu=A100, ssd=1\nrun =\u00a0echo a\u00a0b\n")
    assert not done.stderr and sorted(done.stdout.splitlines()) == [
        "address = 10.0.0.0/31", "disk = auto", "labels = Gpu=A100, ssd=1", "ntp = a.example, 10.0.0.1", "run = echo a\u00a0b"]


@pytest.mark.parametrize("own, shared, warning", [
    ("10.0.0.5/25", "10.0.0.100", ""), ("dhcp", "10.0.0.255", ""), ("10.0.0.5/25", "10.0.0.200", "outside the subnet"),
    ("10.0.0.5/25", "10.0.0.5", "must differ"), ("10.0.0.5/25", "10.0.0.127", "broadcast"), ("dhcp", "224.0.0.1", "multicast")])
def test_a_cluster_address_that_cannot_work_is_named(check, own, shared, warning):
    done = check(f"address = {own}\ncluster_address = {shared}\n")
    assert done.returncode == (0 if warning in ("", "outside the subnet") else 1)
    assert warning in done.stderr and bool(done.stderr) == bool(warning)
