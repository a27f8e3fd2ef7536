"""The SDK is enough: programs outside the tree are built with a copy of it, and run on a node."""
import pathlib
import shutil
import subprocess

import pytest

from sdk_build import TOP, image_with, make
from limits import HANG_S

PLAIN = r"""
#include <errno.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

static void *add(void *sum)
{
    *(int *)sum += 1;
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    int sum = 41;
    if (pthread_create(&thread, NULL, add, &sum) || pthread_join(thread, NULL))
        return 1;
    fopen("/nowhere", "r");
    printf("%s %d %.1f %s\n", argc > 1 ? argv[1] : "", sum, sqrt(6.25), strerror(errno));
    return 3;
}
"""

CMAKE_PROJECTS = {
    "library/answer.c": "int answer(void) { return 42; }",
    "library/answer.pc": "Name: answer\nDescription: test\nVersion: 1\nCflags: -DEXTRA=5\nLibs: -lanswer -lm\n",
    "library/CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
        project(answer C)
        add_library(answer answer.c)
        install(TARGETS answer)
        install(FILES answer.pc DESTINATION lib/pkgconfig)""",
    "program/main.c": "int answer(void); int main(void) { return answer() + EXTRA; }",
    "program/CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
        project(program)
        find_package(Threads REQUIRED)
        find_package(PkgConfig REQUIRED)
        pkg_check_modules(ANSWER REQUIRED IMPORTED_TARGET answer)
        add_executable(outside-cmake main.c)
        target_link_libraries(outside-cmake PkgConfig::ANSWER Threads::Threads)
        install(TARGETS outside-cmake)""",
}


@pytest.fixture
def sdk(tmp_path):
    """A copy of build/sdk where nothing of the tree is near."""
    make("build/sdk.stamp")
    return pathlib.Path(shutil.copytree(TOP / "build" / "sdk", tmp_path / "the sdk"))


def compile_all(sdk, folder):
    """The example as it is, and a program of two parts that knows nothing of Shoal."""
    folder.mkdir()
    compiler = sdk / "bin" / "shoal-cc"
    (folder / "plain.c").write_text(PLAIN.replace("int main", "int rest(void);\nint main").replace("return 3", "return rest()"))
    (folder / "rest.c").write_text("int rest(void)\n{\n    return 3;\n}\n")
    for command in (["-Wall", "-Werror", sdk / "examples" / "lock.c", "-o", "outside-lock"],
                    ["-Wall", "-Wextra", "-Werror", "-O1", "-c", "plain.c"],
                    ["-r", "rest.c", "plain.o", "-o", "both.obj"],
                    ["-s", "both.obj", "-lc", "-ldl", "-lutil", "-lm", "-lpthread", "-o", "outside-plain"]):
        subprocess.run([compiler, *command], cwd=folder, check=True, timeout=120)
    refused = subprocess.run([compiler, "-shared", "rest.c"], cwd=folder, capture_output=True, text=True, timeout=120)
    assert refused.returncode == 2 and "linked statically" in refused.stderr
    refused = subprocess.run([compiler, "-c", "part.cpp"], cwd=folder, capture_output=True, text=True, timeout=120)
    assert refused.returncode == 2 and "no C++ runtime" in refused.stderr
    return [folder / "outside-lock", folder / "outside-plain"]


def build_with_cmake(sdk, folder):
    """Installs a library in the SDK, then builds a program that finds it with pkg-config."""
    for name, text in CMAKE_PROJECTS.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    for project in ("library", "program"):
        for words in (["--toolchain", sdk / "cmake" / "shoal.cmake", "-B", "out"], ["--build", "out", "--target", "install"]):
            subprocess.run(["cmake", *words], cwd=folder / project, check=True, timeout=HANG_S)
    return sdk / "usr" / "bin" / "outside-cmake"


def test_a_program_outside_the_tree(sdk, tmp_path, node):
    programs = [*compile_all(sdk, tmp_path / "work"), build_with_cmake(sdk, tmp_path / "cmake")]
    (tmp_path / "image").mkdir()
    cluster = node(build=image_with(tmp_path / "image", programs))
    cluster.wait_shell(1, HANG_S)
    result = cluster.exec(1, "outside-plain word", limit=HANG_S)
    assert (result.status, result.text) == (3, "word 42 2.5 No such file or directory\n")
    assert cluster.exec(1, "outside-cmake", limit=HANG_S).status == 47
    cluster.wait_quorum((1,), HANG_S)
    result = cluster.exec(1, "outside-lock", limit=HANG_S)
    assert result.status == 0 and result.text.startswith("held, fence "), result


@pytest.mark.gate
def test_the_sdk_works_with_debians_own_clang(sdk, tmp_path):
    """Shoal is written in C23, but the SDK's headers and libraries must serve the compilers that its users had before."""
    headers = sorted(path.relative_to(sdk / "include") for name in ("shoal", "os") for path in (sdk / "include" / name).glob("*.h"))
    (tmp_path / "headers.c").write_text("".join(f"#include <{header}>\n" for header in headers))
    (tmp_path / "old.c").write_text("int sum(a, b) int a, b; { return a + b; }\ntypedef int bool;\n")
    subprocess.run([sdk / "bin/shoal-cc", "headers.c", "old.c", sdk / "examples/lock.c"], cwd=tmp_path, check=True,
                   env={"PATH": "/usr/bin:/bin"})


@pytest.mark.gate
def test_a_global_offset_table_leaves_thread_local_storage_whole(sdk, tmp_path):
    """The linker takes the offsets of thread-local variables from the size of their segment."""
    (tmp_path / "got.c").write_text("__thread int set = 1; __thread char zeros[65536]; extern int absent __attribute__((weak));\n"
                                    "int main(void) { return &absent ? 1 : zeros[set]; }\n")
    subprocess.run([sdk / "bin/shoal-cc", "-fPIC", "got.c"], cwd=tmp_path, check=True)
    headers = subprocess.check_output(["readelf", "--wide", "--sections", "--segments", tmp_path / "a.out"], text=True)
    segment = next(line.split() for line in headers.splitlines() if line.startswith("  TLS "))
    assert " .got " in headers and int(segment[5], 16) > 65536
