"""Logs, the history, failures, arrays and services on three default nodes. The tests share one cluster."""
import json
import re
import struct

import pytest

from job_cluster import NODES, booted
from limits import HANG_S


@pytest.fixture(scope="module")
def sh():
    with booted("test_results") as shell:
        yield shell


def test_output_is_whole_and_its_streams_are_separable(sh):
    sh("run --job --wait --name big 'echo before >&2; seq 300000; echo after >&2'")
    assert sh("job logs --stdout big | sha256sum", 2) == sh("seq 300000 | sha256sum")
    assert sh("job logs --stderr big", 3) == "before\nafter\n"
    assert sh("job logs big | sed -n '1,2p'; job logs --tail-bytes 13 big") == "before\n1\n300000\nafter\n"
    assert json.loads(sh("job logs --json --stderr big | tail -n 1"))["stream"] == "stderr"


def test_the_output_of_running_tasks_is_whole(sh):
    sh("run --job --name many -n 12 --node 2 'seq 20000; barrier many 13'")
    sh.until(lambda: sh("job logs many | wc -l") == "240000\n", "all lines are visible")
    assert sh("barrier many 13; job logs -f --label many | grep -c '^[0-9]*: [0-9]*$'") == "240000\n"


def test_every_failed_rank_is_kept_and_retried(sh):
    sh("run --job --wait --name odd -n 200 '[ -e /data/fixed ] || exit $((SHOAL_RANK % 2)); echo $SHOAL_RANK'", status=1)
    assert len(sh.json("job attempts odd", 2)) == 200
    job = sh.json("job show odd", 3)
    assert job["failed_ranks"] == [[rank, rank] for rank in range(1, 200, 2)]
    assert [task["rank"] for task in job["tasks"]] == list(range(1, 200, 2))
    assert "queued 100 failed ranks" in sh("touch /data/fixed; job retry odd && job wait odd")
    assert sh("job logs odd").split() == [str(rank) for rank in range(1, 200, 2)]
    first, second = sh.json("job attempts --rank 7 odd")
    assert (first["outcome"], first["status"], second["outcome"], second["attempt"]) == ("failed", 1, "succeeded", 2)
    assert 0 < first["started_ms"] <= first["ended_ms"] and first["peak_bytes"] > 0 and first["node"] in NODES


def test_jobs_are_filtered_and_removed(sh):
    sh("run --job --wait --name keep.1 echo kept; run --job --wait --name keep.2 'echo gone; exit 1'", status=1)
    for flags, names in [("", ["keep.1", "keep.2"]), ("--state failed", ["keep.2"]), ("--last 1", ["keep.2"]),
                         ("--state active", []), ("--owner user", []), ("--since 1h --owner admin", ["keep.1", "keep.2"])]:
        assert [job["name"] for job in sh.json(f"job list --name 'keep.*' {flags}")] == names
    assert "invalid state" in sh("job list --state done", status=2)
    gone = sh.json("job attempts keep.2 > /dev/null; job remove keep.2")["id"]
    sh("job show keep.2", status=3)
    assert f" {gone}-" not in sh("echo '' $(ls /data/.jobs/logs)") and sh("job logs keep.1") == "kept\n"


def test_each_line_gets_a_task_and_a_scratch_directory(sh):
    sh("""printf '\\357\\273\\277a b\\r\\n\\r\\n$(c) "d"\\r\\nlast' > /tmp/list""")
    sh("""run --job --wait --name each --node 2 --each /tmp/list 'echo "$SHOAL_ITEM" > part; barrier each 3; cat part'""")
    assert sh("job logs --stdout each") == 'a b\n$(c) "d"\nlast\n'
    sh.until(lambda: sh("ls /tmp/.jobs", 2) == "", "the scratch directories are removed")
    sh("seq 600 > /tmp/list; run --job --wait --name far --each /tmp/list '[ $SHOAL_ITEM = $((SHOAL_RANK + 1)) ]'")


