"""Random directory trees with everything that a tar archive can hold."""
import hashlib
import os
import random
import stat

NOBODY = 65534
# The last two are a decomposed character and a byte that is not UTF-8.
LETTERS = [*"abcXYZ019 -_.%=[*\\", "ä", "語", "e\u0301", "\udce9"]
SIZES = [0, 1, 511, 512, 513, 5000, 12289, 70000, 600000]
TIMES = [0, -86400, 981173106, 1 << 31, (1 << 33) + 5]
OWNERS = [0, 1234, 3000000]


def write_sparse(path, draw):
    with path.open("wb") as out:
        for _ in range(draw.choice([0, 1, 3, 30])):
            out.seek(draw.randrange(1 << 20))
            out.write(draw.randbytes(draw.randrange(1, 5000)))
        if draw.random() < 0.5:
            out.truncate(1200000)


def random_tree(root, seed, letters=LETTERS, has_xattrs=True):
    draw = random.Random(seed)
    root.mkdir()
    folders, files = [root], []
    for number, kind in enumerate(["folder", "file", "sparse", "symbolic", "file", "hard", "pipe", "symbolic"] * 4):
        name = "".join(draw.choices(letters, k=draw.choice([1, 8, 75, 120])))
        path = draw.choice(folders) / f"{number}-{name}"
        if kind == "folder":
            path.mkdir()
        elif kind == "file":
            path.write_bytes(draw.randbytes(draw.choice(SIZES)))
        elif kind == "sparse":
            write_sparse(path, draw)
        elif kind == "symbolic":
            path.symlink_to(draw.choice(["", "../", "/nowhere/"]) + f"{name}x/{name}x")
        elif kind == "hard":
            os.link(draw.choice([file for file in files if stat.S_ISREG(file.lstat().st_mode)]), path)
        else:
            os.mkfifo(path)
        (folders if kind == "folder" else files).append(path)
        for _ in range(draw.randrange(3) if has_xattrs and kind in ("folder", "file", "sparse") else 0):
            os.setxattr(path, "user." + "".join(draw.choices(letters, k=6)), draw.randbytes(draw.choice([0, 3, 700])))
    for path in files + folders:
        if os.geteuid() == 0:
            os.lchown(path, draw.choice(OWNERS), draw.choice(OWNERS))
        if not path.is_symlink():
            path.chmod(draw.randrange(0o10000) | (0o500 if path in folders else 0o600))
        os.utime(path, (0, draw.choice(TIMES)), follow_symlinks=False)


def described(root, has_link_times=True):
    rows = {}
    for path in (root, *root.rglob("*")):
        status = path.lstat()
        row = rows[str(path.relative_to(root))] = {"mode": oct(status.st_mode), "owner": (status.st_uid, status.st_gid)}
        if has_link_times or not path.is_symlink():
            row["time"] = status.st_mtime_ns
        if path.is_symlink():
            row.update(target=os.readlink(path), xattrs={})
            continue
        row["xattrs"] = {name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith("user.")}
        if path.is_file():
            row.update(links=status.st_nlink, data=hashlib.md5(path.read_bytes()).hexdigest())
    return rows
