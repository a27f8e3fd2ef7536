"""Jobs that exceed one record, by each way of submitting them."""
import pytest

from access_clients import Api
from clusters import booted
from job_cluster import Shell
from limits import HANG_S


@pytest.fixture(scope="module")
def sh():
    with booted("test_large", 1, mem=1024) as cluster:
        yield Shell(cluster)


def test_many_inputs(sh):
    sh("cd /tmp; for i in $(seq 100); do echo $i >sample$i; set -- \"$@\" --file sample$i; done; "
       "run --job --hold --name many \"$@\" 'for i in 1 50 100; do cat /tmp/sample$i; done; ls | wc -l'")
    sh("cd /tmp; echo new >sample50; job update many --file sample50 && rm sample* && job release many && job wait many")
    assert sh("job logs many").split() == ["1", "new", "100", "100"]


def test_a_long_command_reaches_the_task_and_a_longer_one_is_refused(sh):
    sh("run --job --wait --name long --env A=$(printf %05000d 1) sh -c 'echo $# ${#A}' $(seq 6000)")
    assert sh("job logs long").split() == ["5999", "5000"]
    assert sh.json("job show long")["command"].endswith(" 5999 6000")
    assert "the job's arguments take" in sh("run --job echo $(seq 9000)", status=2)


@pytest.mark.parametrize("change", ["--timeout 1s", "--deadline +3s"])
def test_a_running_task_gets_a_new_time_limit(sh, change):
    sh("run --job --name limited --min-timeout 1s sh -c 'sleep 9999' $(seq 1000)")
    sh.running("limited", 1)
    sh(f"job update limited {change} && ! job wait limited")


def test_sbatch_takes_10000_dependencies(sh):
    array = int(sh("cd /data; sbatch --parsable -H -a 1-10000 --wrap true"))
    last = int(sh(f"cd /data; sbatch --parsable -d 'afterany:{array}_[1-10000]' --wrap true"))
    assert sh(f"scontrol show job {last} | tr , '\\n' | grep -c afterany") == "10000\n"
    assert sh(f"squeue -h -j {last} -o %r") == "Dependency\n"
    sh(f"scancel {array}; job wait {last}")


def test_squeue_shows_many_settings_of_ranks(sh):
    array = int(sh("cd /data; sbatch --parsable -H -t 5 -a 0-3999 --wrap true"))
    for first in (0, 2000):
        sh(f"job update {array} --timeout 1m --rank $(seq {first} 8 {first + 1999} | "
           "awk '{ printf \"%s%d,%d\", s, $1, $1 + 3; s = \",\" }')")
    assert sh(f"squeue -h -o '%F %l' | grep '^{array} '; scancel {array}") == f"{array} 1:00\n{array} 5:00\n"


def test_the_api_takes_a_large_job(sh):
    hers, his = (Api(sh.cluster, 1, sh(f"access add-token {name} --role account").strip()) for name in ("alice", "bob"))
    array = hers("POST", "/v1/jobs", {"command": ["true"], "count": 30000, "hold": "yes"}, expect=201)["id"]
    job = {"command": ["true"], "after": [f"{array}:{rank}" for rank in range(10000)], "env": {"A": "x" * 5000}}
    hers("POST", "/v1/plan", job)
    path = f"/v1/jobs/{hers('POST', '/v1/jobs', job, expect=201)['id']}"
    assert hers("GET", path)["env"] == ["A=" + "x" * 5000]
    shown = his("GET", path)
    assert (shown["after"], shown["env"]) == (job["after"], [])
    assert "30000 dependencies" in str(hers("POST", "/v1/jobs", dict(job, after=job["after"] * 3), expect=400))
    Api(sh.cluster, 1, "invalid")("POST", "/v1/jobs", {"command": ["true"]}, expect=401)
    user = Api(sh.cluster, 1, sh("access add-token user").strip())
    user("GET", "/v1/keys/.shoal/jobs/i/000000000001", expect=403)


def test_a_backup_restores_a_large_job(sh, logs):
    sh("run --job --hold --name saved sh -c 'echo $#' $(seq 3000)")
    backup = sh.cluster.exec(1, "backup /tmp/b >/dev/null 2>&1 && cat /tmp/b", limit=HANG_S).output
    with booted(logs, 1) as cluster:
        assert Api(cluster).request("PUT", "/v1/files/data/b", backup)[0] < 300
        new = Shell(cluster)
        new("restore /data/b && job release saved && job wait saved")
        assert new("job logs saved") == "2999\n"


def test_a_job_file_brings_10000_inputs(sh):
    sh("mkdir /tmp/in; cd /tmp/in; for i in $(seq 10000); do echo $((i % 10)) >s$i; echo file = s$i; done >job; "
       "echo 'command = cat s* | sort | uniq -c' >>job; echo name = most >>job")
    assert sh("job submit /tmp/in/job").count("cannot keep their paths") == 1
    sh("job wait most")
    assert sh("job logs most").split() == [word for digit in "0123456789" for word in ("1000", digit)]
