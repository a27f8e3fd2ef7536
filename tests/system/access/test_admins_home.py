"""The admin's home is private and lasts, and a login works without it."""
from access_clients import Visitor, ok
from clusters import booted
from limits import HANG_S


def test_the_home_lasts_and_has_a_private_spare(tmp_path):
    with booted("test_admins_home", 2) as cluster:
        said = ok(cluster.ssh(1, "cat >notes; pwd; echo ~ ~root; stat -c %a .", b"secret\n"))
        assert said.split() == ["/data/home/root"] * 3 + ["700"]
        alice = Visitor(cluster, tmp_path)
        ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
        for path in "/data/home/root", "/tmp/.admin":
            assert b"Permission denied" in alice(f"ls {path}").stderr

        cluster.kill(2)
        cluster.wait_until(lambda: ok(cluster.ssh(1, "pwd")) == "/tmp/.admin\n", "the spare home", HANG_S)
        done = cluster.ssh(1, "echo $HOME")
        assert done.stdout == b"/tmp/.admin\n" and b"/data is unavailable" in done.stderr

        for node in 1, 2:
            cluster.restart(node)
        cluster.wait_until(lambda: cluster.ssh(2, "cat notes").stdout == b"secret\n", "the home", HANG_S)
        cluster.wait_shell(2, HANG_S)
        cluster.type(2, "exec login\rpwd >/tmp/where\r")
        cluster.wait_until(lambda: cluster.exec(2, "cat /tmp/where").text == "/data/home/root\n", "the console", HANG_S)
