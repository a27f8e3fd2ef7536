"""Resumed and conditional transfers of files, with curl and on several nodes. tests/host/access has each header."""
import concurrent.futures
import random
import subprocess

import pytest

from access_clients import HANG_S, Api, ok, run, shell
from clusters import booted

CONTENT = random.Random(1).randbytes(400_000)


@pytest.fixture(scope="module")
def cluster():
    with booted("test_transfers", 3, conf=[(3, "trusted_proxies = 10.0.0.9, 10.0.0.253")]) as started:
        shell(started, "mkdir -m 777 /data/shared /tmp/shared")
        yield started


@pytest.fixture(scope="module", params=["admin", "user"])
def token(request, cluster):
    return shell(cluster, f"access add-token {request.param}-token --role {request.param}").split()[-1]


@pytest.fixture
def curl(cluster, token, tmp_path):
    (tmp_path / "authority").write_text(shell(cluster, "access certificate"))

    def call(node, path, *words):
        return run("curl", "-sS", "--fail-with-body", "--noproxy", "*", "--cacert", tmp_path / "authority",
                   "--oauth2-bearer", token, *words, f"https://127.0.0.1:{cluster.forward(node, 443)}/v1/files{path}")
    return call


def test_an_unfinished_upload_has_no_name(cluster, token):
    """So the loss of its node leaves nothing."""
    folder = shell(cluster, "mktemp -d /data/shared/XXXXXX").strip()
    shell(cluster, f"chmod 777 {folder}")
    url = f"https://127.0.0.1:{cluster.forward(1, 443)}/v1/files{folder}/file"
    with subprocess.Popen(["curl", "-ksSfv", "--noproxy", "*", "--oauth2-bearer", token, "--expect100-timeout", str(HANG_S),
                           "-T", "-", "-o", "/dev/null", url], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as upload:
        assert any(b"100 Continue" in line for line in upload.stderr)
        assert shell(cluster, f"ls -A {folder}") == ""
        upload.communicate(b"whole\n", HANG_S)
    assert shell(cluster, f"ls -A {folder}; cat {folder}/file") == "file\nwhole\n"


def test_curl_resumes_a_download_and_no_upload(curl, tmp_path):
    whole, part, path = tmp_path / "whole", tmp_path / "part", f"/data/shared/{tmp_path.name}"
    whole.write_bytes(CONTENT)
    ok(curl(1, path, "-C", "-", "-T", whole))
    assert b"cannot be partial" in curl(1, path, "-C", "390000", "-T", whole).stdout
    part.write_bytes(CONTENT[:40_000])
    ok(curl(2, path, "-C", "-", "-o", part))
    assert part.read_bytes() == CONTENT


@pytest.mark.parametrize("folder", ["/data/shared", "/tmp/shared"])
def test_a_tag_lasts_until_the_file_changes(cluster, token, folder, tmp_path):
    path, other = f"{folder}/{tmp_path.name}", 1 if folder == "/tmp/shared" else 2
    writer, reader = Api(cluster, 1, token), Api(cluster, other, token)
    writer("PUT", f"/v1/files{path}", b"first", expect=201, **{"If-None-Match": "*"})
    tag = writer.headers["ETag"]
    reader("GET", f"/v1/files{path}", expect=304, **{"If-None-Match": tag})
    shell(cluster, f"cp -p {path} {path}.old && printf FIRST | dd of={path} conv=notrunc && touch -r {path}.old {path}")
    assert reader("GET", f"/v1/files{path}", Range="bytes=2-", **{"If-Range": tag}) == b"FIRST"
    reader("DELETE", f"/v1/files{path}", expect=412, **{"If-Match": tag})
    reader("GET", f"/v1/files{path}")
    reader("DELETE", f"/v1/files{path}", **{"If-Match": reader.headers["ETag"]})


def test_one_of_several_conditional_uploads_succeeds(cluster, token, tmp_path):
    clients, url = [Api(cluster, node, token) for node in (1, 2, 3, 1)], f"/v1/files/data/shared/{tmp_path.name}"
    condition = {"If-None-Match": "*"}
    for turn in range(6):
        bodies = [f"turn {turn} of client {index}".encode() for index in range(len(clients))]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            uploads = [pool.submit(client.request, "PUT", url, body, **condition)
                       for client, body in zip(clients, bodies, strict=True)]
        statuses = [upload.result()[0] for upload in uploads]
        assert sorted(statuses) == [200 if turn else 201, 412, 412, 412]
        assert clients[0]("GET", url) == bodies[statuses.index(min(statuses))]
        condition = {"If-Match": clients[0].headers["ETag"]}


def test_only_a_trusted_proxy_names_the_client(cluster):
    headers = {"X-Forwarded-For": "192.0.2.9, 2001:db8::7", "Cookie": "session=" + "x" * 20_000}
    for node, client in [(3, "2001:db8::7"), (2, "10.0.0.253")]:
        Api(cluster, node, "wrong")("GET", "/v1/status", expect=401, **headers)
        assert f"refused a token from {client}" in shell(cluster, "log https", node)
