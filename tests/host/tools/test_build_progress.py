"""What tools/build/build.sh leaves on a terminal."""
import contextlib
import os
import pty
import signal
import subprocess

from shoalcluster import paths


def lines_on_screen(output):
    lines = []
    for written in output.decode().split("\n"):
        line = ""
        for piece in written.rpartition("\r\033[K")[2].split("\r"):
            line = piece + line[len(piece):]
        lines.append(line)
    return lines


def build_on_terminal(folder, recipe, at_progress):
    """Calls at_progress with the process once the progress line appears. Returns the status and the screen."""
    (folder / "Makefile").write_text(f"goal:\n\t{recipe}\n")
    terminal, theirs = pty.openpty()
    output = b""
    with subprocess.Popen(["env", "--default-signal", f"{paths.TOP}/tools/build/build.sh", "make", "goal"], cwd=folder,
                          env={"PATH": os.environ["PATH"]}, stdin=subprocess.PIPE, stdout=theirs, stderr=theirs,
                          start_new_session=True) as build:
        os.close(theirs)
        while b"files compiled" not in output:
            output += os.read(terminal, 4096)
        at_progress(build)
        with contextlib.suppress(OSError):  # the last writer has closed the terminal
            while data := os.read(terminal, 4096):
                output += data
    os.close(terminal)
    return build.returncode, lines_on_screen(output)


def test_the_progress_line_garbles_no_other_line(tmp_path):
    recipe = "printf 'build: '; cat; echo lwip; echo ' warning' >&2; exit 3"
    status, lines = build_on_terminal(tmp_path, recipe, lambda build: build.stdin.close())
    assert (status, lines) == (2, ["build: lwip", " warning", "make: *** [Makefile:2: goal] Error 3", ""])


def test_an_interrupted_build_deletes_its_unfinished_file(tmp_path):
    os.mkfifo(tmp_path / "started")

    def interrupt(build):
        (tmp_path / "started").read_bytes()
        os.killpg(build.pid, signal.SIGINT)

    status, lines = build_on_terminal(tmp_path, "touch goal; : >started; exec cat", interrupt)
    assert status != 0 and "make: *** Deleting file 'goal'" in lines
    assert not (tmp_path / "goal").exists()
