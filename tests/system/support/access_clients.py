"""A shared cluster and clients for the tests of remote access."""
import http.client
import json
import pathlib
import re
import shutil
import ssl
import subprocess

import jsonschema
import yaml

from shoalcluster import paths
from downloads import debian_program
from limits import HANG_S
from ssh_options import QUICK_EXCHANGE

TOP = pathlib.Path(paths.TOP)
OPENAPI = yaml.safe_load((TOP / "user/servers/access/web/openapi.yaml").read_text())


def run(*command, stdin=b"", timeout=HANG_S, **options):
    return subprocess.run(list(map(str, command)), input=stdin, capture_output=True, timeout=timeout, check=False, **options)


def ok(done):
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def prometheus_program(name):
    return shutil.which(name) or debian_program(name, name, "prometheus")


def promtool():
    return prometheus_program("promtool")


def runner(cluster, *arguments, **options):
    return run(TOP / "tools/cluster", "--dir", cluster.folder, *arguments, **options)


def shell(cluster, command, node=1):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, result
    return result.text


def closed(schema):
    """The schema in JSON Schema's terms, and with no place for a field that it does not describe."""
    if not isinstance(schema, dict):
        return schema
    result = {key: closed(value) for key, value in schema.items()}
    if schema.get("type") == "object" and "properties" in schema:
        result.setdefault("additionalProperties", False)
    if schema.get("nullable"):
        result["type"] = [schema["type"], "null"]
    return result


SCHEMAS = {"schemas": closed(OPENAPI["components"]["schemas"])}


def check_against_openapi(method, path, status, body):
    """The most specific documented path must describe the response."""
    found = [name for name in OPENAPI["paths"] if re.fullmatch(re.sub(r"{\w+}", ".+", name), path.partition("?")[0])]
    operation = OPENAPI["paths"][max(found, key=len)].get(method.lower()) if found else None
    described = operation["responses"][str(status)] if status < 400 else OPENAPI["components"]["responses"]["Error"]
    jsonschema.validate(body, dict(closed(described["content"]["application/json"]["schema"]), components=SCHEMAS))


class Api:
    """One HTTPS connection that verifies the node's certificate, and every JSON response against the OpenAPI file."""

    def __init__(self, cluster, node=1, token=None, authority=None):
        context = ssl.create_default_context(cadata=authority or shell(cluster, "access certificate", node))
        self.connection = http.client.HTTPSConnection("127.0.0.1", cluster.forward(node, 443), context=context, timeout=HANG_S)
        self.cluster = cluster
        self.token = token or cluster.token()

    def request(self, method, path, body=None, **headers):
        data = json.dumps(body) if isinstance(body, dict) else body
        self.connection.request(method, path, data, {"Authorization": f"Bearer {self.token}", **headers})
        response = self.connection.getresponse()
        content = response.read()
        self.headers = response.headers
        if response.headers["Content-Type"] != "application/octet-stream":
            content = content.decode()
        if response.headers["Content-Type"] == "application/json":
            content = json.loads(content)
            check_against_openapi(method, path, response.status, content)
        return response.status, content

    def __call__(self, method, path, body=None, expect=200, **headers):
        status, content = self.request(method, path, body, **headers)
        assert status == expect, content
        return content


class Visitor:
    """Someone with a key of their own, who checks the host key."""

    def __init__(self, cluster, folder, kind="ed25519"):
        key, known = folder / "key", folder / "known_hosts"
        ok(run("ssh-keygen", "-t", kind, "-N", "", "-f", key))
        known.write_text("shoal " + shell(cluster, "access host-key"))
        self.public = key.with_suffix(".pub").read_bytes()
        self.ssh = ["ssh", "-F", "/dev/null", "-i", key, "-p", cluster.forward(1, 22), f"-oUserKnownHostsFile={known}",
                    "-oHostKeyAlias=shoal", "-oBatchMode=yes", "-oIdentitiesOnly=yes", f"-o{QUICK_EXCHANGE}", "127.0.0.1"]

    def __call__(self, command):
        return run(*self.ssh, command)

    def copy(self, local, remote):
        return run("scp", *["-P" if word == "-p" else word for word in self.ssh[1:-1]], local, f"127.0.0.1:{remote}")
