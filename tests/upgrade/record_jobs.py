"""Records licenses, maintenance windows, large jobs, ranges, a job history and usage samples."""
import http.client
import json
import ssl
from typing import Any

from recording import ask, say

# The job `service` holds two of the licenses, so `licensed` waits. The window is on the only node that a restore has.
PLANS = ["job license solver count=3", "job window firmware nodes=1 start=+30d duration=4h lead=20m",
         "job partition closed nodes=1 state=drain"]
PLAN_QUESTIONS = ["job licenses --json", "job windows --json"]
JOB_QUESTIONS = ["job show large --json", "job show ranged --json"]
FAILURES = ["! run --job --name hungry --wait --mem 16M "
            "'dd if=/dev/zero bs=10M count=1 | { head -c1; dd if=/dev/zero bs=10M count=1; } >/dev/null'",
            "! run --job --name slow --wait --timeout 1s sleep 999",
            "! run --job --name array --wait -n 3 'echo rank $SHOAL_RANK; [ $SHOAL_RANK != 1 ]'"]
HISTORY_QUESTIONS = ["job list --json", *(f"job {verb} {name} {option}" for name in ("large", "hungry", "slow", "array")
                                          for verb, option in (("show", "--json"), ("attempts", "--json"), ("logs", "")))]
FINISHED_IN_TABLES = 1000  # SCHED_HISTORY_MAX
SPECIFICATIONS = ".shoal/jobs/j/"
STORED_SAMPLES = 10  # a series of fewer seconds is not stored


def submit_large_job(cluster: Any, option: str) -> None:
    say(cluster, 'cd /tmp; set --; for i in $(seq 100); do echo $i > part$i; set -- "$@" --file part$i; done; '
                 f'run --job --name large {option} --env LONG=$(printf %05000d 1) "$@" '
                 "sh -c 'echo $# ${#LONG}; cat /tmp/part1 /tmp/part100' $(seq 3000) && rm part*")


def record_waiting_jobs(cluster: Any) -> None:
    say(cluster, "run --job --name licensed --licenses solver:2 echo licensed")
    say(cluster, "run --job --name ranged --hold --nodes 1-2 --timeout 2h --min-timeout 1h echo ranged")
    submit_large_job(cluster, "--hold")


def count_jobs_in_tables(cluster: Any) -> int:
    return say(cluster, f"keys {SPECIFICATIONS}").count(SPECIFICATIONS)


def record_history(cluster: Any) -> dict[str, str]:
    """Later jobs displace these from the tables and are then removed, so that only the history's files have the answers."""
    submit_large_job(cluster, "--wait")
    for command in FAILURES:
        say(cluster, command)
    last = json.loads(say(cluster, "job show array --json"))["id"]
    later = f"$(seq {last + 1} {last + FINISHED_IN_TABLES})"
    say(cluster, f"for id in {later}; do run --job --hold true > /dev/null && job stop $id > /dev/null || exit; done")
    cluster.wait_until(lambda: count_jobs_in_tables(cluster) == FINISHED_IN_TABLES, "the first jobs leave the tables")
    say(cluster, f"job remove {later}")
    assert count_jobs_in_tables(cluster) == 0
    return ask(cluster, HISTORY_QUESTIONS)


def record_samples(cluster: Any, token: str) -> dict[str, Any]:
    """Returns the API's path for the samples of a finished job, with its answer."""
    def samples() -> Any:
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=context)
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
        answer = json.load(connection.getresponse())
        connection.close()
        return len(answer["samples"]) > STORED_SAMPLES and answer

    say(cluster, "run --job --name sampled --mem 16M barrier sampled 2")
    path = f"/v1/jobs/{json.loads(say(cluster, 'job show sampled --json'))['id']}/samples"
    port, context = cluster.forward(1, 443), ssl.create_default_context(cadata=say(cluster, "access certificate"))
    cluster.wait_until(samples, "the samples are worth storing")
    say(cluster, "barrier sampled 2 && job wait sampled")
    return {path: cluster.wait_until(samples, "the samples are stored")}
