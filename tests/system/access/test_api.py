"""The HTTPS API and the metrics."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import random
import re
import socket
import ssl
from urllib.parse import quote

import pytest
from prometheus_client.parser import text_string_to_metric_families

from access_clients import HANG_S, OPENAPI, TOP, Api, Visitor, check_against_openapi, ok, promtool, run, runner, shell
from clusters import booted

AWKWARD = "<b>\"é\\ $(x) ?&#%\n"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_api", 3) as started:
        yield started


@pytest.fixture
def api(cluster):
    return Api(cluster)


@pytest.fixture
def user(cluster):
    return Api(cluster, 2, shell(cluster, "access add-token user").strip())


def samples(api):
    return {(sample.name, *sample.labels.values()): sample.value
            for family in text_string_to_metric_families(api("GET", "/metrics")) for sample in family.samples}


@pytest.mark.gate
def test_openapi_has_every_route_and_parameter():
    source = (TOP / "user/servers/access/http/routes.c").read_text()
    documented = {(method.upper(), re.sub(r"{\w+}", "*", path),
                   " ".join(each["name"] for each in operation.get("parameters", []) if each["in"] == "query"))
                  for path, item in OPENAPI["paths"].items() for method, operation in item.items() if method != "parameters"}
    assert set(re.findall(r'{"([A-Z]+)", "(\S+)", "(.*?)"', source)) == documented


@pytest.mark.gate
def test_curl_trusts_the_cluster_authority(cluster, tmp_path):
    (tmp_path / "ca.pem").write_text(shell(cluster, "access certificate"))
    url = ok(runner(cluster, "url", 3)).strip()
    assert ok(run("curl", "-sS", "--noproxy", "*", "--cacert", tmp_path / "ca.pem", f"{url}/healthz")) == "ok\n"


@pytest.mark.gate
def test_nodes_and_metrics(api):
    assert {node["name"]: node["address"] for node in api("GET", "/v1/nodes")} == {f"node{n}": f"10.0.0.{n}" for n in (1, 2, 3)}
    revision = api("PUT", "/v1/keys/counted", "")["revision"]
    assert samples(api)["shoal_raft_commit_index",] >= revision


def test_a_write_to_another_nodes_file_counts_as_a_request_for_a_permit(cluster, api):
    ok(cluster.ssh(2, "until echo one >/data/counted; do sleep 1; done"))
    before = samples(api)["shoal_fs_permit_requests_total",]
    shell(cluster, "echo two >>/data/counted")
    assert samples(api)["shoal_fs_permit_requests_total",] > before


@pytest.mark.gate
def test_keys_keep_any_name_and_value(api, user):
    path, value = "/v1/keys/k/" + quote(AWKWARD), bytes(range(256)) * 256
    revision = api("PUT", path + "?if_revision=0", value)["revision"]
    found = user("GET", path)
    assert (found["key"], found["revision"], base64.b64decode(found["value_base64"])) == ("k/" + AWKWARD, revision, value)
    api("PUT", path + "?if_revision=0", "other", expect=412)
    api("PUT", "/v1/keys/k/z", iter([b"chun", b"ked"]))
    assert api("GET", "/v1/keys?prefix=k/&limit=1")["more"]
    assert [key["bytes"] for key in api("GET", "/v1/keys?prefix=k/&after=k/" + quote(AWKWARD))["keys"]] == [7]
    user("DELETE", f"{path}?if_revision={revision}")
    api("GET", path, expect=404)


def test_watch_resumes_on_another_node(api, user):
    position = api("GET", "/v1/watch?prefix=w/&wait_ms=100")
    api("PUT", "/v1/keys/w/a", "1")
    api("PUT", "/v1/keys/elsewhere", "2")
    api("DELETE", "/v1/keys/w/a")
    seen = position["changes"]
    while len(seen) < 2:
        position = user("GET", "/v1/watch?prefix=w/&revision={revision}&part={part}".format(**position))
        assert position["changes"]
        seen += position["changes"]
    assert [(change["type"], change.get("value")) for change in seen] == [("put", "1"), ("delete", None)]


@pytest.mark.gate
def test_lock_queues_and_fences(cluster, api, user):
    first = api("POST", "/v1/locks/db?ttl_ms=60000")
    user("POST", "/v1/locks/db", expect=409)
    assert user("PUT", f"/v1/leases/{first['lease']}") == first
    fenced_write = f"/v1/keys/row?lock=db&fence={first['fence']}"
    api("PUT", fenced_write, "in time")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        second = pool.submit(user, "POST", "/v1/locks/db?wait_ms=60000")
        cluster.wait_until(lambda: api("GET", "/v1/locks")[0]["waiters"], "the second client queues", HANG_S)
        api("DELETE", f"/v1/leases/{first['lease']}")
    assert int(second.result()["fence"]) > int(first["fence"])
    api("PUT", fenced_write, "too late", expect=412)
    assert api("GET", "/v1/keys/row")["value"] == "in time"


def test_lease_expires(cluster, api):
    lease = api("POST", "/v1/locks/brief?ttl_ms=1000")["lease"]
    shell(cluster, "lock brief -- true")
    api("PUT", f"/v1/leases/{lease}", expect=404)


@pytest.mark.gate
def test_job_life_cycle(cluster, api, user):
    command = ["sh", "-c", 'printf %s "$0"; get .shoal/access/tls-key || echo refused; sleep 999', AWKWARD]
    job = user("POST", "/v1/jobs", {"name": "talk", "command": command, "restart": "always", "cpu": 0.25}, expect=201)
    cluster.wait_until(lambda: "refused" in api("GET", "/v1/jobs/talk/logs?rank=0"), "the task has run", HANG_S)
    assert AWKWARD in api("GET", f"/v1/jobs/{job['id']}/logs")
    api("POST", "/v1/jobs/talk/scale?count=2")
    cluster.wait_until(lambda: api("GET", "/v1/jobs/talk")["running"] == 2, "two tasks run", HANG_S)
    assert [node["name"] for node in api("GET", "/v1/jobs/talk/why")["nodes"]] == ["node1", "node2", "node3"]
    assert samples(api)["shoal_job_tasks", str(job["id"]), "talk", "running"] == 2
    user("POST", "/v1/jobs/talk/stop")
    cluster.wait_until(lambda: api("GET", "/v1/jobs")[0]["state"] == "stopped", "the job stops", HANG_S)
    api("GET", "/v1/jobs/unknown", expect=404)
    assert "count" in api("POST", "/v1/jobs", "command = true\r\ncount = many\r\n", expect=400)["error"]


@pytest.mark.gate
def test_commands_print_the_json_of_the_api(cluster, api):
    api("POST", "/v1/jobs", {"name": "same", "command": ["exit 3"], "count": 2}, expect=201)
    assert api("GET", "/v1/jobs/same/wait")["state"] == "failed"
    for command, path in [("job list", "jobs"), ("job show same", "jobs/same"), ("job why same", "jobs/same/why")]:
        assert json.loads(shell(cluster, f"{command} --json")) == api("GET", f"/v1/{path}")
    for command, path in [("job nodes", "capacity"), ("nodes", "nodes"), ("fs status", "fs")]:
        check_against_openapi("GET", f"/v1/{path}", 200, json.loads(shell(cluster, f"{command} --json")))


def test_failed_ranks_are_retried_and_jobs_removed(cluster, api, user):
    user("POST", "/v1/jobs", {"name": "flaky", "count": 3, "command": ["[ $SHOAL_RANK.$SHOAL_ATTEMPT != 1.1 ]"]}, expect=201)
    user("GET", "/v1/jobs/flaky/wait")
    assert user("GET", "/v1/jobs/flaky")["failed_ranks"] == [[1, 1]]
    assert [job["name"] for job in user("GET", "/v1/jobs?state=failed&owner=user&name=fl*&text=RANK&since=1&last=5")] == ["flaky"]
    user("POST", "/v1/jobs/flaky/retry")
    assert user("GET", "/v1/jobs/flaky/wait")["succeeded"] == 3
    attempts = user("GET", "/v1/jobs/flaky/attempts?rank=1")
    assert [attempt["outcome"] for attempt in attempts] == ["failed", "succeeded"]
    assert attempts == json.loads(shell(cluster, "job attempts --json --rank 1 flaky"))
    assert "no rank has failed" in user("POST", "/v1/jobs/flaky/retry", expect=409)["error"]
    user("DELETE", "/v1/jobs/flaky")
    api("GET", "/v1/jobs/flaky", expect=404)


def test_a_service_is_updated_and_one_rank_stopped(cluster, api, user):
    def settled(field):
        cluster.wait_until(lambda: user("GET", "/v1/jobs/svc")["update"] == "done", "the update is done", HANG_S)
        return user("GET", "/v1/jobs/svc")[field]

    user("POST", "/v1/jobs", {"name": "svc", "restart": "always", "env": {"A": "1"}, "command": ["sleep", "999"]}, expect=201)
    assert user("POST", "/v1/jobs/svc/update", {"env": {"B": "2"}})["update"] == "rolling"
    assert sorted(settled("env")) == ["A=1", "B=2"]
    user("PUT", "/v1/jobs/svc", {"command": ["sleep", "998"]})
    assert settled("env") == []
    assert user("POST", "/v1/jobs/svc/restart")["version"] == 3
    assert [task["version"] for task in settled("tasks")] == [3]
    user("DELETE", "/v1/jobs/svc", expect=409)
    user("POST", "/v1/jobs/svc/stop?rank=0")
    assert user("GET", "/v1/jobs/svc/wait")["failed"] == 1


def command(client, *words, path="/v1/commands"):
    *output, end = map(json.loads, client("POST", path, {"command": words}).splitlines())
    return end["status"], *("".join(part["text"] for part in output if part["stream"] == name) for name in ("stdout", "stderr"))


@pytest.mark.gate
def test_commands_run_with_the_tokens_role(cluster, api, user):
    assert command(user, "printf", "%s", AWKWARD) == (0, AWKWARD, "")
    assert command(api, "id -u; pwd >&2; yes é | head -n 9000; exit 3") == (3, "0\n" + "é\n" * 9000, "/data/home/root\n")
    assert "admin role" in command(user, "access", "list")[2]
    assert command(user, "nothing", "x")[0] == 127
    user.connection.request("POST", "/v1/commands", '{"command": ["echo started; sleep 4321; true"]}',
                            {"Authorization": f"Bearer {user.token}"})
    with user.connection.getresponse() as response:
        assert b"started" in response.readline()
    user.connection.close()
    cluster.wait_until(lambda: not re.search(" (sleep|env) ", shell(cluster, "ps")), "the command has ended", HANG_S)


def test_a_job_may_be_written_with_printf(user):
    body = b'\xef\xbb\xbf{"name": "typed", "count": 02, "env": "A=1", "env": {"B": "2"}, "command": ["echo $A\necho $B"]}'
    user("POST", "/v1/jobs", body, expect=201)
    assert user("GET", "/v1/jobs/typed/wait")["succeeded"] == 2
    assert user("GET", "/v1/jobs/typed/logs?rank=1") == "1\n2\n"


def test_processes_are_listed_and_signalled(cluster, api, user):
    api("POST", "/v1/jobs", {"name": "victim", "node": 3, "command": ["sleep", "999"]}, expect=201)
    process = cluster.wait_until(lambda: [task["process"] for task in api("GET", "/v1/jobs/victim")["tasks"] if task["process"]],
                                 "the task runs", HANG_S)[0]
    assert next(row for row in user("GET", "/v1/processes") if row["id"] == process)["state"] == "running"
    assert {row["node"] for row in api("GET", "/v1/processes?all=1") if row["server"]} == {1, 2, 3}
    user("POST", f"/v1/processes/{process}/kill", expect=403)
    api("POST", f"/v1/processes/{process}/kill?signal=NOPE", expect=400)
    api("POST", "/v1/processes/3.999999/kill", expect=404)
    api("POST", f"/v1/processes/{process}/kill?signal=KILL")
    api("GET", "/v1/jobs/victim/wait")
    assert api("GET", "/v1/jobs/victim")["tasks"][0]["status"] == 137
    assert user("GET", "/v1/nodes/node3/log?process=cluster") == shell(cluster, "log cluster", 3) != ""
    api("GET", "/v1/nodes/none/log", expect=404)


def test_backup_and_versions(cluster, api, user):
    api("PUT", "/v1/files/tmp/tables.bak", api("GET", "/v1/backup"), expect=201)
    assert "intact" in shell(cluster, "restore --check /tmp/tables.bak")
    printed = json.loads(shell(cluster, "upgrade status --json"))
    assert user("GET", "/v1/upgrade") == api("POST", "/v1/upgrade/finalize") == printed
    for method, path in [("GET", "backup"), ("POST", "upgrade"), ("POST", "upgrade/finalize")]:
        user(method, f"/v1/{path}", expect=403)
    api("POST", "/v1/upgrade?node=none", expect=404)


def test_a_node_is_upgraded(api):
    status, output, _ = command(api, path="/v1/upgrade?node=node3")
    assert status == 0 and "node 3: runs" in output


def test_credentials_are_added_and_revoked(cluster, api, user, tmp_path):
    visitor = Visitor(cluster, tmp_path)
    added = api("POST", "/v1/credentials", {"name": "carol", "role": "account", "key": visitor.public.decode()}, expect=201)
    carol = Api(cluster, 3, api("POST", "/v1/credentials", {"name": "carol", "role": "account"}, expect=201)["token"])
    assert ok(visitor("whoami")) == "carol\n" and command(carol, "pwd") == (0, "/data/home/carol\n", "")
    assert added in api("GET", "/v1/credentials") == json.loads(shell(cluster, "access list --json"))
    for body in ({}, {"name": "a b"}, {"name": "x", "role": "boss"}, {"name": "x", "key": "text"}, {"name": "x", "rol": "admin"}):
        api("POST", "/v1/credentials", body, expect=400)
    for method, path in [("GET", ""), ("POST", ""), ("DELETE", "/carol")]:
        user(method, f"/v1/credentials{path}", {"name": "mine", "role": "admin"}, expect=403)
    api("DELETE", "/v1/credentials/carol")
    api("DELETE", "/v1/credentials/carol", expect=404)
    carol("GET", "/v1/status", expect=401)


def test_uploaded_program_runs_with_every_kind_of_option(api, user):
    user("POST", "/v1/files/data/work/bin")
    user("PUT", "/v1/files/data/work/bin/greet?mode=755", b'#!/bin/sh\necho "$GREETING" $SHOAL_NODE; seq $1\n', expect=201)
    user("POST", "/v1/nodes/3/labels", {"disk": "fast"}, expect=403)
    assert api("POST", "/v1/nodes/3/labels", {"disk": "fast", "old": None})[2]["labels"] == {"disk": "fast"}
    job = {"name": "greet", "command": ["bin/greet", 60000], "env": {"GREETING": AWKWARD}, "require": ["disk=fast"],
           "per_node": 1}
    assert [node["tasks"] for node in user("POST", "/v1/plan?directory=/data/work", job)["nodes"]] == [0, 0, 1]
    assert user("POST", "/v1/jobs?directory=/data/work", job, expect=201)["warnings"] == []
    expected = f"{AWKWARD} 3\n" + "".join(f"{n}\n" for n in range(1, 60001))
    assert user("GET", "/v1/jobs/greet/logs?follow=1") == expected
    assert user("GET", "/v1/jobs/greet/wait")["state"] == "succeeded"
    assert "".join(json.loads(line)["text"] for line in api("GET", "/v1/jobs/greet/logs?json=1").splitlines()) == expected
    assert "result" in user("POST", "/v1/jobs", "command = echo >result", expect=201)["warnings"][0]


@pytest.mark.gate
@pytest.mark.parametrize("role", ["api", "user"])
def test_files_go_up_and_down(role, request):
    client, content = request.getfixturevalue(role), random.Random(1).randbytes(400_000)
    folder = f"/v1/files/data/{role}-files"
    path = f"{folder}/{quote(AWKWARD)}"
    client("PUT", path, b"x", expect=404)
    client("POST", folder)
    assert client("PUT", path, content, expect=201)["bytes"] == len(content)
    assert client("GET", path) == content
    assert client("GET", f"{path}?offset=399990") == content[-10:]
    client("PUT", path, iter([b"chun", b"ked"]))
    client("PUT", f"{folder}/empty", b"", expect=201)
    assert client("GET", f"{folder}/empty") == b""

    client.connection.request("PUT", path, content[:100_000],
                              {"Authorization": f"Bearer {client.token}", "Content-Length": 200_000})
    client.connection.close()
    client.cluster.wait_until(lambda: len(client("GET", folder)) == 2, "the broken upload is removed", HANG_S)
    assert client("GET", path) == b"chunked"
    client("DELETE", folder, expect=409)
    client("DELETE", path)
    client("GET", path, expect=404)
    client("GET", "/v1/files/dev/zero", expect=409)


@pytest.mark.gate
def test_files_have_the_tokens_role(api, user):
    api("PUT", "/v1/files/data/private?mode=600", b"secret", expect=201)
    for method in ("GET", "PUT", "DELETE"):
        user(method, "/v1/files/data/private", b"", expect=403)
    assert "denied" in user("POST", "/v1/jobs", {"command": ["sh", "/data/private"]}, expect=400)["error"]
    assert api("GET", "/v1/files/data/private") == b"secret"


@pytest.mark.parametrize("path, first_answer",
                         [("/v1/files/tmp/awaited", 100), ("/v1/keys/awaited", 100), ("/v1/files/no/such", 404)])
def test_body_is_asked_for_unless_it_is_refused(api, path, first_answer):
    api.connection.connect()
    link = api.connection.sock
    link.sendall(f"PUT {path} HTTP/1.1\r\nAuthorization: Bearer {api.token}\r\n"
                 "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n".encode())
    assert link.recv(1000).startswith(b"HTTP/1.1 %d" % first_answer)
    if first_answer == http.client.CONTINUE:
        link.sendall(b"ok")
        assert link.recv(1000).startswith(b"HTTP/1.1 20")


def test_file_system_state(cluster, user):
    shell(cluster, "echo text >/data/file")
    assert len(user("GET", "/v1/fs")["stores"]) == 3
    assert samples(user)["shoal_fs_free_bytes",] > 0


@pytest.mark.gate
def test_user_role_reaches_no_secret(cluster, api, user):
    since = api("PUT", "/v1/keys/.shoal/access/probe", "secret")["revision"]
    user("POST", "/v1/nodes/3/drain", expect=403)
    api("POST", "/v1/jobs", {"name": "kept", "command": ["echo $$ >/data/pid; exec sleep 999"]}, expect=201)
    user("POST", "/v1/jobs/kept/stop", expect=403)
    attempt = "until read pid </data/pid; do sleep 1; done; ! kill $pid && ! on all sh -c 'echo >/data/pid' && echo safe"
    user("POST", "/v1/jobs", {"name": "other", "command": [attempt], "count": 3}, expect=201)
    shell(cluster, "job wait other")
    assert user("GET", "/v1/jobs/other/logs").count("safe") == 3
    assert len(next(job for job in api("GET", "/v1/jobs") if job["name"] == "kept")["nodes"]) == 1
    api("POST", "/v1/jobs/kept/stop")
    for method in ("GET", "PUT", "DELETE"):
        user(method, "/v1/keys/.shoal/access/probe", expect=403)
    api("PUT", "/v1/keys/.shoal/after", "public")
    assert [change["value"] for change in user("GET", f"/v1/watch?prefix=.shoal/a&revision={since}")["changes"]] == ["public"]


def test_revoked_token_is_refused_and_logged(cluster, user):
    assert user("GET", "/v1/status")["token_role"] == "user"
    shell(cluster, "access remove user")
    user("GET", "/v1/status", expect=401)
    user("GET", "/metrics", expect=401, Authorization="")
    assert "refused a token from 10.0.0.253" in shell(cluster, "log https", 2)
    cluster.wait_until(lambda: user.request("GET", "/v1/status")[0] == 429, "the rate limit applies", HANG_S, 0)


@pytest.mark.gate
def test_bad_requests_name_the_cause(api):
    for method, path, body, status, cause in [
            ("PUT", "/v1/keys/a", "x" * 65537, 413, "65536"),
            ("PUT", "/v1/keys/a?if_revison=1", "", 400, "if_revison"), ("PUT", "/v1/keys/a?fence=1", "", 400, "together"),
            ("GET", "/v1/keys/a%00", None, 400, "zero"), ("GET", "/v1/keys/%z", None, 400, "percent"),
            ("GET", "/" + "x" * 3000, None, 414, "2048"), ("POST", "/v1/locks/a?ttl_ms=-1", "", 400, "ttl_ms"),
            ("POST", "/v1/jobs", "{]", 400, "JSON"), ("POST", "/v1/jobs", {"comand": ["true"]}, 400, "comand"),
            ("POST", "/v1/jobs", {"command": ["rm", "a\0b"]}, 400, "u0000"),
            ("POST", "/v1/jobs", {"command": ["nothing", "x"]}, 400, "nothing"),
            ("POST", "/v1/status", "", 405, "method"), ("GET", "/missing", None, 404, "path")]:
        assert cause in api(method, path, body, expect=status)["error"]
    api("GET", "/v1/status", expect=431, Padding="x" * 9000)
    api("GET", "/v1/keys/a", expect=404)


def test_limits_refuse_and_leave_raft_alone(cluster, api):
    before = api("GET", "/v1/status")["raft"]
    leader, context = before["leader"], ssl.create_default_context(cadata=shell(cluster, "access certificate"))
    ssh, https = (("127.0.0.1", cluster.forward(leader, port)) for port in (22, 443))
    with contextlib.ExitStack() as held:
        def connect(address):
            return held.enter_context(socket.create_connection(address, HANG_S))

        slow = held.enter_context(context.wrap_socket(connect(https), server_hostname="localhost"))
        slow.sendall(b"GET /healthz HTTP/1.1\r\nHost:")
        assert any(connect(ssh).recv(100).startswith(b"Too many SSH connections") for _ in range(100))
        with pytest.raises((ssl.SSLError, ConnectionError)):
            for _ in range(300):
                held.enter_context(context.wrap_socket(connect(https), server_hostname="localhost"))
        assert slow.recv(100).startswith(b"HTTP/1.1 408")
    assert "too many connections" in shell(cluster, "log https", leader)
    assert Api(cluster, leader % 3 + 1)("GET", "/v1/status")["raft"]["term"] == before["term"]
    cluster.wait_until(lambda: cluster.ssh(leader, "true").returncode == 0, "a login succeeds again", HANG_S)


def test_promtool_accepts_the_metrics(api):
    ok(run(promtool(), "check", "metrics", stdin=api("GET", "/metrics").encode()))


def test_operators_certificate(tmp_path, logs):
    pem = ok(run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "-", "-subj", "/CN=own",
                 "-addext", "subjectAltName=IP:127.0.0.1", "-days", "10"))
    (tmp_path / "own.pem").write_text(pem)
    with booted(logs, 1) as single:
        assert single.ssh(1, "access set-certificate", b"text").returncode == 2
        expired = ok(run("openssl", "x509", "-key", tmp_path / "own.pem", "-days", "-1", stdin=pem.encode()))
        refusal = single.ssh(1, "access set-certificate", (pem[:pem.index("-----BEGIN CERT")] + expired).encode())
        assert refusal.returncode == 2 and b"the certificate expired on" in refusal.stderr
        stored = single.ssh(1, "access set-certificate", pem.encode())
        assert stored.returncode == 0 and b"the certificate expires on" in stored.stderr
        end = ok(run("openssl", "x509", "-noout", "-enddate", stdin=pem.encode())).strip().split("=")[1]
        assert samples(Api(single, authority=pem[pem.index("-----BEGIN CERT"):]))["shoal_certificate_expiry_seconds",] == \
            ssl.cert_time_to_seconds(end)
        assert ok(run("curl", "-sS", "--noproxy", "*", "--cacert", tmp_path / "own.pem", f"{single.url()}/healthz")) == "ok\n"


def test_a_job_is_moved_suspended_and_resumed(cluster, api, user):
    def show():
        return api("GET", "/v1/jobs/rover")

    def await_moves(count):
        cluster.wait_until(lambda: (job := show())["nodes"] and job["moves"][0]["moves"] == count, "it runs", HANG_S)

    user("POST", "/v1/jobs", {"name": "rover", "command": ["sleep", "999"], "checkpoint": "1h"}, expect=201)
    await_moves(0)
    target = show()["nodes"][0] % 3 + 1
    user("POST", "/v1/jobs/rover/move", expect=400)
    user("POST", f"/v1/jobs/rover/move?node={target}")
    await_moves(1)
    cluster.wait_until(lambda: show()["nodes"] == [target], "it runs on the other node", HANG_S)
    user("POST", "/v1/jobs/rover/suspend")
    cluster.wait_until(lambda: show()["suspended"] and not show()["running"], "it is suspended", HANG_S)
    user("POST", "/v1/jobs/rover/resume")
    await_moves(2)
    user("POST", "/v1/jobs/rover/stop")
    cluster.wait_until(lambda: show()["state"] == "stopped", "the job stops", HANG_S)


def test_isolated_node_answers_and_its_lease_ends(cluster, api):
    """Comes last, because node 3 takes no tasks for a while afterwards."""
    isolated = Api(cluster, 3, shell(cluster, "access add-token monitor").strip())
    lost = isolated("POST", "/v1/locks/isolated?ttl_ms=2000")
    cluster.cut(3)
    cluster.wait_until(lambda: isolated.request("GET", "/healthz")[0] == 503, "node 3 reports no quorum", HANG_S)
    assert samples(isolated)["shoal_raft_quorum",] == 0
    isolated("PUT", "/v1/keys/a", "", expect=503)
    assert ok(cluster.ssh(3, "echo here")) == "here\n"
    cluster.wait_until(lambda: api.request("POST", "/v1/locks/isolated?wait_ms=30000")[0] == 200, "the lock is free", HANG_S)
    api("PUT", f"/v1/keys/a?lock=isolated&fence={lost['fence']}", "", expect=412)
    cluster.heal()
