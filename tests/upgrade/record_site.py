"""Records a cluster with high node numbers, site ids, mounts, waiting mail, a partition with groups, and a full share."""
import json
import pathlib
import re
from typing import Any

from recording import Login, add_key, ask, await_stores, create_key, cut_power, login_with, output_of, say

NUMBERS = [1, 65, 1000]
MACHINES = (1, 2, 3)
# Only erin's home is in a mount. She never logs in, because that would wait for the server.
PEOPLE = {"passwd": ["carol:x:1001:2000::/home/carol:/bin/sh", "dave:x:1400000002:100::/home/dave:/bin/sh",
                     "erin:x:1003:100::/remote/erin:/bin/sh"],
          "group": ["lab:x:2000:carol"]}
# Both addresses are on the runner's switch. No NFS server answers there, and the relay is a closed port of node 1.
SETTINGS = ["mount add home 10.0.0.250:/srv/home --no-check", "mount add reference 10.0.0.250:/srv/ref --read-only --no-check",
            "access site set root 4000 4001", "access mail relay 10.0.0.1:2525 --domain site.test --security none",
            "scontrol create PartitionName=ours 'Nodes=node[65,1000]' AllowGroups=lab"]
# The node that creates a file is its first arbiter.
FILES = ("mkdir /data/shared && cd /data/shared && for node in 1 65 1000; do on $node sh -c \"seq 9000 > of$node\"; done && "
         "for node in 1 65 1000; do on $node sh -c 'for file in of*; do hostname >> $file; done'; done")
BACKED_UP = ["mount list | awk '{ print $1, $2, $3 }'", "access site list --json", "access group list --json",
             "scontrol show partition ours | grep -o 'AllowGroups=[^ ]*'", "sha256sum /data/shared/*", "job show steps --json"]
QUESTIONS = [*BACKED_UP, "access list --json", "access mail queue --json", "job partitions --json", "sinfo -h -p ours -o %N",
             "sacct -anP -S 2020-01-01 --name steps -o JobID,JobName,State,NodeList", "on 65 hostname", "on 1000 hostname"]
# The scheduler's newest records, by their keys: a task, a job's counters, a partition, the history's ages and a mail.
VERSIONS = {"t/": 6, "s/": 4, "p/": 3, "ages": 2, "m/": 1}
HOARD = "head -c 60000 /dev/zero > /tmp/value; i=0; while put hoard/$i - < /tmp/value; do i=$((i + 1)); done 2>&1"


def job_named(cluster: Any, name: str) -> Any:
    return json.loads(say(cluster, f"job show {name} --json"))


def stored_versions(cluster: Any, prefix: str) -> list[int]:
    """The first byte of each of the scheduler's records under a prefix."""
    first_bytes = f"for key in $(keys .shoal/jobs/{prefix} | grep -o '[.]shoal/.*'); do get $key | od -An -tu1 -N1; done"
    return list(map(int, say(cluster, first_bytes).split()))


def import_people(cluster: Any, keys: pathlib.Path) -> Login:
    """Returns carol's login. Only her key is imported."""
    say(cluster, "mkdir -p /tmp/people/keys")
    for name, lines in PEOPLE.items():
        say(cluster, f"printf '%s\\n' {' '.join(lines)} > /tmp/people/{name}")
    say(cluster, f"cd /tmp/people && echo '{create_key(keys / 'carol_key')}' > keys/carol && "
                 "access import --passwd passwd --group group --keys keys --homes /remote=/net/home --apply")
    return login_with(cluster, keys / "carol_key", "-lcarol")


def record_mail(cluster: Any, as_carol: Login) -> int:
    """One mail waits. Returns the id of an array whose mail is not yet due: one element has failed, and the other is held."""
    submit = "cd /data/home/carol && sbatch --parsable -o /dev/null --mail-type=END"
    as_carol(f"{submit} --wait -J mailed -p ours --wrap true")
    array = int(as_carol(f"{submit} --hold -J tallied -a 0-1 --wrap 'exit $((3 - 3 * SLURM_ARRAY_TASK_ID))'"))
    say(cluster, f"scontrol release {array}_0")
    cluster.wait_until(lambda: job_named(cluster, "tallied")["failed"] == 1, "the first element fails")
    cluster.wait_until(lambda: json.loads(say(cluster, "access mail status --json"))["last_error"], "the relay is missed")
    assert len(json.loads(say(cluster, "access mail queue --json"))) == 1
    return array


