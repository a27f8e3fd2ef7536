"""What `tools/cluster image` makes of archives as people save them."""
import gzip
import hashlib
import json
import os
import subprocess
import tarfile

import pytest
from archives import Layout, tar_of
from shoalcluster.cli import build_parser
from shoalcluster.paths import TOP, ClusterError
from shoalimages import cli, imagefile, settings, sources, xattrs


def docker_save(*tags):
    layer = tar_of({"srv/file": b"text"})
    config = json.dumps({"architecture": "amd64", "os": "linux", "config": {"Cmd": ["serve"]},
                         "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}})
    manifest = json.dumps([{"Config": "config.json", "RepoTags": [tag], "Layers": ["0/layer.tar"]} for tag in tags])
    return tar_of({"0/layer.tar": layer, "config.json": config.encode(), "manifest.json": manifest.encode()})


@pytest.fixture
def unpack(tmp_path):
    """The files and the default command of the image that a path, or a file with these bytes, becomes."""
    def run(source):
        if isinstance(source, bytes):
            (tmp_path / "source").write_bytes(source)
            source = tmp_path / "source"
        (tmp_path / "work").mkdir()
        root, config = sources.unpack(str(source), tmp_path / "work", insecure=False)
        return sorted(str(path.relative_to(root)) for path in root.rglob("*") if path.is_file()), config.command
    return run


def test_a_docker_save_archive_with_a_compressor_that_only_tar_knows(unpack):
    packed = subprocess.run(["zstd"], input=docker_save("app:1"), capture_output=True, check=True).stdout
    assert unpack(packed) == (["srv/file"], ["serve"])


def test_an_unpacked_docker_save_archive(unpack, tmp_path):
    (tmp_path / "app:1").mkdir()
    subprocess.run(["tar", "-x"], input=docker_save("app:1"), cwd=tmp_path / "app:1", check=True)
    assert unpack(tmp_path / "app:1") == (["srv/file"], ["serve"])


@pytest.mark.parametrize("shape", ["top", "nested", "saved as arm64", "saved as both"])
def test_amd64_is_chosen_among_platforms(unpack, tmp_path, shape):
    layout = Layout(tmp_path / "layout")
    arm, amd = (layout.image([tar_of({name: b""})], {"Cmd": [name]}, name) for name in ("arm64", "amd64"))
    saved = {"saved as arm64": [arm], "saved as both": [arm, amd]}.get(shape, [])
    listed = [arm, amd] if shape == "top" else [layout.index(arm, amd)]
    assert unpack(layout.finish(*listed, saved=saved)) == (["amd64"], ["amd64"])


def test_an_archive_without_the_amd64_image_that_its_index_lists(unpack, tmp_path):
    layout = Layout(tmp_path / "layout")
    arm, amd = (layout.image([tar_of({name: b""})], {}, name) for name in ("arm64", "amd64"))
    (layout.folder / "blobs" / amd["digest"].replace(":", "/")).unlink()
    with pytest.raises(ClusterError, match="is for linux/arm64"):
        unpack(layout.finish(layout.index(arm, amd), saved=[arm]))


def test_a_docker_archive_keeps_its_health_check(tmp_path):
    layout = Layout(tmp_path / "layout")
    check = {"Test": ["CMD", "ping", "a b"], "Interval": 5 * 10**9, "StartPeriod": 10**9}
    image = layout.image([tar_of({"file": b""})], {"Healthcheck": check, "StopSignal": "SIGQUIT"})
    (tmp_path / "work").mkdir()
    _, config = sources.unpack(str(layout.finish(image, saved=[image])), tmp_path / "work", insecure=False)
    assert (config.stop_signal, config.health_check) == ("QUIT", imagefile.HealthCheck("ping 'a b'", 5000, 30000, 3, 1000))


@pytest.mark.parametrize(("given", "name"), [("int", "INT"), ("10", "USR1"), ("SIGRTMIN+3", ""), ("0", "")])
def test_stop_signals(given, name, capsys):
    assert settings.stop_signal_of(given) == name and ("warning" in capsys.readouterr().err) == (not name)


def test_an_archive_from_a_pipe(unpack):
    reader, writer = os.pipe()
    with open(reader, "rb"):
        with open(writer, "wb") as pipe:
            pipe.write(gzip.compress(tar_of({"etc/version": b"1"})))
        assert unpack(f"/dev/fd/{reader}") == (["etc/version"], [])


@pytest.mark.parametrize(("packed", "files"), [
    (["root/usr/bin/a", "root/etc/b"], ["etc/b", "usr/bin/a"]), (["./root/bin/sh"], ["bin/sh"]),
    (["usr/bin/sh"], ["usr/bin/sh"]), (["app/bin/run"], ["app/bin/run"]), (["manifest.json"], ["manifest.json"])])
def test_the_root_of_a_tarball(unpack, packed, files):
    assert unpack(tar_of(dict.fromkeys(packed, b'{"name": "app"}'))) == (files, [])


@pytest.mark.parametrize(("data", "cause"), [
    (tar_of({"etc/a": b"a", "etc/b": b"b"})[:1024], "ends too early"), (gzip.compress(docker_save("app:1"))[:-6], "is damaged"),
    (docker_save("app:1", "db:2"), r"2 images \(app:1, db:2\)")], ids=["between files", "in the trailer", "two images"])
def test_a_bad_archive_is_refused_with_its_cause(unpack, data, cause):
    with pytest.raises(ClusterError, match=cause):
        unpack(data)


@pytest.mark.parametrize("form", ["{}/copy", "dir:{}/copy", "{}/copy.tar", "{}/layout.tar"])
def test_skopeos_folder_and_images_in_a_wrapper_folder(unpack, tmp_path, form):
    layout = Layout(tmp_path / "layout")
    layout.finish(layout.image([tar_of({"app": b""})], {"Cmd": ["app"]}))
    subprocess.run("skopeo copy oci:layout dir:copy && tar -cf copy.tar copy && tar -cf layout.tar layout", shell=True,
                   cwd=tmp_path, check=True)
    assert unpack(form.format(tmp_path)) == (["app"], ["app"])


@pytest.mark.parametrize("names", [("manifest.json", "{}"), ("repositories", "{}/layer.tar"), ("index.json", "blobs/sha256/{}")])
def test_an_incomplete_image_is_no_root(unpack, names):
    with pytest.raises(ClusterError, match="layers, but it is incomplete"):
        unpack(tar_of({name.format("a" * 64): b"[" for name in names}))


def test_a_tarball_with_devices_needs_no_privilege(tmp_path):
    device = tarfile.TarInfo("root/dev/null")
    device.type, device.devmajor, device.devminor = tarfile.CHRTYPE, 1, 3
    (tmp_path / "root.tar").write_bytes(device.tobuf() + tar_of({"root/bin/sh": b""}))
    unprivileged = ["setpriv", "--bounding-set=-mknod", "--inh-caps=-mknod"] * sources.is_root()
    subprocess.run([*unprivileged, f"{TOP}/tools/cluster", "image", "build", "out", "root.tar"], cwd=tmp_path, check=True)
    assert imagefile.is_image_file(tmp_path / "out")


@pytest.mark.parametrize(("words", "options"), [
    ("add app root.tar", "--env A=b --insecure --env C=d --ssh host --name other"), ("build out -", "--name x --directory /srv"),
    ("remove a b", "--ssh host"), ("list", "--json")])
def test_options_stand_anywhere(words, options):
    parser, operands = build_parser(), words.split()
    *others, last = (parser.parse_args(["image", *operands[:at], *options.split(), *operands[at:]])
                     for at in range(len(operands) + 1))
    assert others == [last] * len(operands)


def test_a_name_that_mkfs_refuses_is_shown(tmp_path, monkeypatch):
    (tmp_path / "root").mkdir()
    (tmp_path / "root" / ("x" * 255)).touch()
    monkeypatch.setattr(imagefile, "MKFS", ["false"])  # as erofs-utils 1.5; later versions take the name
    with pytest.raises(ClusterError, match="x: mkfs.erofs takes file names of at most 254 bytes"):
        imagefile.write(tmp_path / "root", imagefile.Config(), tmp_path / "image", keep_owners=False)


@pytest.mark.parametrize("name", ["Dockerfile", "Containerfile", "Dockerfile.dev", "app.dockerfile"])
def test_a_build_context_is_no_root(tmp_path, name):
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / name).write_text("FROM scratch\nCOPY missing /\n")
    with pytest.raises(ClusterError, match=f"has a {name}, and is not a root"):
        sources.unpack(f"{tmp_path}/app", tmp_path, insecure=False)
    (tmp_path / "app/usr/bin").mkdir(parents=True)
    assert sources.unpack(f"{tmp_path}/app", tmp_path, insecure=False)[0] == tmp_path / "app"


def source_with_attributes(tmp_path, kind, attributes):
    archive = tar_of({"file": b"text"}, attributes)
    if kind == "tarball":
        return archive
    layout = Layout(tmp_path / "layout")
    return layout.finish(layout.image([archive], {}))


@pytest.mark.parametrize("kind", ["tarball", "layers"])
def test_extended_attributes_are_unpacked(unpack, tmp_path, capsys, kind):
    unpack(source_with_attributes(tmp_path, kind, {"user.origin": "lab"}))
    ((path, names),) = xattrs.files_with_attributes(tmp_path / "work")
    assert names == ["user.origin"] and os.getxattr(path, "user.origin") == b"lab"
    assert xattrs.survey(path.parent) and "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("attributes", [{"user.large": "x" * 3990}, {"user.huge": "x" * 70000},
                                        {"security.capability": "\1\0\0\2\0\x20" + "\0" * 14}])