def test_relative_paths_lead_to_tmp_as_in_release_0_2(sh):
    run = "run --job --wait --node 1"
    sh(f"cd /tmp; {run} 'pwd > where'; {run} -n 3 'mkdir -p parts; echo $SHOAL_RANK > parts/$SHOAL_RANK'")
    sh(f"cd /tmp; {run} -n 2 'echo line >> lines'; {run} -n 2 --name counts wc -l lines")
    assert sh("cat /tmp/where /tmp/parts/*; job logs counts") == "/tmp\n0\n1\n2\n" + "2 lines\n" * 2
    for _ in ("first", "with the file that the first left"):
        sh(f"cd /tmp; {run} -n 6 --name apart 'echo $SHOAL_RANK > part.tmp; barrier apart 6; cat part.tmp'")
        assert sh("job logs --stdout apart").split() == list("012345")
    assert sh("job logs --stderr apart").count("has replaced /tmp/part.tmp on node 1") == 6
    sh(f"""allow read jobs -- {run} -n 2 'echo mine | tee .profile "where"'""", status=1)
    assert "cannot keep /tmp/where" in sh("job logs sh")
    assert sh("cat /tmp/where; ls -A /tmp | grep -c profile", status=1) == "/tmp\n0\n"


def test_tasks_share_a_file_that_they_append_to_however_it_is_spelled(sh):
    sh("cd /tmp; echo 0 > count; mkdir made")
    task = ('echo a >> plain; echo a >> "quoted"; echo a | tee -a piped > /dev/null; f=named; echo a >> $f; echo a >> made/log; '
            "mkdir -p logs; echo a >> logs/all; touch touched; echo a >> touched; "
            'lock count -- sh -c "read n < count; echo \\$((n + 1)) > next; mv next count"; barrier appended 4; wc -l < "quoted"')
    sh(f"run --job --wait --name appended --node 1 -n 4 '{task}'")
    assert sh("job logs appended; cat count") == "4\n" * 5
    assert sh("for f in plain quoted piped named made/log logs/all touched; do wc -l < $f; done") == "4\n" * 7


def test_a_task_keeps_what_it_creates_to_itself(sh):
    """The tasks run one after the other, so each could meet the files of the last."""
    sh("cd /tmp; echo kept > bystander; echo given > given")
    task = ("[ -e done ] && exit 1; mkdir work; echo a >> work/sum; echo a >> $SHOAL_SCRATCH/sum; cat work/sum sum; echo *; "
            "rm -r *; read line < given; echo * $line; mkdir work; touch work/$SHOAL_RANK; : > done")
    sh(f"run --job --wait --name alone --node 1 -n 3 --max-running 1 '{task}'")
    assert sh("job logs --stdout alone") == "a\na\nsum work\ngiven given\n" * 3
    assert sh("job logs --stderr alone").count("has replaced /tmp/done") == 2
    assert sh("cat bystander given; echo work/*") == "kept\ngiven\nwork/0 work/1 work/2\n"


def test_a_working_directory_gives_no_rights_in_tmp_and_ends_with_the_job_server(sh):
    sh("cd /tmp; echo secret > private; chmod 600 private")
    task = "cat private || rm -f private || mv private mine || echo a >> private || echo refused"
    sh(f"allow read jobs -- run --job --wait --name rights --node 1 -n 2 '{task}'")
    assert sh("job logs --stdout rights; cat private") == "refused\nrefused\nsecret\n"
    sh("run --job --name holder --node 3 -n 2 'echo a >> held; sleep 999'")
    sh.until(lambda: sh("cat /tmp/held 2> /dev/null | wc -l", 3) == "2\n", "both tasks have appended")
    sh("service stop jobs", 3)
    sh.until(lambda: sh("ls /tmp/.jobs 2> /dev/null | wc -l", 3) == "0\n", "the directories are removed")
    assert sh("job stop holder > /dev/null; cat /tmp/held", 3) == "a\na\n"
    sh.all_ready()


