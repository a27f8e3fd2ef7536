"""The packages that the Linux guests of tests and benchmarks share."""
import os
from concurrent.futures import ThreadPoolExecutor

from shoalbench import linux_image


def test_simultaneous_users_fetch_a_tree_once(tmp_path, monkeypatch):
    (tmp_path / "apt-get").write_text(f'#!/bin/sh\necho "$3" >>{tmp_path}/downloads\n')
    (tmp_path / "apt-get").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(linux_image.paths, "build_folder", lambda: tmp_path)
    with ThreadPoolExecutor(8) as pool:
        trees = set(pool.map(lambda _: linux_image.unpack("shared", ["hello"]), range(8)))
    assert trees == {tmp_path / "linux/shared"}
    assert (tmp_path / "downloads").read_text() == "hello\n"
