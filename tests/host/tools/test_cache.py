"""The cache that all checkouts share saves work, and no state of it breaks a build."""
import os
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[3]
CONTENT = os.urandom(400_000)
COPY = "cp input out/result && echo >>../runs"
LIMIT_S = 120


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for name in ("MAKEFLAGS", "MAKELEVEL"):
        monkeypatch.delenv(name, raising=False)
    return tmp_path / "cache"


def files(folder: Path) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_file()]


def start(checkout: Path, text: str = "", content: bytes = CONTENT, script: str = COPY,
          prefix: tuple[str, ...] = ()) -> subprocess.Popen[bytes]:
    checkout.mkdir(exist_ok=True)
    (checkout / "input").write_bytes(content)
    return subprocess.Popen([*prefix, TOP / "tools/build/cache.sh", "out", text, "input", "--", "bash", "-c", script],
                            cwd=checkout, start_new_session=True)


def build(checkout: Path, text: str = "", content: bytes = CONTENT, script: str = COPY, prefix: tuple[str, ...] = ()) -> int:
    """Returns how often the command has run in all checkouts."""
    assert start(checkout, text, content, script, prefix).wait(LIMIT_S) == 0
    assert (checkout / "out/result").read_bytes() == content
    return len((checkout.parent / "runs").read_text())


def compile_object(checkout: Path, value: int = 1, prefix: tuple[str, ...] = ()) -> bytes:
    (checkout / "user/libc/include").mkdir(parents=True)
    (checkout / "user/libc/newlib").mkdir()
    (checkout / "tools").symlink_to(TOP / "tools")
    for name, text in {"a.c": "#include <a.h>\nint a = VALUE;\n", "user/libc/include/a.h": f"#define VALUE {value}\n"}.items():
        (checkout / name).write_text(text)
        os.utime(checkout / name, (1, 1))
    subprocess.run([*prefix, "make", "-s", "-f", TOP / "tools/mk/compile.mk", "SHELL=/bin/bash", "BUILD=build", "CLANG=clang",
                    "CCACHE_SLOPPINESS=include_file_ctime", "CCACHE_STATSLOG=log", "--eval",
                    "a.o: ; $(COMPILE) -g -isystem user/libc/include -c a.c -o $@"], cwd=checkout, check=True, timeout=LIMIT_S)
    return (checkout / "a.o").read_bytes()


@pytest.mark.gate
def test_a_result_is_reused_until_an_input_changes(tmp_path: Path) -> None:
    assert build(tmp_path / "a") == build(tmp_path / "b") == 1
    assert build(tmp_path / "b", text="another compiler") == 2
    assert build(tmp_path / "b", content=b"edited") == 3
    assert build(tmp_path / "b", script=COPY + " # other flags") == 4
    assert build(tmp_path / "b") == 4


def test_an_object_is_reused_until_a_system_header_changes(tmp_path: Path) -> None:
    assert compile_object(tmp_path / "a") == compile_object(tmp_path / "b") != compile_object(tmp_path / "c", value=2)
    assert "direct_cache_hit" in (tmp_path / "b/log").read_text()


def flip_a_bit(path: Path) -> None:
    if data := bytearray(path.read_bytes()):
        data[len(data) // 2] ^= 1
        path.write_bytes(data)


@pytest.mark.parametrize("damage", [flip_a_bit, Path.unlink, lambda path: os.truncate(path, 0),
                                    lambda path: os.truncate(path, max(0, path.stat().st_size - 2))],
                         ids=["altered", "missing", "empty", "truncated"])
@pytest.mark.gate
def test_a_damaged_entry_is_replaced(tmp_path: Path, cache: Path, damage: Callable[[Path], None]) -> None:
    build(tmp_path / "a")
    expected = compile_object(tmp_path / "a")
    for path in files(cache):
        damage(path)
    assert build(tmp_path / "b") == build(tmp_path / "c") == 2
    assert compile_object(tmp_path / "b") == expected


def test_a_checkout_survives_the_deletion_of_the_cache(tmp_path: Path, cache: Path) -> None:
    build(tmp_path / "a")
    build(tmp_path / "b")
    shutil.rmtree(cache)
    assert (build(tmp_path / "b"), build(tmp_path / "c")) == (1, 2)


def test_a_cache_that_cannot_be_created(tmp_path: Path, cache: Path) -> None:
    cache.touch()
    assert (build(tmp_path / "a"), build(tmp_path / "b")) == (1, 2)
    assert compile_object(tmp_path / "a")


@pytest.mark.parametrize("options", ["ro", "size=4k", "nr_inodes=5"])
def test_a_read_only_or_full_cache(tmp_path: Path, cache: Path, options: str) -> None:
    cache.mkdir()
    prefix = ("unshare", "-rm", "sh", "-c", f'mount -t tmpfs -o {options} none "$0" || exit; echo >"$0/filler"; "$@"', str(cache))
    if subprocess.run([*prefix, "true"], check=False, timeout=LIMIT_S).returncode:
        pytest.skip("this host allows no mount namespace")
    assert build(tmp_path / "a", prefix=prefix) == 1
    assert compile_object(tmp_path / "a", prefix=prefix)


@pytest.mark.parametrize("event, status", [("kill -KILL 0", -signal.SIGKILL), ("exit 3", 3), ("echo >input; exit", 0)],
                         ids=["killed", "failed", "edited"])
def test_a_disturbed_build_is_not_reused(tmp_path: Path, event: str, status: int) -> None:
    script = f"if mkdir ../first; then echo half >out/result; {event}; fi; {COPY}"
    assert start(tmp_path / "a", script=script).wait(LIMIT_S) == status
    assert build(tmp_path / "a", script=script) == 1


def test_concurrent_checkouts_leave_one_valid_entry(tmp_path: Path, cache: Path) -> None:
    builds = [start(tmp_path / name) for name in "abcd"]
    assert [process.wait(LIMIT_S) for process in builds] == [0] * 4
    assert len({build(tmp_path / name) for name in "abcde"}) == len(files(cache)) == 1


def test_the_least_recently_used_entry_is_removed(tmp_path: Path, cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOAL_CACHE_MB", "1")
    assert [build(tmp_path / "a", text) for text in "xyxzxy"] == [1, 2, 2, 3, 3, 4]
    assert len(files(cache)) == 2


def link_cache(action: str, folder: Path) -> Path:
    subprocess.run([TOP / "tools/build/link_cache.sh", action, folder], check=True, timeout=LIMIT_S)
    return folder / "object"


def test_the_linker_gets_only_undamaged_files(tmp_path: Path, cache: Path) -> None:
    link_cache("restore", tmp_path / "a").write_bytes(CONTENT)
    link_cache("store", tmp_path / "a")
    assert link_cache("restore", tmp_path / "b").read_bytes() == CONTENT
    flip_a_bit(*files(cache))
    assert not link_cache("restore", tmp_path / "c").exists()


def test_an_empty_file_of_the_linker_reaches_no_other_checkout(tmp_path: Path) -> None:
    link_cache("restore", tmp_path / "a").write_bytes(CONTENT)
    (tmp_path / "a/llvmcache-0").touch()
    link_cache("store", tmp_path / "a")
    assert link_cache("restore", tmp_path / "b").read_bytes() == CONTENT
    assert not (tmp_path / "b/llvmcache-0").exists()