def test_a_movable_task_appends_to_tmp_when_it_ends(sh):
    for node in NODES:
        sh("echo old > /tmp/journal; echo given > /tmp/setting", node)
    task = 'echo a >> "journal"; cat "setting"; until [ -e /data/journal.stop ]; do sleep 0.2; done; cat "journal" "setting"'
    sh(f"cd /tmp; run --job --name journal --movable '{task}'")
    sh.until(lambda: sh("job logs journal") == "given\n", "the task has begun")
    target = sh.running("journal", 1)[0] % 3 + 1
    sh(f"job move journal {target}; touch /data/journal.stop; job wait journal")
    assert sh("job logs journal; cat /tmp/journal", target) == "given\na\ngiven\nold\na\n"


def insert(database, value):
    return f'sqlite3 {database} "create table if not exists r(v); insert into r values({value})"'


def rows(sh, database):
    return sh(f"sqlite3 /tmp/{database} 'select v from r'").split()


@pytest.fixture(params=["--movable", "-n 2"])
def in_view(sh, request):
    """Gives the command that runs a script once, with its own files kept apart from /tmp."""
    sh("cd /tmp; rm -rf v.*")
    return lambda script: f"run --job --wait --name view --node 1 {request.param} '[ $SHOAL_RANK = 0 ] || exit 0; {script}'"


@pytest.mark.parametrize("in_view", ["--movable"], indirect=True)
def test_a_movable_task_fails_rather_than_replace_the_file_that_it_opens(sh, in_view):
    sh(insert("v.db", 1))
    sh(in_view(insert("v.db", 2)), status=1)
    assert [rows(sh, name) for name in ("v.db", "v.db.~*")] == [["1"], ["2"]]
    assert "use an absolute path" in sh("job logs view")


@pytest.mark.parametrize("in_view", ["-n 2"], indirect=True)
def test_a_task_updates_the_file_that_it_opens(sh, in_view):
    sh("; ".join(insert(name, 1) for name in ("v.db", "v.anew", "v.from")) + "; echo old | tee v.touched v.taken")
    sh(in_view(f"{insert('v.db', 2)}; touch v.touched; rm v.anew; {insert('v.anew', 2)}; mv v.from v.to; {insert('v.to', 2)}; "
               "echo new > v.own; ! ln v.own v.taken"))
    assert [rows(sh, name) for name in ("v.db", "v.anew", "v.to")] == [["1", "2"], ["2"], ["1", "2"]]
    assert sh("cat v.touched v.taken; [ ! -e v.from ]") == "old\nold\n"


def test_a_task_replaces_no_file_whose_contents_it_has_not_seen(sh, in_view):
    sh(f"mkdir v.dir; {insert('v.dir/db', 1)}; echo old | tee v.dir/touched v.dir/edited v.dir/emptied; ln -s touched v.dir/link")
    sh(in_view(f"{insert('v.late', 2)}; {insert('/tmp/v.late', 1)}; mkdir -p v.dir; cd v.dir; {insert('db', 2)}; touch touched; "
               "echo a >> edited; sed -i s/a/b/ edited; echo c >> link; echo new | sort -o emptied"), status=1)
    assert [rows(sh, name) for name in ("v.late", "v.late.~*", "v.dir/db", "v.dir/db.~*")] == [["1"], ["2"]] * 2
    assert sh("(cd v.dir; cat touched* edited* link* emptied*)").split() == ["old", "old", "b", "old", "c", "new"]
    assert re.search(r"contents of /tmp/v.late on node 1, so its own file is /tmp/v.late.~[\d.]+~\n", sh("job logs view"))


def test_tasks_that_open_one_new_name_all_keep_their_files(sh):
    sh(f"cd /tmp; run --job --wait --node 1 -n 3 '{insert('ranks.db', '$SHOAL_RANK')}'")
    sh(f"run --job --wait --node 1 --movable '{insert('ranks.db', 3)}'")
    assert sh("for f in ranks.db*; do sqlite3 $f 'select v from r'; done | sort").split() == list("0123")
    assert rows(sh, "ranks.db") == ["3"]
    sh(f"run --job --wait --node 1 --movable -n 12 '{insert('ranks.db', 4)}'")
    assert len(sh("ls ranks.db*").split()) == 10


def test_a_copy_replaces_a_file_only_when_its_task_ends(sh, in_view):
    sh("echo old > v.copy; echo new > v.source; " + in_view("cp v.source v.copy; cat v.copy /tmp/v.copy"))
    assert sh("job logs --stdout view; cat v.copy").split() == ["new", "old", "new"]


