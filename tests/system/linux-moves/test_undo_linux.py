"""A Python job keeps its state in SQLite, HDF5 and a renamed file through two power cuts, beside another writer."""
import subprocess

from images import PYTHON, add_image, debian_image
from job_cluster import booted
from movable import await_checkpoints, await_moves, row, without

# Each round depends on what the files hold, so any round that is lost or repeated changes the result.
PROGRAM = """
import hashlib, os, sqlite3, sys, time
os.chdir(sys.argv[1])
try:
    import h5py
    table = h5py.File("rounds.h5", "w")
    cells = table.create_dataset("cells", (8,), "i8")
except ImportError:
    table, cells = None, [0] * 8
databases = [sqlite3.connect(name) for name in ("rollback.db", "wal.db")]
databases[1].execute("pragma journal_mode=wal")
for db in databases:
    db.execute("create table rounds(number integer primary key, digest text)")
with open("state", "w") as state:
    state.write("seed")
for number in range(300):
    with open("state") as state:
        digest = hashlib.sha256(f"{state.read()} {cells[number % 8]}".encode()).hexdigest()
    cells[number % 8] += int(digest[:4], 16)
    if table:
        table.flush()
    for db in databases:
        db.execute("insert into rounds values(?, ?)", (number, digest))
    while not os.path.exists("stop") and (time.sleep(0.4) or number >= 290):
        pass
    for db in databases:
        db.commit()
    with open("state.new", "w") as state:
        state.write(digest)
    os.replace("state.new", "state")
for db in databases:
    print(*db.execute("select count(*), max(digest) from rounds").fetchone(), *db.execute("pragma integrity_check").fetchone())
print(digest, sum(int(cell) for cell in cells))
"""
NEIGHBOUR = ("cd /data/work; n=0; until [ -e stop ]; do n=$((n+1)); echo $n >> other && echo $n > other.new && "
             "mv other.new other.last || exit; sleep 0.1; done")


def test_a_python_job_gives_the_hosts_result_through_two_power_cuts(tmp_path):
    with booted("test_undo_linux", mem=256) as sh:
        add_image(sh.cluster, "py", debian_image((*PYTHON, "python3-h5py")))
        sh("mkdir /data/work")
        sh.write("/data/program.py", PROGRAM)
        sh(f"run --job --name other --node 1 '{NEIGHBOUR}'")
        sh("run --job --name work --require node!=1 --checkpoint 5s --image py python3 /data/program.py /data/work")
        sh("until [ -e /data/work/state ]; do sleep 0.5; done; [ -e /data/work/rounds.h5 ]")
        for _ in range(2):
            await_checkpoints(sh, "work", 1)
            sh("s=$(cat /data/work/state); while [ $s = $(cat /data/work/state) ]; do sleep 0.1; done")
            moves = row(sh, "work")["moves"]
            with without(sh, sh.running("work", 1)[0]):
                await_moves(sh, "work", moves + 1)
        sh("touch /data/work/stop")
        assert sh.cluster.exec(1, "job wait work other", limit=900).status == 0, sh("job logs work; job logs other")

        (tmp_path / "stop").touch()
        expected = subprocess.check_output(["/usr/bin/python3", "-c", PROGRAM, tmp_path], text=True).splitlines()
        log = sh("job logs work").splitlines()
        assert [line for line in log if not line.startswith("job: ")] == expected
        assert any("are taken back" in line for line in log)
        written = sh("cat /data/work/other").split()
        assert written == [str(n + 1) for n in range(int(sh("cat /data/work/other.last")))]
