"""The dashboard in headless Chromium, and a web service that is run and watched from the host."""
import contextlib
import os
import tempfile

import pytest
from selenium.common.exceptions import NoSuchElementException, StaleElementReferenceException
from selenium.webdriver.common.by import By

from access_clients import HANG_S, TOP, Api, Visitor, ok, run, runner, shell
from chromium import start_chromium
from clusters import booted

MARKUP = "<img src=x><b>bold"


class Page:
    """The browser has a home of its own, in which it trusts the cluster's authority. It ignores no certificate error."""

    def __init__(self, cluster):
        self.home = tempfile.TemporaryDirectory(prefix="shoal-browser-")
        store = f"{self.home.name}/.pki/nssdb"
        os.makedirs(store)
        ok(run("certutil", "-d", f"sql:{store}", "-N", "--empty-password"))
        ok(run("certutil", "-d", f"sql:{store}", "-A", "-a", "-n", "shoal", "-t", "C,,",
               stdin=shell(cluster, "access certificate").encode()))
        self.cluster = cluster
        self.browser = start_chromium(self.home.name)

    def open(self, node):
        self.browser.get(ok(runner(self.cluster, "url", "--login", node)).strip())
        self.shows("#where", f"served by node{node}")

    def find(self, selector):
        return self.browser.find_element(By.CSS_SELECTOR, selector)

    def shows(self, selector, text):
        def has_text():
            with contextlib.suppress(NoSuchElementException, StaleElementReferenceException):  # the document is being replaced
                return text in self.find(selector).text
        try:
            self.cluster.wait_until(has_text, f"{selector} shows {text!r}", HANG_S)
        finally:
            print(f"{selector}: {self.find(selector).text!r}")

    def submit(self, form, **fields):
        for name, value in fields.items():
            field = self.find(f"{form} [name={name}]")
            field.clear()
            field.send_keys(value)
        self.find(f"{form} button").click()

    def confirm(self, selector):
        self.find(selector).click()
        self.browser.switch_to.alert.accept()


@pytest.fixture(scope="module")
def cluster():
    with booted("test_dashboard", 3) as started:
        yield started


@pytest.fixture(scope="module")
def page(cluster):
    opened = Page(cluster)
    yield opened
    opened.browser.quit()


def test_sign_in(cluster, page):
    page.browser.get(cluster.url(1))
    page.submit("#sign-in", token="wrong")
    page.shows("#banner", "not valid")
    page.submit("#sign-in", token=cluster.token())
    page.shows("#nodes", "10.0.0.3")
    page.shows("#disks", "node3 disk0 shoal-log virtio not reported")
    assert page.find("#plot-cpu canvas").size["width"] > 100
    assert [line for line in page.browser.get_log("browser") if line["level"] == "SEVERE" and line["source"] != "network"] == []


def test_job_is_submitted_and_stopped_and_text_stays_text(cluster, page):
    Api(cluster)("POST", "/v1/locks/" + MARKUP.replace(" ", "%20") + "?ttl_ms=60000")
    page.open(1)
    page.shows("#locks", MARKUP)
    page.submit("#submit", name="markup", command=f"sh -c 'echo \"{MARKUP}\"; sleep 999'")
    page.shows("#jobs", "markup running")
    page.find("#jobs [name=show]").click()
    page.shows("#log", MARKUP)
    assert page.browser.find_elements(By.CSS_SELECTOR, "img, b") == []
    page.confirm("#jobs [name=stop]")
    page.shows("#jobs", "markup stopped")


def test_signing_out_leaves_nothing_behind(cluster, page, tmp_path):
    def remains():
        return page.browser.execute_script("""return [document.documentElement.outerHTML, location.href,
            JSON.stringify([sessionStorage, localStorage]), ...[...document.querySelectorAll("input")].map(({value}) => value)
        ].join()""")

    alice = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
    ok(alice("run --job --wait --name hers echo private-output"))
    link = ok(alice("access dashboard")).strip().partition("#token=")[2]
    lasting = ok(alice("access add-token")).strip()
    for token in lasting, link:
        page.browser.get(f"{cluster.url(1)}#token={token}")
        page.shows("#where", "account alice")
        page.find("#filter [name=text]").send_keys("hers")
        page.shows("#jobs", "hers succeeded")
        page.cluster.wait_until(lambda: "markup" not in page.find("#jobs").text, "the list is filtered", HANG_S)
        page.find("#jobs [name=show]").click()
        page.shows("#log", "private-output")
        if token == lasting:
            page.find("#submit [name=command]").send_keys("unsent-command")
        page.find("#sign-out").click()
        page.shows("#sign-in", "Sign in")
        assert not page.find("#banner").text
        assert [word for word in ("alice", "hers", "private-output", "unsent-command", token) if word in remains()] == []
    Api(cluster, token=lasting)("DELETE", "/v1/link", expect=400)
    page.browser.get(f"{cluster.url(1)}#token={link}")
    page.shows("#banner", "not valid")


