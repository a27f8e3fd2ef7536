"""The files that tasks leave in a working directory that ends with them. The tests share one cluster."""
import json

import pytest
from access_clients import Visitor, ok
from archives import Layout, tar_of
from clusters import booted
from images import add_image
from limits import HANG_S

RESULTS = "/data/home/alice/job-results"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    layer = tar_of({"srv/app/old": b"old\n", "srv/app/same": b"same\n", "app": "/srv/app"})
    images = {"app": {"WorkingDir": "/app", "Volumes": {"/var/out": {}}}, "top": {"WorkingDir": "/"}, "bare": {}}
    with booted("test_kept_files", 2) as running:
        for name, settings in images.items():
            layout = Layout(tmp_path_factory.mktemp(name) / "layout")
            add_image(running, name, layout.finish(layout.image([layer], settings)))
        yield running


@pytest.fixture(scope="module")
def account(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    return visitor


@pytest.fixture
def alice(account):
    ok(account(f"rm -rf {RESULTS}"))
    return lambda command: ok(account(f"cd /tmp; {command}"))


def folder(alice, name):
    return f"{RESULTS}/job-{json.loads(alice(f'job show --json {name}'))['id']}"


def files(alice, path):
    return alice(f"cd {path} && find . ! -type d | sort").split()


def test_new_files_and_changed_inputs_are_kept(alice):
    script = ("echo 42 >answer; echo more >>edited; mkdir -p sub/empty __pycache__; touch __pycache__/m.pyc; "
              "ln -s ../answer sub/link; mkfifo pipe; echo s >secret; chmod 0 secret; "
              "echo end | dd of=sparse bs=1M seek=8; touch -d @86400 answer")
    alice(f"echo in | tee edited read; run --job --wait --name new --file edited --file read '{script}'")
    kept = folder(alice, "new")
    assert files(alice, kept) == ["./answer", "./edited", "./secret", "./sparse", "./sub/link"]
    assert alice(f"cd {kept}; cat sub/link edited; tail -c 4 sparse; ls sub").split() == [
        "42", "in", "more", "end", "empty", "link"]
    assert alice(f"cd {kept}; stat -c '%U %Y' answer; stat -c %a secret ..").split() == ["alice", "86400", "0", "700"]
    assert int(alice(f"du -k {kept}/sparse").split()[0]) < 1024 and f"are in {kept}\n" in alice("job logs new")


@pytest.mark.parametrize("options, script", [("--file /tmp/read", "cat read; mkdir empty"), ("--directory scratch", "echo a >a"),
                                             ("--image app -n 2", "cat old; echo a >/tmp/a; echo a >$SHOAL_SCRATCH/a"),
                                             ("--image top", "echo a >tmp/a")])
def test_a_task_without_results_leaves_no_folder(alice, options, script):
    alice(f"echo in >read; run --job --wait {options} sh -c '{script}' && [ ! -e {RESULTS} ]")


def test_only_the_attempt_that_succeeds_has_the_plain_name(alice):
    alice("run --job --wait --name twice --indices 4,7 --restart on-failure 'ls; echo $SHOAL_ATTEMPT >n; [ $SHOAL_ATTEMPT = 2 ]'")
    assert alice(f"cd {folder(alice, 'twice')}; grep . */n | sort").split() == [
        "4.attempt-1/n:1", "4/n:2", "7.attempt-1/n:1", "7/n:2"]


@pytest.mark.parametrize("options, kept", [
    ("--image app", ["./+volumes/var/out/v", "./old", "./sub/new"]), ("--image bare", ["./old", "./sub/new"]),
    ("--image top", ["./old", "./sub/new", "./var/out/v"]), ("--image bare --directory /srv", ["./old", "./sub/new"])])
def test_what_a_task_writes_in_its_image_is_kept(alice, options, kept):
    script = "mkdir -p sub /var/out; echo 1 >sub/new; echo 2 >>old; echo 3 >/var/out/v"
    alice(f"run --job --wait --name layer {options} sh -ec '{script}'")
    assert files(alice, folder(alice, "layer")) == kept and alice(f"cat {folder(alice, 'layer')}/sub/new") == "1\n"


@pytest.mark.parametrize("image", ["none", "app"])
def test_a_task_that_has_moved_keeps_the_files_of_both_nodes(cluster, alice, image):
    script = "echo $SHOAL_NODE >before; echo ready; until [ -e $HOME/go ]; do sleep 0.2; done; echo a >after"
    alice(f"rm -f ~/go; echo in >read; run --job --name moved --movable --file read --image {image} sh -c '{script}'")
    cluster.wait_until(lambda: "ready" in alice("job logs moved"), "the task to run", HANG_S)
    node = json.loads(alice("job show --json moved"))["tasks"][0]["node"]
    alice(f"job move moved {3 - node} && touch ~/go && job wait moved")
    assert files(alice, folder(alice, "moved")) == ["./after", "./before"]


def test_a_failing_service_gets_one_folder(cluster, alice):
    alice("run --job --name loop --restart always --retries 2 'echo $SHOAL_ATTEMPT >pid; exit 1'; job wait loop; true")
    assert alice(f"cat {RESULTS}/*/pid") == "3\n" and alice(f"ls {RESULTS}").endswith(".brief-attempts\n")


def test_a_task_waits_for_its_quota(cluster, alice):
    ok(cluster.ssh(1, "fs quota alice --bytes 2M"))
    alice("for name in waits stops; do run --job --name $name 'seq 700000 >big'; done")
    for name in "waits", "stops":
        cluster.wait_until(lambda: "waits until its files can be kept" in alice(f"job logs {name}"), "the task to wait", HANG_S)
    assert "quota exceeded" in alice("job logs waits")
    alice("job stop stops")
    ok(cluster.ssh(1, "fs quota alice --bytes none"))
    alice("job wait waits")
    assert alice(f"wc -l <{folder(alice, 'waits')}/big") == "700000\n"
    assert json.loads(alice("job show --json stops"))["succeeded"] == 0


def test_a_task_fails_if_its_files_cannot_be_kept(alice):
    said = alice(f"touch {RESULTS}; run --job --wait --name blocked 'echo a >a' >/dev/null 2>&1; echo $?; job logs blocked")
    assert said.startswith("1\n") and "Not a directory" in said