def record_steps(cluster: Any) -> None:
    say(cluster, "sbatch --wait -J steps -N 3 -o /dev/null --wrap 'srun -J all true; srun -J last -N 1 -w node1000 true'")
    cluster.wait_until(lambda: "last|COMPLETED" in say(cluster, "sacct -nP --name steps -o JobName,State"), "both steps end")


def record_moving_task(cluster: Any, ledger: pathlib.Path) -> str:
    """Returns its first line. It waits in a checkpoint with node 1000 as its target, because no node keeps the label `far`.
    One end of the move is paused until the target has lost the label. That must not be the scheduler's node."""
    say(cluster, "mkdir /data/ledgers && seq 10000 12499 > /data/ledgers/input && job label 65 far=yes")
    cluster.copy_in(1, ledger, "/data/ledgers/ledger")
    say(cluster, "run --job --name moving --movable --require far /data/ledgers/ledger /data/ledgers/input /data/ledgers/moving")
    first_line = cluster.wait_until(lambda: "began" in (log := say(cluster, "job logs moving")) and log, "the task begins")
    say(cluster, "job label 65 far- && job label 1000 far=yes")
    paused = 3 if "(65." in say(cluster, "elect .shoal/jobs/scheduler") else 2
    cluster.pause(paused)
    cluster.type(1, "job move moving 1000\n")
    cluster.wait_until(lambda: VERSIONS["t/"] in stored_versions(cluster, "t/"), "the move is stored")
    say(cluster, "job label 1000 far-")
    cluster.resume(paused)
    cluster.wait_until(lambda: job_named(cluster, "moving")["state"] == "pending", "the task is saved")
    return str(first_line)


def fill_share(cluster: Any, as_carol: Login) -> None:
    """The admin's keys then shrink carol's share, so that she stays above it when the jobs' records go."""
    assert "share" in as_carol(HOARD)
    say(cluster, "for i in 1 2; do head -c 60000 /dev/zero | put ballast/$i - || exit; done")


def record_site(out: pathlib.Path, cpu: str, ledger: pathlib.Path) -> dict[str, Any]:
    from shoalcluster.client import Cluster

    keys = out / "site_keys"
    keys.mkdir()
    cluster = Cluster.up(folder=str(out / "site"), attached=True, accel="tcg", cpu=cpu, numbers=NUMBERS, disk_size=32 << 20)
    for machine in MACHINES:
        cluster.wait_shell(machine)
    cluster.wait_quorum(MACHINES)
    for number in NUMBERS[1:]:
        cluster.wait_until(lambda: cluster.exec(1, f"nodes promote {number}").status == 0, f"node {number} votes")
    cluster.wait_until(lambda: re.search(r"^voters +3, ", say(cluster, "raft"), re.M), "all nodes vote")
    say(cluster, FILES)
    await_stores(cluster, len(NUMBERS))
    as_carol = import_people(cluster, keys)
    add_key(cluster, keys / "dave_key", "dave --role account")
    for command in SETTINGS:
        say(cluster, command)
    record_steps(cluster)
    answers = {"numbers": NUMBERS, "array": record_mail(cluster, as_carol), "first_line": record_moving_task(cluster, ledger),
               "host_key": " ".join(say(cluster, "access host-key").split()[:2])}
    (out / "site.tar").write_bytes(output_of(cluster, "backup --all"))
    answers["backed_up"] = ask(cluster, BACKED_UP)
    fill_share(cluster, as_carol)
    output_of(cluster, "backup")  # node 1 now has a snapshot with the owners of the keys
    for prefix, version in VERSIONS.items():
        assert version in stored_versions(cluster, prefix), prefix
    await_stores(cluster, len(NUMBERS))
    answers["printed"] = ask(cluster, QUESTIONS)
    cut_power(cluster, MACHINES)
    return {"site": answers}