def test_the_form_reserves_resources_and_the_queue_explains_a_wait(cluster, page, logs):
    api = Api(cluster)
    cpus = api("GET", "/v1/capacity")[0]["millicores"] // 1000
    api("POST", "/v1/jobs", {"name": "full", "count": 3, "cpu": cpus, "timeout": "3h", "command": ["sleep", "9999"]}, expect=201)
    page.open(1)
    page.submit("#submit", name="next", command="true", cpu="0.5", mem="16M", timeout="5m", image="none")
    page.shows("#jobs", "not enough free CPU (3 nodes)")
    page.shows("#jobs", "expected to start in")
    page.browser.save_screenshot(str(logs / "queue.png"))
    job = api("GET", "/v1/jobs/next")
    assert (job["millicores"], job["memory_bytes"], job["timeout_ms"]) == (500, 16 << 20, 300000)
    api("POST", "/v1/jobs/next/hold")
    shell(cluster, "job stop full")
    page.shows("#jobs", "held until")
    page.find("#jobs [name=release]").click()
    page.shows("#jobs", "next succeeded")
    assert api("POST", "/v1/partitions/short", {"max-time": "1h"})[0]["nodes"] == [1, 2, 3]
    assert api("DELETE", "/v1/partitions/short") == []
    assert api("POST", "/v1/licenses/sim", {"count": "2"})[0]["count"] == 2
    assert api("POST", "/v1/windows/w", {"nodes": "2,node3", "start": "+1d", "duration": "1h"})[0]["nodes"] == [2, 3]
    assert api("DELETE", "/v1/licenses/sim") == api("DELETE", "/v1/windows/w") == []
    assert api("POST", "/v1/limits/admin", {"jobs": "1000"})[0]["limits"]["jobs"] == 1000
    assert api("GET", "/v1/usage")[0]["reserved_cpu_ms"] > 0


def test_jobs_are_found_and_lead_to_the_log_of_a_failed_rank(cluster, page, logs):
    alice, bob = (Api(cluster, 1, shell(cluster, f"access add-token {name} --role account").strip()) for name in ("alice", "bob"))
    convert = ("echo reading part $SHOAL_RANK; "
               "test $((SHOAL_RANK % 7)) != 4 || { echo line 212: unexpected end of file >&2; exit 1; }")
    alice("POST", "/v1/jobs", {"name": "convert", "count": 20, "command": [convert]}, expect=201)
    bob("POST", "/v1/jobs", {"name": "primes", "count": 3, "command": ["lua", "/share/lua/primes.lua"]}, expect=201)
    bob("POST", "/v1/jobs", {"name": "sweep", "count": 40, "max_running": 4, "mem": "16M", "command": ["sleep", "4"]}, expect=201)
    alice("POST", "/v1/jobs", {"name": "cache", "count": 2, "restart": "always", "cpu": 0.25, "command": ["sleep", "999"]},
          expect=201)
    page.open(1)
    page.shows("#jobs", "convert failed alice 20/20 0 3")
    page.shows("#owners", "bob")
    page.find("#filter [name=text]").send_keys("conv")
    cluster.wait_until(lambda: "primes" not in page.find("#jobs").text, "the search applies", HANG_S)
    page.find("#jobs [name=show]").click()
    page.shows("#log", "reading part 4")
    page.find("#tasks .ranks [value='18']").click()
    page.shows("#log", "reading part 18")
    page.shows("#attempts", "exit status 1")
    page.find("#filter [name=text]").clear()
    page.shows("#jobs", "primes succeeded bob")
    page.browser.save_screenshot(str(logs / "jobs.png"))
    page.find("#jobs [name=retry]").click()
    page.shows("#attempts", "2 node")
    shell(cluster, "job stop sweep cache")