def test_a_task_removes_nothing_from_tmp_through_its_scratch_directory(sh, in_view):
    script = "f=$SHOAL_SCRATCH/v.file; rm -f $f; echo new 1<> $f; rm $f; cd $SHOAL_SCRATCH; rm -f v.file; true"
    assert sh(f"echo old > v.file; {in_view(script)} > /dev/null 2>&1; cat v.file") == "old\n"


def test_the_directory_can_be_given(sh):
    run = "cd /data/given; run --job --wait --node 1 -n 2 --name given"
    sh("mkdir -p /data/given/out; echo input > /tmp/input")
    sh(f"{run} --directory out --file /tmp/input 'cat /tmp/input >> all'")
    assert sh("cat /data/given/out/all") == "input\n" * 2 and sh.json("job show given")["directory"] == "/data/given/out"
    sh(f"{run} --directory ./out/../out/. 'echo $PWD'")
    assert sh("job logs given") == "/data/given/out\n" * 2
    sh(f"{run} --directory scratch 'echo a >> own; cat own; [ $PWD = $SHOAL_SCRATCH ]'")
    assert sh("job logs given; [ ! -e /data/given/own -a ! -e /tmp/own ]") == "a\na\n"
    sh("cd /tmp; printf 'directory = out\\ncommand = pwd\\nname = filed\\n' > /data/given/job; job submit --wait /data/given/job")
    sh(f"{run} --directory /tmp --file /tmp/input 'cat /tmp/input; pwd'")
    assert sh("job logs filed; job logs --rank 0 given") == "/data/given/out\ninput\n/tmp\n"
    assert "directory /data/absent: No such file" in sh(f"{run} --directory /data/absent true", status=2)
    sh(f"{run} --directory /tmp/absent true", status=1)
    assert "cannot start in /tmp/absent" in sh("job logs given")
    assert sh("on 2 --directory /data/given pwd; run --directory /bin pwd") == "/data/given\n/bin\n"
    assert "needs `run --job`" in sh("run --directory scratch pwd", status=2)


def test_inputs_appear_under_their_own_paths(sh):
    sh.write("'/tmp/a b'", "hello")
    sh("""run --job --wait --name quoted --node 3 --file '/tmp/a b' 'cat "/tmp/a b"'; mkdir /data/project""")
    sh.write("/data/project/lib.sh", "greeting=sourced")
    sh.write("/data/project/main.sh", '#!/bin/sh\n. "$(dirname "$0")/lib.sh"; echo $greeting')
    sh("run --job --name gate barrier script 2; run --job --name script --after gate /data/project/main.sh")
    sh("rm /data/project/main.sh; barrier script 2; job wait script")
    assert sh("job logs quoted; job logs script") == "hello\nsourced\n"


def test_a_rank_changes_only_its_own_inputs(sh):
    """The large input has one copy in memory until it changes: twelve would not fit."""
    sh("cd /tmp; echo small > small; dd if=/dev/zero of=large bs=64k count=128")
    task = "[ $SHOAL_RANK = 0 ] && echo changed | tee -a small >> /tmp/large; barrier inputs 12; stat -c %s /tmp/small large"
    sh(f"cd /tmp; run --job --wait --name inputs -n 12 --node 2 --file small --file large '{task}'; rm small large")
    assert list(map(int, sh("job logs --stdout inputs").split())) == [6 + 8, (8 << 20) + 8] + [6, 8 << 20] * 11


def test_one_rank_is_stopped_and_all_its_processes_get_the_grace_period(sh):
    sh.write("/data/child", 'trap "sleep 1; echo saved; exit" TERM; echo ready; while :; do sleep 0.2; done')
    sh("run --job --name grace -n 2 --grace 5m 'cd /data; sh child; echo after'")
    sh.until(lambda: sh("job logs grace") == "ready\n" * 2, "both tasks run")
    assert "1 failed, 1 running" in sh("job stop --rank 1 grace")
    assert sh("job logs --stdout --rank 1 grace") == "ready\nsaved\n"
    sh("job stop grace; run --job --name deaf --grace 100ms 'trap : TERM; echo ready; while :; do sleep 0.2; done'")
    sh.until(lambda: sh("job logs deaf") == "ready\n", "the task runs")
    sh("job stop deaf")
    assert sh.json("job show deaf")["tasks"][0]["status"] == 137


