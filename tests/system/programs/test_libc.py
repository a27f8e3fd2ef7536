"""The C library against glibc, its headers against its archives, and programs that bring parts of their own."""
import os
import re
import subprocess

from limits import HANG_S
from sdk_build import BUILD, TOP, image_with, make

SDK = BUILD / "sdk"
SOURCES = TOP / "tests/system/programs/libc"
SEED = os.environ.get("ORACLE_SEED", "1")
CASES = os.environ.get("ORACLE_CASES", "2000")
FUNCTION = re.compile(r"^[|`]-FunctionDecl (?!.*(?: implicit | static| inline)).*? (\w+) '", re.MULTILINE)


def compile_with_sdk(*words, source=None):
    make("build/sdk.stamp")
    done = subprocess.run([SDK / "bin/shoal-cc", *words], input=source, capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == 0, done.stderr
    return done.stdout


def public_headers():
    """Those of newlib's machine/, ssp/ and sys/_* are included by the others."""
    names = {str(path.relative_to(folder)) for folder in (SDK / "libc").iterdir() for path in folder.rglob("*.h")}
    return sorted(name for name in names if not name.startswith(("machine/", "ssp/", "sys/_")))


def test_every_declared_function_links(tmp_path):
    make("build/sdk.stamp")
    headers = [name for name in public_headers() if name != "tgmath.h"]
    includes = "#define _GNU_SOURCE\n" + "".join(f"#include <{name}>\n" for name in headers)
    tree = compile_with_sdk("-fsyntax-only", "-fno-builtin", "-Xclang", "-ast-dump", "-fno-color-diagnostics", "-xc", "-",
                            source=includes)
    names = sorted(set(FUNCTION.findall(tree)))
    assert len(names) > 1250 and {"printf", "iconv", "thrd_create", "cacoshl"} <= set(names)
    (tmp_path / "all.c").write_text(
        includes + "".join(f"#undef {name}\n" for name in names) +
        f"void *volatile all[] = {{{', '.join(names)}}};\nint main(int count, char **words) {{ return !all[count]; }}\n")
    compile_with_sdk("-w", tmp_path / "all.c", "-Wl,--error-limit=0", "-o", tmp_path / "all")


def test_a_program_of_another_abi_is_refused_with_its_release(tmp_path, node):
    compile_with_sdk("-xc", "-", "-o", tmp_path / "today", source='#include <stdio.h>\nint main(void) { puts("runs"); }')
    code = (tmp_path / "today").read_bytes()
    stamp = re.search(rb"SHOALABI(....)(built for Shoal [\d.]+; rebuild it)", code, re.DOTALL)
    (tmp_path / "other").write_bytes(code[:stamp.start(1)] + bytes([1, 0, 0, 0]) + code[stamp.end(1):])
    (tmp_path / "other").chmod(0o755)
    cluster = node(build=image_with(tmp_path, [tmp_path / "today", tmp_path / "other"]))
    cluster.wait_shell(1, HANG_S)
    assert cluster.exec(1, "today; cp /bin/other /tmp", limit=HANG_S).text == "runs\n"
    for command in "/bin/other", "/tmp/other", "env /tmp/other", "on 1 /bin/other", "on 1 /tmp/other":
        result = cluster.exec(1, command, limit=HANG_S)
        assert (result.status, result.text) == (126, f"{command.split()[-1]}: {stamp[2].decode()}\n")


def test_results_are_those_of_glibc_and_programs_can_replace_parts(tmp_path, node):
    sources = (TOP / "tests/guest/libc_oracle").glob("*.c")
    subprocess.run(["gcc", "-w", "-fno-builtin", *sources, "-lm", "-o", tmp_path / "oracle"], check=True)
    with open(tmp_path / "expected", "wb") as expected:
        subprocess.run([tmp_path / "oracle", SEED, CASES], stdout=expected, check=True, timeout=HANG_S)
    built = ["own_malloc", "clock_step", "full_queue"]
    for name in built:
        compile_with_sdk("-Werror", SOURCES / f"{name}.c", "-o", tmp_path / name)
    programs = [tmp_path / name for name in ("expected", *built)]
    cluster = node(build=image_with(tmp_path, programs))
    cluster.wait_shell(1, HANG_S)

    def say(command):
        result = cluster.exec(1, command, limit=HANG_S)
        assert result.status == 0, result.text
        return result.text

    assert say("own_malloc") == "every block was the program's own\n"
    assert say("TZ=Asia/Kathmandu date -d @0 '+%k:%M %Z'") == " 5:30 +0530\n"
    assert say("full_queue") == "1024 of 1024 queued, 1500 of 1500 timers\n"
    printed = say("""awk 'BEGIN { printf "%d|%14i|%x|%d", 3e9, -1720000000000, 2^40, -1.5 }'""")
    assert printed == "3000000000|-1720000000000|10000000000|-1"
    for date in ("-d '2024-07-03 12:00:00 +0500'", "-d 2024-07-03T07:00:00Z", "-d 2024-07-03T09:00:00",
                 "-D '%F %R %z' -d '2024-07-03 12:00 +0500'"):
        assert say(f"TZ=Europe/Berlin date {date} '+%s %R'") == "1719990000 09:00\n", date
    assert say("mkdir -p /tmp/d/a /tmp/d/b && stat -c %h /tmp/d /bin").split() == ["4", "2"]
    assert int(say("stat -c %h /")) == 2 + len(say("ls -1p / | grep /").split())
    report = say(f"libc_oracle {SEED} {CASES} /bin/expected")
    print(report)
    assert len(re.findall(r"^\w+: [1-9]\d* compared, 0 differ$", report, re.MULTILINE)) == 12
    cluster.wait_quorum((1,), HANG_S)
    assert say("clock_step") == "10 thousand seconds left\n"
