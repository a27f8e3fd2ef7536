"""On a full /data, every way to write gives a message and a non-zero status, and no good file is replaced."""
import pytest

from access_clients import ok, run, runner, shell
from clusters import booted
from limits import HANG_S
from node_numbers import NUMBER
from sdk_build import TOP

pytestmark = pytest.mark.gate
# 43 KB: less than a chunk, so that /data meets the error only when it commits.
LINES = "seq 9000"


@pytest.fixture(scope="module")
def full():
    with booted("test_write_errors", 2, mem=256, disk_size=64 << 20) as cluster:
        shell(cluster, f"{LINES} > /tmp/lines; cp /tmp/lines /data/kept; tar -C /tmp -cf /tmp/lines.tar lines; mkdir /data/out")
        shell(cluster, "run --job --wait true; touch /data/out/f /data/out/lines")
        cluster.exec(1, "dd if=/dev/zero of=/data/fill bs=64k; i=0; while dd if=/dev/zero of=/data/fill$i bs=32k count=1; "
                        "do i=$((i + 1)); done", limit=HANG_S)
        yield cluster


@pytest.mark.parametrize("command", [
    f"{LINES} > f", f"{LINES} >> f", "cat /tmp/lines > f", "sort -o f /tmp/lines", "tee f < /tmp/lines > /dev/null",
    "awk '{print > \"f\"}' /tmp/lines", "tar --overwrite -xf /tmp/lines.tar", "cp /tmp/lines lines",
    "lua -e 'io.open(\"f\", \"w\"):write((\"x\"):rep(40000))'",
    f"echo \"$({LINES})\" > f", f"{{ echo \"$({LINES})\"; /bin/true; }} > f", f"exec 3> f; echo \"$({LINES})\" >&3 && exec 3>&-",
    f"on {NUMBER[2]} {LINES} > f", f"on {NUMBER[2]} sh -c '{LINES} > /data/out/f'",
    f"on {NUMBER[2]} careless_writer munmap - 0<> f",
    *(f"careless_writer {how} f" for how in ("exit", "stream", "dup2", "sync", "exec", "search", "fork"))])
def test_lost_output_fails_the_command(full, command):
    result = full.exec(1, f"(cd /data/out; {command})", limit=HANG_S)
    assert result.status != 0 and "No space left" in result.text, result


def test_lost_output_fails_a_linux_program(full, tmp_path):
    ok(run("gcc", "-static", "-s", "-D_GNU_SOURCE", TOP / "tests/guest/careless_writer.c", "-o", tmp_path / "careless"))
    ok(runner(full, "cp", tmp_path / "careless", "1:/tmp/careless"))
    for how in ("close_range", "dup2", "search", "stream", "syncfs"):
        result = full.exec(1, f"chmod +x /tmp/careless; /tmp/careless {how} /data/out/f", limit=HANG_S)
        assert result.status == 1 and result.text.count("No space left") == 1, (how, result)
    for program in ("/tmp/careless", "careless_writer"):
        assert shell(full, f"{program} munmap /data/out/f; kill -l $?").split()[-1] == "BUS"


def test_a_job_that_loses_its_output_fails(full):
    """It has no log to wait for. tests/system/jobs/test_losses.py has a job with one."""
    result = full.exec(1, f"run --job --wait sh -c 'exec 2> /dev/null; {LINES} > /data/out/f'", limit=HANG_S)
    assert result.status != 0 and "exit status 1" in result.text, result


@pytest.mark.parametrize("command", [f"{LINES} > /data/out/f && mv /data/out/f /data/kept", "sed -i s/1/2/ /data/kept"])
def test_a_file_is_not_replaced_by_an_incomplete_one(full, command):
    assert full.exec(1, command, limit=HANG_S).status != 0
    shell(full, "cmp /tmp/lines /data/kept")


def test_a_script_can_handle_the_error(full):
    assert shell(full, f"sh -c 'echo \"$({LINES})\" > /data/out/f || echo handled' 2> /dev/null") == "handled\n"


def test_scp_fails_and_leaves_no_part(full, tmp_path):
    (tmp_path / "config").write_text(ok(runner(full, "ssh-config")))
    (tmp_path / "upload").write_bytes(b"x" * 40000)
    done = run("scp", "-F", "config", "upload", "node1:/data/out/", cwd=tmp_path)
    assert done.returncode != 0 and b"No space left" in done.stderr
    assert "upload" not in shell(full, "ls /data/out")