def test_an_attribute_that_is_left_out_gets_a_warning(unpack, tmp_path, capsys, attributes):
    assert unpack(source_with_attributes(tmp_path, "tarball", attributes)) == (["file"], [])
    imagefile.write(tmp_path / "work/archive", imagefile.Config(), tmp_path / "image", keep_owners=False)
    assert capsys.readouterr().err.count("an extended attribute is left out") == 1


@pytest.mark.parametrize(("key", "value", "cause"), [
    ("SCHILY.acl.access", "user::rw-,user:7:r--,group::r--,mask::r--,other::r--", "Shoal has no ACLs"),
    ("RHT.security.selinux", "system_u:object_r:bin_t:s0", "Shoal has no security labels"),
    ("SCHILY.xattr.security.selinux", "system_u:object_r:bin_t:s0", "security.selinux does not begin"),
    ("SCHILY.xattr.trusted.origin", "lab", "trusted.origin does not begin")])
def test_what_tar_does_not_unpack_gets_a_warning(unpack, capsys, key, value, cause):
    member = tarfile.TarInfo("my file")
    member.pax_headers = {key: value}
    assert unpack(gzip.compress(member.tobuf() + tar_of({"plain": b""}))) == (["my file", "plain"], [])
    said = capsys.readouterr().err
    assert f"left out: my file: {cause}" in said and said.count("warning") == 1


def test_a_build_without_root_says_that_it_drops_owners(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(sources, "is_root", lambda: False)
    owned = tarfile.TarInfo("file")
    owned.uid, owned.mode = 70, 0o444
    layout = Layout(tmp_path / "layout")
    source = layout.finish(layout.image([owned.tobuf() + bytes(1024)], {}))
    (tmp_path / "work").mkdir()
    cli.build(build_parser().parse_args(["image", "build", "unused", str(source)]), tmp_path / "work")
    assert "all files will belong to root" in capsys.readouterr().err
    assert not list(xattrs.files_with_attributes(tmp_path / "work"))