def test_an_array_without_flags_fits_by_measured_memory(sh):
    """Each task fits on a node, and the eight that start on each do not."""
    hold = """lua -e 'local t = {} for i = 1, 64 do t[i] = ("x"):rep(1 << 18) end os.execute("sleep 2")'"""
    assert "24 succeeded" in sh(f"run --job --wait -n 24 {hold}")


def test_mistakes_are_named(sh):
    sh.write("/tmp/bash.sh", "#!/bin/no-bash\ntrue")
    sh.write("/tmp/quotes.job", 'env = GREETING="hello world"\ncommand = true')
    sh(r"printf '# caf\351\r\ncommand = echo caf\351\r\n' > /tmp/latin.job")
    for command, status, message in [
        ("job plan /tmp/latin.job", 0, "/tmp/latin.job: line 2 is not UTF-8 (byte 0xe9)"),
        ("job plan --each /tmp/latin.job true", 0, "/tmp/latin.job: line 1 is not UTF-8"),
        ("run --job /tmp/bash.sh", 127, "its interpreter /bin/no-bash does not exist"),
        ("job plan /tmp/quotes.job", 0, "the quotes stay in the value of GREETING"),
        ("job plan -n 1 'echo r > /tmp/result'", 0, "/tmp/result is written to temporary storage"),
        ("run --job --each /dev/null true", 2, "the list is empty"),
        ("run --job --each /tmp/bash.sh -n 2 true", 2, "leave out the count"),
        ("run --job --health true true", 2, "health needs restart always"),
        ("run --job --cron '0 0 31 2 *' true", 2, "invalid cron"),
        ("run --job --wait --name once true; job restart once", 1, "not a service"),
        ("job retry once", 1, "no rank has failed"),
    ]:
        assert message in sh(command, status=status)
    sh("mkdir -p /data/linked; ln -sfn /data/linked /tmp/linked")
    assert "temporary storage" not in sh("run --job --wait --output /tmp/linked/out.%a echo r")
    assert sh("cat /data/linked/out.0") == "r\n" and "temporary storage" in sh("job plan --output /tmp/out.%a true")
    assert "temporary storage" in sh("job plan -n 1 'echo cd > result'")
    assert "temporary storage" not in sh("job plan -n 1 'cd /data && echo r > result'")


def test_a_web_service_is_updated_reverted_and_drained_without_a_failed_request(sh):
    sh("run --job --name web --restart always --env V=1 --health 'web get localhost' 'exec web serve $V'")
    fetch = "web get web"
    sh.until(lambda: sh.cluster.exec(1, fetch).status == 0, "the service answers")
    sh(f"run --job --name client 'until [ -e /data/enough ]; do {fetch} || echo failed; sleep 0.05; done'")
    sh.until(lambda: sh("job logs client"), "the client runs")
    assert sh.json("job update web --env V=2")["update"] == "done"
    reverted = sh("job update web --env V=3 'exit 7'", status=1)
    assert "back at its previous version" in reverted and "exit status 7" in reverted
    node = next(task["node"] for task in sh.json("job show web")["tasks"])
    sh(f"nodes drain --no-wait {node}")
    sh.until(lambda: node not in sh.running("web", 1), "the task has moved")
    sh(f"nodes undrain {node}; touch /data/enough; job wait client")
    assert set(sh("job logs client").split()) == {"1", "2"}
    sh.write("/tmp/web.job", "count = 2\ncommand = web serve 4")
    job = sh.json("job update web --from /tmp/web.job > /dev/null; job show web")
    assert (job["count"], job["env"], job["health"], sh(fetch)) == (2, [], None, "4\n")
    sh("job stop web")


