"""The set-up names a tool that is missing or too old."""
import re
import subprocess
from pathlib import Path

import llvm_tools
import pytest

TOOLS = Path(__file__).resolve().parents[3] / "tools/build"


def check(folder, package_set, **outputs):
    for program, output in outputs.items():
        (folder / program).write_text(f"#!/bin/sh\necho '{output}'\n" if output else "#!/bin/sh\nexit 127\n")
        (folder / program).chmod(0o755)
    return subprocess.run([TOOLS / "check_versions.sh", package_set], env={"PATH": f"{folder}:/usr/bin:/bin"},
                          capture_output=True, text=True, check=False)


@pytest.mark.parametrize("version, error", [("16.1.0", ""), ("100.0.0", ""), ("9.5.0", "is 9.5.0"), ("15.2.0", "is 15.2.0"),
                                            ("", "no `gcc` works")])
def test_the_build_needs_gcc_16(tmp_path, version, error):
    done = check(tmp_path, "run", gcc=version)
    assert (done.returncode, bool(done.stderr)) == (bool(error), bool(error)) and error in done.stderr


def test_the_tests_need_cmake_and_node(tmp_path):
    assert check(tmp_path, "test", cmake="cmake version 4.10.1", node="v26.0.0").returncode == 0
    done = check(tmp_path, "test", cmake="cmake version 4.3.9", node="v20.20.2")
    assert done.returncode == 1 and re.search(r"(?s)CMake 4\.4 .* is 4\.3\.9.*Node\.js 26 .* is 20\.20\.2", done.stderr)


def test_the_package_lists_name_the_llvm_of_the_build():
    lists = " ".join(path.read_text() for path in TOOLS.glob("packages/*/*.txt"))
    assert set(re.findall(r"(?:clang|lld|llvm)[a-z-]*-(\d+)", lists)) == set(re.findall(r"\d+", llvm_tools.folder()))
