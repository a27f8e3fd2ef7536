"""The lines that the runner adds to a node's configuration, as the node's parser reads them."""
from pathlib import Path

import mkimage
import pytest
from shoalcluster import credentials, paths
from shoalpxe import config


def write_image(folder, names):
    (folder / "shoal.img").write_bytes(mkimage.build([mkimage.Part(name, mkimage.KIND_FILE, 0o444, b"") for name in names]))


@pytest.mark.parametrize("server", ["svc/access", "svc/accessory"])
def test_the_access_server_is_found_behind_many_parts(tmp_path, server):
    write_image(tmp_path, [*(f"share/{number}" for number in range(3000)), server])
    assert credentials.supports_access(str(tmp_path)) == (server == "svc/access")


@pytest.mark.parametrize(("written", "added"), [
    ("KEY", ", KEY"), ("KEY # mine", ", KEY"), ('"KEY"', ", KEY"), ("'KEY #1, KEY' # both", ", KEY #1, KEY"),
    ("KEY#1, KEY", ", KEY#1, KEY")])
def test_the_users_credentials_stay(tmp_path, tmp_path_factory, written, added):
    write_image(tmp_path, ["svc/access"])
    key = credentials.public_key(str(tmp_path_factory.mktemp("user")))
    lines = [f"SSH_KEY = {written.replace('KEY', key)}", f"api_token_sha256 = '{'ab' * 32}'"]
    (tmp_path / "conf").write_text("\n".join(lines + credentials.config_lines(str(tmp_path), str(tmp_path), lines)))
    assert config.read(Path(paths.build_folder()), tmp_path / "conf") == {
        "ssh_key": credentials.public_key(str(tmp_path)) + added.replace("KEY", key), "api_token_sha256": "ab" * 32}