def test_names_rotate_over_healthy_tasks(sh):
    sh("run --job --name pair -n 3 --restart always --health '[ $SHOAL_NODE != 3 ]' 'web serve $SHOAL_NODE'")
    sh.until(lambda: [task["healthy"] for task in sh.json("job show pair")["tasks"]].count(True) == 2, "two are healthy")
    sh.until(lambda: "1 of 3 tasks do not pass the health check" in sh("job why pair"), "the third is named")
    found = sh("for i in 1 2 3 4; do web get pair; done").split()
    assert sorted(found) == ["1", "1", "2", "2"] and found[0] != found[1]
    sh("job stop pair; run --job --name sick --restart always --retries 0 --health 'echo refused; exit 2' "
       "--health-wait 1s sleep 9999")
    assert "failed its health check" in sh("job wait sick", status=1)
    assert sh("job logs --stderr sick") == "refused\njob: the health check failed with status 2\n"


def test_only_a_task_itself_can_share_its_port(sh):
    sh("run --job --name owner --restart always --node 1 'web serve own & web serve own; wait'")
    sh.until(lambda: sh.cluster.exec(1, "web get localhost").status == 0, "the service answers")
    assert "in use" in sh("web serve other", status=1)
    assert sh("job logs owner") == ""
    sh("job stop owner")


def test_a_name_still_resolves_while_its_client_has_no_leader(sh):
    sh("run --job --name steady --restart always --node 2 web serve here")
    sh.until(lambda: sh.cluster.exec(3, "web get steady").status == 0, "the service answers")
    try:
        for other in 1, 2:
            sh.cluster.cut(3, other)
        sh.until(lambda: not sh.cluster.has_quorum(3)[0], "node 3 has no leader")
        asked = sh.cluster.exec(3, "echo heal; web get steady > /tmp/answer 2>&1", HANG_S, lambda _: sh.cluster.heal())
    finally:
        sh.cluster.heal()
    sh.all_ready()
    sh("job stop steady")
    assert (sh("cat /tmp/answer", 3), asked.status) == ("here\n", 0)


def test_a_health_check_that_begins_to_fail_says_why(sh):
    sh("touch /data/well; run --job --name frail --restart always --retries 0 --health 'rm /data/well || kill -9 $$' sleep 9999")
    assert "failed its health check" in sh("job wait frail", status=1)
    logged = sh("job logs --stderr frail")
    assert logged.count("job: the health check failed: killed by signal 9") >= 3 and "/data/well" in logged


def test_output_survives_its_node_and_the_gap_is_reported(sh):
    sh("run --job --name cut --node 3 'echo stored; sleep 9999'")
    sh("run --job --name again --node 3 --restart on-failure '[ $SHOAL_ATTEMPT = 2 ] || sleep 9999'")
    sh.running("again", 1)
    job = sh.json("job show cut")["id"]
    sh.until(lambda: sh.cluster.exec(3, f"grep -q stored /data/.jobs/logs/{job}-*/*").status == 0
             and sh.cluster.exec(2, f"grep -q stored /data/.jobs/logs/{job}-*/*").status == 0, "the line is stored")
    sh.cluster.kill(3)
    try:
        sh("job wait cut", status=1)
        assert sh("job logs cut 2> /dev/null", status=1) == "stored\n"
        assert "the end of its output is missing" in sh("job logs --json cut 2> /dev/null", status=1)
    finally:
        sh.cluster.restart(3)
    sh.all_ready()
    assert "lost with their nodes" in sh("job wait again && job logs again && job logs --all again", status=1)


