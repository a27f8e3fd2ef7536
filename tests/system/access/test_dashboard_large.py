"""The dashboard of 1,000 nodes in headless Chromium. A server on the loopback interface mocks the API."""
import collections
import http.server
import json
import threading
from pathlib import Path

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

from access_clients import HANG_S, TOP
from chromium import start_chromium

GIB = 1 << 30
NUMBERS = range(1, 1001)
DOWN, DRAINED = {70, 71, 72, 1000}, set(range(480, 500))
JOB = {"id": 1, "name": "wide", "state": "running", "owner": "alice", "count": 900, "running": 900, "pending": 0, "succeeded": 0,
       "failed": 0, "submitted": 0, "started": 0, "finished": 0, "command": "solve"}
ANSWERS = {
    "status": {"cluster": "large", "node": 1, "quorum": True, "token_role": "admin", "time_ms": 0,
               "raft": {"leader": 1, "role": "leader", "term": 1, "commit_index": 9, "applied_index": 9}},
    "nodes": [{"node": n, "name": f"node{n}", "state": "down" if n in DOWN else "up", "leader": n == 1, "voter": n <= 5,
               "durable": True, "address": f"10.0.{n // 250}.{n % 250 + 1}", "cpus": 64,
               "busy_percent": n * n % 101 if n < 700 else 2, "version": "0.7",
               "free_bytes": (20 + n % 200) * GIB, "processes": 9, "drained": n in DRAINED,
               "note": "drained" * (n in DRAINED)} for n in NUMBERS],
    "capacity": [{"name": f"node{n}", "tasks": 1, "millicores": 64000 if n > 100 else 128000, "millicores_reserved": 32000,
                  "memory_bytes": 256 * GIB, "memory_reserved": 64 * GIB} for n in NUMBERS],
    "disks": [{"node": n, "name": "disk0", "serial": f"S{n}", "model": "SSD", "health": "warning" if n == 999 else "ok",
               "warning": "worn out" * (n == 999), "temperature_celsius": 30, "wear_percent": 1, "media_errors": 0,
               "power_on_hours": 5} for n in NUMBERS],
    "fs": {"health": "degraded", "replicas": 3, "available_replicas": 2, "free_bytes": GIB, "total_bytes": 2 * GIB,
           "stores": [{"node": n, "state": "down" if n in DOWN else "up", "activity": "idle", "free_bytes": GIB,
                       "damaged": 0, "repaired": 0} for n in range(1, 89)]},
    "locks": [{"name": "start", "mode": "barrier", "holders": [], "waiters": [{"node": n} for n in NUMBERS]}],
    "fs/usage": [],
    "jobs": [JOB],
}
requests = collections.Counter()


class Handler(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path):
        if path == "/dygraph.js":
            return "/usr/share/javascript/dygraphs/dygraph.min.js"
        return str(Path(TOP, "user/servers/access/web", Path(path).name or "index.html"))

    def do_GET(self):
        if not self.path.startswith("/v1/"):
            return super().do_GET()
        name = self.path.removeprefix("/v1/").split("?")[0]
        requests[name] += 1
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(ANSWERS[name]).encode())


@pytest.fixture
def browser(tmp_path):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with start_chromium(tmp_path) as opened:
            opened.get(f"http://127.0.0.1:{server.server_port}/#token=mock")
            yield opened
        server.shutdown()


def test_a_thousand_nodes_are_grouped_paged_and_searched(browser, logs):
    def find(selector):
        return browser.find_element(By.CSS_SELECTOR, selector)

    def shows(selector, text):
        WebDriverWait(browser, HANG_S).until(lambda _: text in find(selector).text, f"{selector} shows {text!r}")

    def names():
        return browser.execute_script(
            "return [...document.querySelectorAll('#nodes td:first-child')].map((cell) => cell.textContent)")

    shows("#nodes", "1 to 20 of 1000")
    shows("#capacity", "900 × 64 CPUs, 256 GiB")
    shows("#locks", "node8 and 992 more")
    shows("#disks tr:nth-child(2)", "node999")
    shows("#storage tr:nth-child(2)", "node70 down")
    assert names()[:5] == ["node70", "node71", "node72", "node1000", "node480"]
    WebDriverWait(browser, HANG_S).until(lambda _: requests["status"] >= 4)
    assert requests["nodes"] < requests["status"]
    browser.set_window_size(1280, 2000)
    browser.save_screenshot(str(logs / "large.png"))
    find("#nodes [name=page][value='1']").click()
    assert names()[3:5] == ["node499", "node1"]
    find("#nodes [name=find][value=down]").click()
    assert names() == ["node70", "node71", "node72", "node1000"]
    find(".map [value='65']").click()
    assert names() == ["node65"]
    find("#node-search").send_keys("x")
    shows("#nodes", "No node matches.")
    assert [line for line in browser.get_log("browser") if line["level"] == "SEVERE"] == []