def test_a_failed_batch_job_shows_its_cause_output_and_plot(cluster, page, logs):
    def show_as(token):
        page.browser.get("about:blank")
        page.browser.get_log("browser")
        page.browser.get(f"{cluster.url(1)}#token={token}")
        page.shows("#jobs", "failed carol")
        page.find(f"#jobs [name=show][value='{job}']").click()

    carol, dave = (shell(cluster, f"access add-token {name} --role account").strip() for name in ("carol", "dave"))
    script = ("echo solving $CASE; for size in 2M 5M 9M; do dd if=/dev/zero bs=$size count=1 2>/dev/null | sleep 4; done; "
              "dd if=/dev/zero bs=10M count=1 | { head -c1; dd if=/dev/zero bs=10M count=1; } >/dev/null; echo done")
    command = f"cd; CASE=turbine sbatch -J solve --mem 16M --wrap '{script}'"
    Api(cluster, 1, carol)("POST", "/v1/commands", {"command": [command]})
    job = Api(cluster)("GET", "/v1/jobs?owner=carol")[0]["id"]
    show_as(carol)
    page.shows("#placement", "out of memory, limit 16 MiB, peak")
    page.shows("#log", "solving turbine")
    page.shows("#usage", "1 CPU and 16 MiB")
    page.shows("#plot-task-memory", "MiB")
    page.shows("#tasks", "slurm_script")
    page.browser.execute_script("document.querySelector('#tasks code').textContent = ''")
    page.shows("#tasks", "slurm_script")  # A refresh has now compared the panel with its new content.
    page.browser.save_screenshot(str(logs / "failed.png"))
    assert [line for line in page.browser.get_log("browser") if line["level"] == "SEVERE"] == []
    show_as(dave)
    page.shows("#log", "permission denied")
    page.shows("#tasks", "out of memory")
    page.browser.save_screenshot(str(logs / "another.png"))
    assert "turbine" not in page.browser.page_source + str(Api(cluster, 1, dave)("GET", f"/v1/jobs/{job}"))


def test_an_overdue_checkpoint_is_shown(cluster, page):
    shell(cluster, "run --job --name locked --checkpoint 1s lock held -- sleep 999")
    page.open(1)
    page.shows("#jobs", "locked running checkpoint overdue")
    shell(cluster, "job stop locked")


def test_drain_and_resume(page):
    page.open(1)
    page.confirm("[name=drain][value='3']")
    page.shows("#nodes", "Resume")
    page.find("[name=resume]").click()
    page.cluster.wait_until(lambda: "Resume" not in page.find("#nodes").text, "node 3 takes work again", HANG_S)


def serving_node(cluster, nodes):
    """Waits until one of the nodes serves the page, and the service's name leads there on all of them."""
    def serves(node):
        address = ok(runner(cluster, "forward", node, 8080)).strip()
        return run("curl", "-m5", "--noproxy", "*", address).stdout == b"Hello from node%d\n" % node

    found = cluster.wait_until(lambda: next(filter(serves, nodes), None), "the service answers", HANG_S)
    cluster.wait_until(lambda: {cluster.exec(node, "/tmp/resolve web").text for node in nodes} == {f"10.0.0.{found}\n"},
                       "the name resolves", HANG_S)
    return found


def test_web_service_moves_when_its_node_loses_power(cluster, page, tmp_path, logs):
    ok(run("make", "-s", "build/sdk.stamp", cwd=TOP))
    ok(run(TOP / "build/sdk/bin/shoal-cc", "-s", TOP / "tests/system/access/web_service.c", "-o", tmp_path / "web"))
    for node, name in [(1, "web"), (1, "resolve"), (2, "resolve"), (3, "resolve")]:
        cluster.copy_in(node, tmp_path / "web", f"/tmp/{name}")
    ok(runner(cluster, "ssh", 1, "run --job --name web --restart always /tmp/web"))
    first = serving_node(cluster, {1, 2, 3})
    assert f"Hello from node{first}" in cluster.exec(1, r"printf 'GET / HTTP/1.0\r\n\r\n' | nc web 8080").text
    viewer, other = {1, 2, 3} - {first}
    page.open(viewer)
    page.shows("#jobs", "web running")
    page.find("#jobs [name=show]").click()
    page.shows("#tasks", f"node{first} running")

    cluster.kill(first)
    page.shows("#raft", "2 of 3")
    page.shows("#tasks", f"node{serving_node(cluster, {viewer, other})} running")
    page.shows("#storage", "Replicas")
    page.shows("#space", "(admin)")
    page.shows("#raft", "degraded")
    page.browser.save_screenshot(str(logs / "dashboard.png"))

    cluster.kill(other)
    page.shows("#banner", f"node{viewer} has no quorum")