def test_later_jobs_do_not_push_out_results(sh):
    sh.write("/tmp/flaky.sh", "[ $SHOAL_RANK != 1 -o -e /data/repaired ] && echo $SHOAL_RANK")
    sh("run --job --wait --name flaky -n 3 sh /tmp/flaky.sh", status=1)
    sh("for i in $(seq 70); do run --job --name b$i -n 64 echo result $i; done > /dev/null; job wait b70 b69 b68")
    key = f".shoal/jobs/j/{sh.json('job show b1')['id']:012x}"
    sh.until(lambda: sh.cluster.exec(1, f"get {key}").status, "b1 has left the tables")
    assert sh("job logs b1 | grep -c 'result 1'", 2) == "64\n"
    assert [task["status"] for task in sh.json("job show b1")["tasks"]] == [0] * 64
    sh("run --job --wait --after b1 true; job remove b1")
    sh("job show b1", status=3)
    sh("echo 'echo unused' > /tmp/unused.sh; run --job --wait sh /tmp/unused.sh")
    unused = sh("sha256sum < /tmp/unused.sh").split()[0]
    sh.until(lambda: unused not in sh("echo /data/.jobs/blobs/*"), "inputs have been collected")
    assert " flaky " not in sh("placements") and "permission denied" in sh("allow read jobs -- job retry flaky", status=1)
    assert "3 succeeded" in sh("touch /data/repaired; job retry flaky && job wait flaky", 2)
    assert sh("job logs flaky") == "0\n1\n2\n"
    assert [(task["attempt"], task["status"]) for task in sh.json("job show flaky")["tasks"]] == [(1, 0), (2, 0), (1, 0)]


def test_the_history_expires_while_an_upload_stalls(logs):
    """A new scheduler looks for expired jobs at once. The stored ages say that 31 days have passed since a date."""
    with booted(logs) as sh:
        sh("run --job --wait --name result echo 42; run --job --wait --name old true")
        sh("run --job --name loop --restart always 'test -e /data/stay && sleep 9999'")
        sh.until(lambda: len(sh.json("job attempts loop")) >= 3, "the service has restarted")
        later = int(sh("date +%s")) + 31 * 86400
        sh(f"touch /data/stay; date -s @{later}")
        sh.until(lambda: all(int(sh("date +%s", node)) >= later for node in NODES), "all nodes have the new date")
        sh("run --job --wait --name new true; job attempts new")
        ages = "".join(f"\\{byte:03o}" for byte in struct.pack("<BQQ", 1, 31 * 86400, later - 86400))
        sh(f"printf '{ages}' | put .shoal/jobs/ages -")
        scheduler = re.search(r"\((\d)\.", sh("elect .shoal/jobs/scheduler"))[1]
        sh("service stop jobs", int(scheduler))
        sh.all_ready()
        sh("run --job --name upload --restart always job_upload")
        sh.until(lambda: "open" in sh.cluster.exec(1, "job logs upload").text, "the upload has begun")
        sh.until(lambda: sh.cluster.exec(1, "job show old").status == 3, "the old job has expired")
        sh.until(lambda: "the history has only" in sh("job attempts loop"), "the service's old attempts have expired")
        assert sh.json("job show new")["state"] == "succeeded" and sh.running("upload", 1)
        assert sh("job logs result") == "42\n"
        assert "not both" in sh("job remove --older-than 30d new", status=2)
        sh("job remove --older-than 30d --owner user; job show result; job remove --older-than 30d")
        sh("job show new && job show result", status=3)
        assert sh.json("job show new")["state"] == "succeeded"


def test_a_per_node_service_does_not_block_an_upgrade(sh):
    sh("run --job --name agent -n 3 --per-node 1 --restart always sleep 9999")
    sh.running("agent", 3)
    sh("upgrade 2")
    assert sh.running("agent", 3) == [1, 2, 3]
    sh("job stop agent")


def test_a_service_keeps_its_newest_output(logs):
    with booted(logs, disk_size=128 << 20) as sh:
        sh("run --job --name chatty --restart always 'seq 1500000; sleep 9999'")
        sh.until(lambda: sh.cluster.exec(1, "job logs --tail-bytes 8 chatty").text.endswith("1500000\n"), "it has written 10 MB")
        assert "keeps only its newest output" in sh("job logs chatty > /tmp/kept", status=1)
        first = int(sh("sed -n 2p /tmp/kept"))
        assert 900000 < first < 1150000  # 3 to 4 MiB are left
        assert sh("sed 1d /tmp/kept | sha256sum") == sh(f"seq {first} 1500000 | sha256sum")


