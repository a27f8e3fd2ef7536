"""`tar` against GNU tar, bsdtar and Python. TAR_SEEDS="2 3" chooses other random trees."""
import bz2
import gzip
import io
import itertools
import lzma
import os
import tarfile
from urllib.parse import unquote

import pytest

from access_clients import Visitor, ok, run
from archives import tar_of
from clusters import booted
from trees import LETTERS, described, random_tree

SEEDS = os.environ.get("TAR_SEEDS", "1").split()
LISTING = r"""find tree -exec stat -c '%n %f %u %g %Y' {} +; find tree -type f -exec stat -c '%n %s %h' {} +
find tree -type l -exec readlink {} \; ; find tree -type f | while IFS= read -r f; do printf '%s ' "$f"; md5sum <"$f"; done"""
GNU_PAX = "tar --format=posix --xattrs -S"
WRITERS = {"gnu": "tar --format=gnu -S", "gnu-pax": GNU_PAX, "gnu-pax-0.0": f"{GNU_PAX} --sparse-version=0.0",
           "gnu-pax-0.1": f"{GNU_PAX} --sparse-version=0.1", "bsdtar": "bsdtar", "python": None}
PLAIN = tar_of({"a": b"a" * 600, "b": b"b"})
FOLDERS = itertools.count()


@pytest.fixture(scope="module")
def cluster():
    with booted("test_tar", 1, mem=256) as started:
        yield started


@pytest.fixture
def sh(cluster):
    folder = f"/data/{next(FOLDERS)}"
    return lambda command, data=b"": cluster.ssh(1, f"set -e; mkdir -p {folder}; cd {folder}; {command}", data)


def quiet(done):
    assert (done.returncode, done.stderr) == (0, b"")
    return done.stdout


def host(command, folder, data=b""):
    return quiet(run("sh", "-ec", command, cwd=folder, stdin=data, env={**os.environ, "LC_ALL": "C.UTF-8"}))


def refusal(done):
    assert done.returncode == 1, done
    return done.stderr.decode()


