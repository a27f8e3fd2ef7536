"""Standard programs across a cluster, and Linux as the oracle of tests/guest/test_posix."""
import re
import subprocess

from sdk_build import TOP
from limits import HANG_S


def test_the_guest_checks_also_pass_on_linux(tmp_path):
    subprocess.run(["gcc", "-w", "-pthread", *(TOP / "tests/guest/test_posix").glob("*.c"), "-lm", "-o", tmp_path / "oracle"],
                   check=True)
    subprocess.run([tmp_path / "oracle", tmp_path], check=True, timeout=HANG_S)


def check_job_control_of_a_remote_program(cluster, say):
    def wait_for(state):
        cluster.wait_until(lambda: re.search(rf"^2\.\d+ .* awk +{state}", say("ps"), re.M), f"awk is {state}", HANG_S)

    since = cluster.type(1, "on 2 awk '{print $1 * 2; exit}'\r")
    wait_for("running")
    cluster.type(1, "\x1a")
    cluster.expect(1, r"Stopped.*\n.*node1\$ ", since=since, limit=HANG_S)
    since = cluster.type(1, "echo $((6 * 111))\r")  # the stopped program must not take this line
    cluster.expect(1, r"\n666\r?\n.*node1\$ ", since=since, limit=HANG_S)
    since = cluster.type(1, "fg\r")
    cluster.expect(1, "on 2 awk", since=since, limit=HANG_S)
    cluster.type(1, "4321\r")
    cluster.expect(1, r"8642\r?\n.*node1\$ ", since=since, limit=HANG_S)


def test_programs_on_other_nodes(joined):
    def say(command):
        result = joined.exec(1, command, limit=HANG_S)
        assert result.status == 0, f"{command}: {result}"
        return result.text

    since = joined.type(1, """for n in 1 2 3; do on $n sqlite3 :memory: "select $n*14"; done | awk '{s+=$1} END {print s}'\r""")
    joined.expect(1, r"\n84\r?\n", since=since, limit=HANG_S)
    check_job_control_of_a_remote_program(joined, say)
    assert ", 0 failed" in say("on 2 test_posix")
    say("sqlite3 shared.db 'create table t(n); insert into t values (0)'")
    say("for n in 1 2 3; do yes 'update t set n = n + 1;' | head -n 5 | "
        "on $n sqlite3 -cmd '.timeout 250000' shared.db & done; wait")
    assert say("sqlite3 shared.db 'select n from t; pragma integrity_check'") == "15\nok\n"


def test_a_redirection_whose_data_is_lost_fails(node):
    cluster = node()
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1,), HANG_S)
    assert cluster.exec(1, "echo kept > /data/kept && cat /data/kept", limit=HANG_S).text == "kept\n"
    since = cluster.type(1, "{ echo lost; read -p $((6 * 111)) x; } > /data/lost; echo status=$?\r")
    cluster.expect(1, "666", since=since, limit=HANG_S)
    assert cluster.exec(1, "service stop fs", limit=HANG_S).status == 0
    cluster.type(1, "\r")
    assert cluster.expect(1, r"status=(\d)", since=since, limit=HANG_S)["groups"] == ["1"]
    cluster.expect(1, "sh: write error", since=since, limit=HANG_S)
