"""The portable cases of tests/guest/test_process must also pass on Linux."""
import pathlib
import subprocess

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "guest" / "test_process"


def test_the_cases_hold_on_linux(tmp_path):
    program = tmp_path / "test_process"
    sources = [source for source in SOURCES.glob("*.c") if source.name != "tree.c"]
    subprocess.run(["gcc", "-O1", "-w", "-pthread", *sources, "-o", program], check=True)
    done = subprocess.run([program], capture_output=True, text=True, timeout=300, start_new_session=True)
    assert done.returncode == 0, done.stdout