def archive_of(*members, **settings):
    """Each member is the fields of a TarInfo, and has no data."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", **settings) as archive:
        for fields in members:
            info = tarfile.TarInfo()
            for field, value in fields.items():
                setattr(info, field, value)
            archive.addfile(info)
    return out.getvalue()


def link(name, target, kind=tarfile.SYMTYPE):
    return {"name": name, "linkname": target, "type": kind}


def pack(writer, folder):
    if writer != "python":
        return host(f"{WRITERS[writer]} -c tree", folder)
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        archive.add(folder / "tree", "tree")
    return out.getvalue()


def unpack(writer, folder, data):
    folder.mkdir()
    if writer == "python":
        with tarfile.open(fileobj=io.BytesIO(data)) as archive:
            archive.extraction_filter = lambda member, path: member
            archive.extractall(folder)
    else:
        host("bsdtar -xp" if writer == "bsdtar" else "tar -xp --xattrs --warning=no-timestamp", folder, data)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("writer", [pytest.param(name, marks=pytest.mark.gate if name == "gnu-pax" else ()) for name in WRITERS])
def test_a_random_tree_goes_there_and_back(sh, tmp_path, writer, seed):
    """bsdtar changes names that are not composed UTF-8, and Python sets no time on a symbolic link."""
    random_tree(tmp_path / "tree", writer + seed, LETTERS[:-2] if writer == "bsdtar" else LETTERS,
                has_xattrs=writer not in ("gnu", "python"))
    there = quiet(sh(f"tar -x; {LISTING}", pack(writer, tmp_path)))
    assert sorted(there.splitlines()) == sorted(host(LISTING, tmp_path).splitlines())
    unpack(writer, tmp_path / "back", quiet(sh("tar -cS tree; rm -r tree")))
    back, original = (described(tmp_path / name, has_link_times=writer != "python") for name in ("back/tree", "tree"))
    if writer == "bsdtar":  # it keeps GNU tar's escapes for % and =
        for row in back.values():
            row["xattrs"] = {unquote(name): value for name, value in row["xattrs"].items()}
    assert back == original


@pytest.mark.parametrize("writer", ["gnu", "gnu-pax", "bsdtar"])
def test_a_very_large_file_keeps_its_name_and_holes(sh, tmp_path, writer):
    with (tmp_path / "tree").open("wb") as out:
        out.seek(1 << 40)
        out.write(b"last\n")
    seen = ok(sh("tar -x; ls; stat -c '%s %b' tree; dd if=tree bs=1M skip=1048576", pack(writer, tmp_path))).split()
    assert int(seen.pop(2)) <= 256 and seen == ["tree", str((1 << 40) + 5), "last"]


def test_the_header_of_a_very_large_file_has_its_size(sh):
    start = sh("truncate -s 9G large; tar -c large | head -c 4096").stdout
    assert tarfile.open(fileobj=io.BytesIO(start), mode="r:").next().size == 9 << 30


def test_holes_are_omitted_and_printed_as_zeros(sh):
    size = ok(sh(f"f={'n' * 200}; truncate -s 1M $f; echo x >>$f; truncate -s 2M $f; "
                 "tar -cSf t $f; tar -xOf t $f | cmp - $f; wc -c <t"))
    assert int(size) < 10000


@pytest.mark.parametrize("module", [gzip, bz2, lzma])
def test_compression_is_recognised_and_verified(sh, module):
    packed = module.compress(PLAIN + bytes(300000))
    assert ok(sh("tee t | tar -t; PATH=/nowhere /bin/tar -xOf t b", packed)) == "a\nb\nb"
    assert "incomplete or damaged" in refusal(sh("tar -t", packed[:-5] + bytes([packed[-5] ^ 1]) + packed[-4:]))


@pytest.mark.parametrize("module", [gzip, bz2, lzma])
def test_zcat_fails_on_damaged_input(sh, module):
    packed = module.compress(PLAIN)
    assert quiet(sh("tee good | zcat; zcat good good", packed)) == 3 * PLAIN
    for bad in (packed[:-20], packed[:-5] + bytes([packed[-5] ^ 1]) + packed[-4:]):
        assert refusal(sh("zcat", bad)) and refusal(sh("cat >bad; zcat bad good", bad))


def test_padding_may_follow_compressed_data(sh):
    assert quiet(sh("cat >t; cat t | tar -tz", gzip.compress(PLAIN) + bytes(1 << 20))) == b"a\nb\n"


# Release 0.5 extracts these with the status 0. Each has its warning.
ACCEPTED = {"device": (archive_of({"name": "null", "type": tarfile.CHRTYPE})[:512] + PLAIN, "device files"),
            "negative id": (archive_of({"name": "a", "uid": -2}, {"name": "b"}, format=tarfile.GNU_FORMAT), ""),
            "link with a size": (archive_of({"name": "a"}, {**link("b", "a", tarfile.LNKTYPE), "size": 1, "mtime": 0.5}), "")}


@pytest.mark.parametrize("kind", ACCEPTED)
def test_an_unusual_archive_is_extracted(sh, kind):
    data, warning = ACCEPTED[kind]
    done = sh("tar -x; ls", data)
    assert ok(done) == "a\nb\n" and warning in done.stderr.decode()


@pytest.mark.parametrize("size, names", [(1536, b"a\n"), (2560, b"a\nb\n"), (3072, b"a\nb\n")])
def test_an_archive_without_its_end_mark_is_extracted_and_fails(sh, size, names):
    done = sh("tar -x || echo $?; ls", PLAIN[:size])
    assert done.stdout == b"1\n" + names and b"no end mark" in done.stderr


def test_a_listing_finds_a_cut_in_the_data_that_it_skips(sh):
    assert ok(sh("head -c 300k /dev/zero >a; tar -cf t a; truncate -s 308736 t; tar -tf t")) == "a\n"
    assert "no end mark" in refusal(sh("truncate -s 307712 t; tar -tf t"))
    assert "Truncated" in refusal(sh("truncate -s 200K t; tar -tf t"))
    assert "at byte 204800: Truncated" in refusal(sh("cat t | tar -t"))


def test_a_time_before_1970_keeps_its_fraction(sh):
    assert "1969-12-31 23:59:58.75" in ok(sh("tar -x; stat -c %y a", archive_of({"name": "a", "mtime": -1.25})))


BAD = {"empty file": b"", "Unrecognized": b"text\n" * 200, "Truncated": PLAIN[:700],
       "byte 1536: Damaged": PLAIN[:1536] + b"?" + PLAIN[1537:],
       "truncated or damaged": PLAIN[:1536] + bytes(512) + PLAIN[2048:],
       "cannot run unzstd": b"\x28\xb5\x2f\xfd" + bytes(20),
       "rest: it continues": archive_of({"name": "rest", "type": b"M"}),
       "another volume": archive_of({"name": "rest"}, pax_headers={"GNU.volume.offset": "512"}),
       "cannot link to absent": archive_of(link("a", "absent", tarfile.LNKTYPE)),
       "out of range": archive_of({"name": "a", "uid": 1 << 32}),
       "attribute user.large": archive_of({"name": "a", "pax_headers": {"SCHILY.xattr.user.large": "x" * 5000}})}


@pytest.mark.parametrize("cause", BAD)
def test_a_failure_names_its_cause(sh, cause):
    assert cause in refusal(sh("tar -x", BAD[cause]))


def test_pax_headers_apply(sh):
    data = archive_of({"name": "a"}, {"name": "b", "mtime": 5.25}, pax_headers={"mtime": "7", "comment": "as in git archive"})
    assert ok(sh("tar -x; stat -c %y *", data)).split()[1::3] == ["00:00:07.000000000", "00:00:05.250000000"]


def test_foreign_attributes_fail_only_on_request(sh):
    data = archive_of(*({"name": name, "pax_headers": {"SCHILY.xattr.com.apple.provenance": "x"}} for name in "ab"))
    assert ok(sh("tar -x 2>&1", data)).count("com.apple.provenance") == 1
    assert "not supported" in refusal(sh("tar -x --xattrs", data))
    quiet(sh("tar -x --no-xattrs", data))


@pytest.mark.parametrize("flag", ["", "--overwrite"])
def test_no_member_leaves_the_directory(sh, flag):
    data = archive_of({"name": "../kept"}, link("up", ".."), {"name": "up/kept"}, link("via", "up"), link("via/new", "x"),
                      link("hard", "up/kept", tarfile.LNKTYPE), link("file", "../kept"), {"name": "file"},
                      link("twin", "up", tarfile.LNKTYPE))
    assert "up/kept: Not a directory" in refusal(sh(f"echo text >kept; mkdir in; tar -xC in {flag}", data))
    seen = ok(sh("ls; cat kept in/kept in/file; stat -c %h kept in/up; readlink in/twin"))
    assert seen.split() == ["in", "kept", "text", "1", "2", ".."]


def test_an_account_fills_a_read_only_directory(cluster, tmp_path):
    ann = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key ann --role account", ann.public))
    data = archive_of({"name": "d", "type": tarfile.DIRTYPE, "mode": 0o555, "mtime": 9}, {"name": "e", "mode": 0o666},
                      {"name": "d/f", "mode": 0o444, "pax_headers": {"SCHILY.xattr.user.a": "b"}}, link("d/l", "../e"))
    seen = quiet(run(*ann.ssh, "umask 022; tar -x && stat -Lc '%a %U %Y' d d/f d/l", stdin=data))
    assert seen == b"555 ann 9\n444 ann 0\n644 ann 0\n"


# Release 0.5 prints the same, but it also calls a pattern with wildcards "not found".
RELEASED = {
    "tar tf t; busybox tar --list --file=t d/s/": "d/ d/a d/s/ d/s/b.o d/s/ d/s/b.o",
    "tar tvf t d/a": "-rw-rw-rw- root/root 2 1970-01-01 00:16:40 d/a",
    "tar fxv t -C o --strip 2 'd/*/*.o'; ls o": "d/s/b.o b.o",
    "echo d/s >x; tar -tf t -X x; tar -c -T x | tar t": "d/ d/a d/s/ d/s/b.o",
    "tar -c d --exclude '*.o' --exclude=a | tar t": "d/ d/s/",
    "tar -caf t.tgz d/a; gunzip <t.tgz | tar t; tar cz d/a | tar xzO": "d/a 1",
    "ln -s d/a l; tar ch l | tar xO": "1",
    "echo 3 >d/a; tar xkf t d/a || cat d/a": "3",
    "ln d/a h; echo 3 >h; tar xf t --overwrite; cat h; echo 3 >h; tar xf t; cat h": "1 3",
    "tar xmf t --no-same-permissions -C o; stat -c %a o/d/a; find o/d/a -newer d/a": "644 o/d/a",
    "chown 7 d/a; tar cf t d; tar xof t; stat -c %u d/a; tar xpf t --numeric-owner; stat -c %u d/a": "0 7",
    "mkdir real; ln -s ../real o/d; tar xf t -C o; cat real/a": "1",
    "ln d/a h; tar c d/a h d/a | tar xC o; stat -c %h o/h": "2",
    "tar tf t absent || echo $?; tar cf t || echo $?; tar ctf t || echo $?; tar cf o/t o; tar tf o/t": "1 1 1 o/",
}


@pytest.mark.parametrize("command", RELEASED, ids=range(len(RELEASED)))
def test_released_flags(sh, command):
    files = "umask 022; mkdir -p d/s o; echo 1 >d/a; echo 2 >d/s/b.o; chmod 666 d/a; touch -d @1000 d/a"
    assert ok(sh(f"{files}; tar cf t --no-recursion d d/a d/s d/s/b.o; {command}")).split() == RELEASED[command].split()


def test_a_list_of_names_from_windows(sh):
    assert ok(sh("touch a 'b c'; tar -cT - | tar t", "\ufeffa\r\n\r\nb c".encode())) == "a\nb c\n"


AS_GNU = ["tar c -C a f -C ../b f | tar xO", "tar c f -C a f -C s g | tar xO", 'tar c -C a f -C "$PWD/b" f | tar xO',
          "echo f | tee m >n; tar c -T m -C a -T $PWD/n | tar xO", "tar c a | tar x -C b -C ../a/s; ls a/s",
          "tar c a --no-recursion b | tar t | sort", "tar c a --exclude f b | tar t | sort",
          "tar c --exclude 'a*g' a | tar t | sort", "tar c --exclude '*/s/*' . | tar t | sort",
          "tar c a b | tar t --exclude f | sort", "tar c a | tar t --exclude 's/*' | sort",
          "mkdir o; tar c a | tar x -C o --exclude '*g'; find o | sort"]


@pytest.mark.parametrize("command", AS_GNU, ids=range(len(AS_GNU)))
def test_positions_and_patterns_mean_what_they_do_in_gnu_tar(sh, tmp_path, command):
    command = f"export LC_ALL=C; mkdir -p a/s b; for f in f a/f a/s/g b/f; do echo $f >$f; done; {command}"
    assert quiet(sh(command)) == host(command, tmp_path)


def test_options_after_the_names(sh):
    assert ok(sh("mkdir -p a/d o; touch a/d/f; tar cf t d -C a --no-recursion; tar xf t d -C o; find o")) == "o\no/d\n"
    assert "no name follows the last -C" in refusal(sh("tar c -C a d -C o"))
    assert "-x extracts into one directory" in refusal(sh("tar xf t -C a d -C ../o d"))
