"""The recorded figures that the README and docs/reference/performance.md show. RESULTS.md has all of them."""
from . import figures
from .figures import Record
from .row import Row

# Each selection lists a part, the name of one of its rows, and the name under which the manual shows that row.
SELECTIONS = {
    "readme": [
        ("peers/all", "put, 1 client, µs", "Durable put, one client, µs"),
        ("peers/all", "put, 32 clients, per s", "Durable puts, 32 clients, per s"),
        ("peers/all", "get, 32 clients, per s", "Linearizable gets, 32 clients, per s"),
        ("peers/all", "Leader power cut to next put, µs", "From the leader's power cut to the next put, µs"),
        ("jobs/slurm", "`sbatch --array` with output files, tasks per second", "Array tasks with output files, per s"),
        ("jobs/srun", "`srun -n 64 true` in an allocation, median s", "`srun -n 64 true`, s"),
        ("fs/peer", "write, MiB/s", "Writing a replicated file, MiB/s"),
        ("peers/all", "TCP bulk, Mbit/s", "TCP stream, Mbit/s"),
        ("linux/mpi", "MPI ping-pong between two nodes, one way, ms", "MPI message between two nodes, ms"),
        ("linux/python", "`python3 -c pass`, instructions", "Starting Python, instructions"),
        ("linux/call", "`getpid` in a Linux program, instructions", "`getpid` in a Linux program, instructions"),
    ],
    "coordination": [
        ("peers/all", "put, 1 client, µs", "Put, one client, µs"),
        ("peers/all", "get, 1 client, µs", "Get, one client, µs"),
        ("peers/all", "put, 32 clients, per s", "Puts, 32 clients, per s"),
        ("peers/all", "get, 32 clients, per s", "Gets, 32 clients, per s"),
        ("peers/all", "lock, 32 clients, per s", "Locks, 32 clients, per s"),
        ("peers/all", "Leader power cut to next put, µs", "Failover of the leader, µs"),
    ],
    "jobs": [
        ("jobs/slurm", "`sbatch --array` with output files, tasks per second", "Array tasks with output files, per s"),
        ("jobs/srun", "`srun -n 64 true` in an allocation, median s", "`srun -n 64 true`, s"),
    ],
    "scheduler": [
        ("jobs/array", "Tasks per second, array of 10,000", "Tasks of an array of 10,000 without output, per s"),
        ("jobs/latency", "Submit to start, median ms", "From a submission to its start, ms"),
        ("jobs/squeue", "`squeue` with 5000 jobs, median s", "`squeue` with 5,000 jobs, s"),
        ("jobs/restart", "Loss of the leader to restart, s", "From the loss of the leader to its task's restart, s"),
        ("moves/pauses", "640 MiB, 1 words of 1638 pages changing: pause, s", "Pause of a task of 640 MiB that moves, s"),
        ("moves/checkpoints", "64 MiB, 100 % random: cost of a checkpoint every 60 s, %",
         "Run time lost to a checkpoint a minute, 64 MiB of random data, %"),
    ],
    "files": [
        ("fs/peer", "write, MiB/s", "Writing to `/data`, MiB/s"),
        ("fs/peer", "read, MiB/s", "Reading from `/data`, MiB/s"),
        ("fs/peer", "create, files/s", "Files created in `/data`, per s"),
        ("nfs/all", "Writing 48 MiB over NFS, s", "Writing 48 MiB over NFS, s"),
        ("nfs/all", "Reading 48 MiB over NFS, s", "Reading 48 MiB over NFS, s"),
    ],
    "network": [
        ("peers/all", "TCP round trip, µs", "TCP round trip, µs"),
        ("peers/all", "TCP bulk, Mbit/s", "TCP stream, Mbit/s"),
        ("peers/all", "Pipe to another node, MB/s", "Encrypted pipe to another node, MB/s"),
        ("access/speed", "`scp` of 50 MB to the node, s", "`scp` of 50 MB to a node, s"),
        ("linux/mpi", "MPI ping-pong between two nodes, one way, ms", "MPI message between two nodes, ms"),
    ],
    "programs": [
        ("size/full", "Round trip over loopback", "Round trip over loopback"),
        ("size/full", "Reading a small file in an image", "Reading a small file in an image"),
        ("linux/fork", "`fork`, `exec` and `wait` of a dynamic program, instructions", "`fork`, `exec` and `wait`"),
        ("size/servers", "A request to Redis", "A request to Redis"),
        ("size/full", "Python with numpy", "Python with numpy"),
        ("size/servers", "A request to nginx", "A request to nginx"),
        ("linux/call", "`getpid` in a Linux program, instructions", "`getpid`"),
        ("size/calls", "4 KiB through a pipe", "4 KiB through a pipe"),
        ("size/offloads", "A MiB sent by TCP, with offloads", "A MiB sent by TCP, with offloads"),
        ("size/full", "Reading a small file in /data", "Reading a small file in `/data`"),
    ],
    "cores": [
        ("size/full", "Reading a small file in an image: cores", "Reading a small file in an image"),
        ("size/full", "Round trip over loopback: cores", "Round trip over loopback"),
        ("size/calls", "Cores that page faults can fill", "Page faults"),
        ("size/full", "Python with numpy: cores", "Python with numpy"),
        ("size/calls", "Cores that reads of /tmp can fill", "Reading a file in `/tmp`"),
        ("size/calls", "Cores that pipes can fill", "Pipes"),
        ("size/full", "read of 64 KiB in /data: cores", "Reading 64 KiB in `/data`"),
        ("size/full", "Small scratch file: cores", "Writing a small scratch file"),
        ("size/full", "Starting a process: cores", "Starting a process"),
        ("size/full", "stat in /data: cores", "`stat` in `/data`"),
        ("size/full", "Python with numpy in /data: cores", "Python with numpy from `/data`"),
        ("size/net", "Python with numpy in /net: cores", "Python with numpy from `/net`"),
        ("size/build", "A source file of a parallel build in /data: cores", "A parallel build in `/data`"),
    ],
    "scale": [
        ("scale/1000-nodes", "A new cluster forms, s", "A new cluster of 1,000 nodes forms, s"),
        ("scale/1000-nodes", "It returns after a power cut of all, s", "It returns after a power cut of all nodes, s"),
        ("scale/1000-nodes", "A dead node's locks are free, s", "A dead node's locks are free, s"),
        ("scale/1000-nodes", "The leader's core when idle, %", "Use of the leader's core when idle, %"),
    ],
    "large-job": [
        ("scale/large-job", "128,000 ranks start and exchange keys, s", "128,000 ranks start and exchange keys, s"),
        ("scale/large-job", "The same with one node 10 times slower, s", "The same with one node 10 times slower, s"),
        ("scale/large-job", "The step has ended after losing a node halfway, s", "A step that loses a node halfway has ended, s"),
    ],
    "system": [
        ("speed/ipc", "Call and reply, instructions", "IPC call and reply, instructions"),
        ("process/idle", "Idle node in a cluster of three, MiB", "Memory of an idle node in a cluster of three, MiB"),
    ],
}


def find(records: dict[str, Record], part: str, name: str) -> Row:
    found = [row for row in records[part].rows if row.name == name] if part in records else []
    if not found:
        raise LookupError(f"{figures.FILE} has no row {name!r} in {part}; update highlights.py or plots.py")
    return found[0]


def rows(records: dict[str, Record], *selections: str) -> list[Row]:
    return [find(records, part, name)._replace(name=shown)
            for selection in selections for part, name, shown in SELECTIONS[selection]]