def test_a_task_waits_for_space_and_loses_no_output(logs):
    with booted(logs, disk_size=64 << 20) as sh:
        sh("run --job --wait --name first true; job attempts first")
        available = "$(df /data | awk 'NR == 2 { print $4 }')"  # a large write that fails would give its space back later
        sh(f"dd if=/dev/zero of=/data/fill bs=64k count=$(({available} / 64 - 16)) && for i in $(seq 999); do "
           f"[ {available} -le 48 ] && break; dd if=/dev/zero of=/data/fill$i bs=32k count=1; done; [ $i != 999 ]")
        sh("run --job --name loud --node 1 seq 300000; run --job --name brief --node 2 seq 30000")
        sh("run --job --name stopped --node 3 seq 300000")
        sh("run --job --name service --node 3 --restart always 'seq 300000; barrier wrote 2; sleep 9999'")
        sh.until(lambda: all("waits for /data" in sh(f"job why {job}") for job in ("loud", "brief", "stopped")), "they wait")
        sh("barrier wrote 2; job stop stopped service")
        assert "incomplete" in sh("job logs stopped > /dev/null", status=1)
        sh("rm /data/fill*; job wait loud brief")
        assert sh("job logs loud | wc -l; job logs brief | wc -l; job logs loud > /dev/null") == "300000\n30000\n"
        sh.until(lambda: sh.cluster.exec(1, "job attempts stopped").status == 0, "the history is stored")


def test_a_job_is_held_changed_requeued_and_signalled(sh):
    sh("run --job --name gate --hold --begin +1d 'trap \"echo usr1\" USR1; echo up $SHOAL_ATTEMPT; while :; do sleep 1; done'")
    sh("run --job --name rescue --after-failure gate true; run --job --name watch --after-start gate true")
    assert [job["waits_for"] for job in sh.json("job list --last 3", 2)] == ["held", "dependency", "dependency"]
    assert "no task is running" in sh("job signal gate USR1", status=1)
    sh("job release gate")
    assert sh.json("job why gate")["expected_start"] == sh.json("job show gate")["begin"] > 0
    sh("job update gate --begin now --timeout 1h; job wait watch")
    sh.until(lambda: sh("job logs gate") == "up 1\n", "it has its handler")
    sh("job requeue gate", 3)
    sh.until(lambda: sh("job logs gate") == "up 2\n", "it runs again")
    sh.until(lambda: sh("job signal --to first gate USR1 >/dev/null 2>&1 && echo sent; true", 2), "it is signalled")
    sh.until(lambda: sh("job logs gate") == "up 2\nusr1\n", "the handler has run")
    assert "timed out" in sh("job update gate --timeout 1s; job wait gate", status=1)
    sh("job wait rescue")


def test_a_task_is_warned_of_its_time_limit(sh):
    sh("run --job --name warned --timeout 2h --warn USR2@1h:first 'trap \"exit 0\" USR2; echo up; while :; do sleep 1; done'")
    sh.until(lambda: sh("job logs warned") == "up\n", "it has its handler")
    sh("job update warned --timeout 3601s; job wait warned")


def test_a_schedule_changes(sh):
    sh("run --job --name yearly --cron @annually echo old; job update yearly --cron '0 */24 29 2 *' echo new")
    job = sh.json("job show yearly")
    assert (job["cron"], job["command"], job["waits_for"]) == ("0 */24 29 2 *", "echo new", "schedule")
    sh("job stop yearly")


def test_partitions_limits_and_usage(sh):
    sh("job partition third require=node=3 time=1h max-time=2h; job limit admin running=1")
    assert "invalid max-time 'soon'" in sh("job partition third max-time=soon", status=2)
    assert "above that of its partition" in sh("run --job --partition third --timeout 3h true", status=1)
    sh("job limit admin running=none; run --job --name parted --partition third -n 2 --wait true")
    job = sh.json("job show parted", 2)
    assert (job["timeout_ms"], [task["node"] for task in job["tasks"]]) == (3600000, [3, 3])
    assert re.search(r"^third +no +1 +1:00:00 +2:00:00 +node=3 +all$", sh("job partitions"), re.M)
    assert sh.json("job usage --since 1h")[0]["finished"] > 0 and "admin" in sh("job usage; job partition --remove third")
