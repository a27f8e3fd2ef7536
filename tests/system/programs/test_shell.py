"""One machine: the shell on its console, the agent on its second line, servers that die and come back."""
import re

import pytest

from shell_machine import Machine

pytestmark = pytest.mark.gate


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    with Machine(tmp_path_factory.mktemp("machine")) as one:
        one.connect()
        yield one


@pytest.mark.parametrize("command, status, says", [
    ("echo hello", 0, "hello\n"),
    ("echo 'a  b' \"c $? d\" e\\ f", 0, "a  b c 0 d e f\n"),
    ("false", 1, ""),
    ("echo a > private; chmod 600 private; echo b > public; cp public private; stat -c %a private", 0, "600\n"),
    ("(cd $(mktemp -d); echo a > a; echo old > b; ln -s b l; ln b h; cp a l; readlink l; cat b; echo c > c; cp c b; cat h)", 0,
     "b\na\nc\n"),
    ("(cd $(mktemp -d); echo a > a; mkdir d; for o in '' -f -r -i --parents; do echo old > d/a; chmod 660 d/a; ln -f d/a h; "
     "echo y | cp $o a d 2> /dev/null; cat h; stat -c %a d/a; done; echo old > h; echo n | cp -i a h 2> /dev/null; cat h)", 0,
     "a\n660\n" * 5 + "old\n"),
    ("(cd $(mktemp -d); echo a > a; chmod 600 a; echo b > b; ln b h; cp -p a b; stat -c %a h; "
     "chmod 644 a; cp --remove-destination a b; stat -c '%a %h' b)", 0, "600\n600 1\n"),
    ("(cd $(mktemp -d); echo a > a; ln -s none l; cp a l; echo $?; cp -f a l; cat l; ls)", 0,
     "cp: can't write through the link 'l': No such file or directory\n1\na\na\nl\n"),
    ("(cd $(mktemp -d); echo a > a; ln -s a l; cp a l; cat a; mkfifo p; cat p & cp a p; wait)", 0,
     "cp: 'a' and 'l' are the same file\na\na\n"),
    ("(cd $(mktemp -d); echo a > a; echo b > b; ln -s b l; ln -s b m; install a l; cp --remove-destination a m; cat b)", 0, "b\n"),
    ("(cd $(mktemp -d); mkdir d; echo a > d/a; mkfifo d/p; ln -s a d/l; cp -a d e && [ \"$(stat -c %y d/a d)\" = \"$(stat -c %y e/a e)\" ])",
     0, ""),
    ("(cd $(mktemp -d); mkdir sort; hash sort && echo known)", 0, "known\n"),
    ("exit 7", 7, ""),
    ("date -d 2028-02-29 +%F; date -d '2027-03-01 00:30 +0100' +%F; date -d @0 +%F", 0, "2028-02-29\n2027-02-28\n1970-01-01\n"),
    ("date +%s%N | wc -c", 0, "20\n"),
    ("true && echo yes || echo no", 0, "yes\n"),
    ("false && echo yes || echo no", 0, "no\n"),
    ("false; echo $?", 0, "1\n"),
    ("A=1; echo $A${A}x$B.", 0, "11x.\n"),
    ("export COLOR=blue; env | grep COLOR", 0, "COLOR=blue\n"),
    ("echo one > /tmp/t; echo two >> /tmp/t; cat < /tmp/t; rm /tmp/t", 0, "one\ntwo\n"),
    ("cat /nope 2> /tmp/e; cat /tmp/e", 0, "cat: can't open '/nope': No such file or directory\n"),
    ("cat /nope 2>&1 | wc -l", 0, "1\n"),
    ("echo out 2> /tmp/e >&2; cat /tmp/e; echo gone >&2 | wc -c > /tmp/e; cat /tmp/e", 0, "out\ngone\n0\n"),
    ("ls /nope > /tmp/e 2>&1 > /tmp/f; wc -l < /tmp/e; wc -l < /tmp/f; rm /tmp/e /tmp/f", 0, "1\n0\n"),
    ("seq 5 | sort | head -n 2", 0, "1\n2\n"),
    ("seq 100000 | wc", 0, "   100000    100000    588895\n"),
    ("mkdir /tmp/g; cd /tmp/g; echo 1 > a.x; echo 2 > b.x; echo 3 > c.y; echo *.x '*.x' *.z; cd /; rm -r /tmp/g", 0,
     "a.x b.x *.x *.z\n"),
    ("pwd > /tmp/p; cat /tmp/p", 0, "/tmp\n"),
    ("jobs | wc -l", 0, "0\n"),
    ("cd; pwd; date +%Z; export A=1; export | grep ^A=", 0, "/tmp\nUTC\nA=1\n"),
    ('[ "$(hostname)" = "$(uname -n)" ] && [ "$(nproc)" -ge 1 ] && ps aux | grep -c names', 0, "1\n"),
    (r"printf '\357\273\277BEGIN {\r\n print 1 \\\r\n 2\r\n}\r\n' > s; awk -f s", 0, "12\n"),
    ("sh -c 'echo $1 $#' name word", 0, "word 1\n"),
    ("echo 'echo script $1' > /tmp/s; /tmp/s here", 0, "script here\n"),
    ("sh -c 'kill $$'; echo $?", 0, "Terminated\n143\n"),
    ("mkdir /tmp/m; echo > /tmp/a; echo > /tmp/b; mv /tmp/a /tmp/b /tmp/m; ls /tmp/m; rm -r /tmp/m", 0, "a\nb\n"),
    ("jobs | true; seq 9 | jobs; echo alive", 0, "alive\n"),
    ("sleep 0 & wait; echo done", 0, "done\n"),
    ("sleep 100 & kill %1; wait 1 2> /dev/null; echo $?", 0, "143\n"),
    ("if false; then echo no; else for n in 1 2; do echo $((n * 7)); done; fi", 0, "7\n14\n"),
    ("f() { cat <<END\n$(echo $1 | tr a-z A-Z)\nEND\n}; f up", 0, "UP\n"),
    (r"printf '\357\273\277if true\r\nthen echo a \\\r\n b\r\nfi\r\n' > s; sh s; . s; ./s", 0, "a b\n" * 3),
    (r"printf '\357\273\277#!/usr/bin/env lua\r\nprint(arg[1])\r\n' > s; ./s hello", 0, "hello\n"),
    (r"echo 'one  two' | sed 's/\(\w\+\)\s\+\(.*\)/\2 \1/' | awk '{print toupper($1)}'", 0, "TWO\n"),
    ("mkdir t u; echo x > t/f; ln -s f t/l; chmod 640 t/f; touch -d @1000 t/f; tar cz t | tar xz -C u; "
     "stat -Lc '%a %Y %s' u/t/l; rm -r t u", 0, "640 1000 2\n"),
    ("mkdir t; echo new | tee t/f > t/g; tar cf t.tar t; echo old > t/f; ln t/f t/h; ln -sf h t/g; tar xf t.tar; "
     "cat t/f t/g t/h; rm -r t t.tar", 0, "new\nnew\nold\n"),
    ("mkdir t; touch t/f; printf 'y\\nn\\nn\\n' | rm -ri t 2> /dev/null; rm -rv t", 0, "removed 't/f'\nremoved directory: 't'\n"),
    ("cat <(echo substituted) > /dev/stderr", 0, "substituted\n"),
    ("mkfifo fifo; echo named > fifo & cat fifo; rm fifo", 0, "named\n"),
    ("timeout 1 sleep 100; hash ls && echo known", 0, "Terminated\nknown\n"),
    ("ln -s /bin/top /tmp/top; env /tmp/top | grep -c ^up; rm /tmp/top", 0, "1\n"),
    ("hash /dev/null", 0, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  /dev/null\n"),
])
def test_commands(machine, command, status, says):
    assert machine.run(command) == (status, says)


@pytest.mark.parametrize("command, status, says", [
    ("nonsense", 127, "nonsense: not found"),
    ("/tmp/nonsense", 127, "not found"),
    ("echo 'a", 2, "unterminated quoted string"),
    ("echo |", 2, "unexpected end of file"),
    ("| wc", 2, 'unexpected "|"'),
    ("true &&", 2, "unexpected end of file"),
    ("echo >", 2, "unexpected end of file"),
    ("echo x > /bin/y", 1, "Read-only"),
    ("cat /etc", 1, "Is a directory"),
    ("sh /etc", 126, "Is a directory"),
    ("sh /bin/ls", 126, "build it with the SDK's shoal-cc"),
    ("echo '#!/bin/bash' > b; ./b", 127, "the interpreter /bin/bash is not installed"),
    (". /etc", 126, "Is a directory"),
    ("head -n x /etc/supervisor.conf", 1, "invalid number 'x'"),
    ("date now", 1, "invalid date"),
    *((command, 1, "invalid date") for command in
      ("date -s 2027-02-30", "date -d '2027-04-31 12:00 +0100'", "date -D '%F %z' -d '2027-02-29 +0100'", "touch -t 202702300000 f")),
    ("echo >&3", 1, "Bad file descriptor"),
    ("on two true", 125, "'two' is not a node"),
    pytest.param(f"echo {'a' * 70000}", 126, "a command is at most 65536 bytes", id="a command of 70000 bytes"),
    ("cd /nope", 2, "No such file"),
    ("kill", 2, "expected"),
    ("kill 0.4242", 1, "no such process; `ps` lists them"),
    ("on", 2, "expected: on NODE PROGRAM"),
    ("lock x", 2, "expected: lock"),
    ("run -n 0 true", 2, "invalid count '0'"),
    ("lock --delay 100 x -- true", 2, "'100' is not a number from 0 to 60; expected: lock"),
    ("sem x 99999999999999999999999 -- true", 2, "is not a number from 1 to"),
    ("exit x", 2, "Illegal number"),
    *((f"{writer} > /dev/full", 1, "No space left") for writer in
      ("echo x", "ls /bin", "seq 3", "date", "env", "wc /dev/null", "awk 'BEGIN {print 1}'", "help", "sqlite3 :memory: 'select 1'")),
])
def test_errors_say_what_was_expected(machine, command, status, says):
    actual, text = machine.run(command)
    assert actual == status and says in text, text


def test_examples_of_help(machine):
    """Those that need no other machine work; none names a command that is not there."""
    alone = {"nodes", "allow", "on", "run", "placements", "lock", "sem", "barrier", "elect", "txn", "put", "get", "keys", "del", "key",
             "raft", "ping", "fs", "access", "image", "events"}
    examples = machine.output("help --examples").splitlines()
    assert len(examples) > 40
    for example in examples:
        status, text = machine.run(example)
        assert "not found" not in text and "is not known" not in text, f"{example}: {text}"
        if alone.isdisjoint(command.split()[0] for command in example.split(" | ")):
            assert status == 0, f"{example}: status {status}\n{text}"


def test_large_data_through_pipes_and_files(machine):
    machine.output("seq 120000 > /tmp/big")
    direct = machine.output("hash /tmp/big").split()[0]
    piped = machine.output("cat /tmp/big | cat | cat | hash").split()[0]
    assert direct == piped
    machine.output("rm /tmp/big")


def test_full_tmp_is_an_error_and_frees_again(machine):
    status, text = machine.run("cat /dev/zero > /tmp/full")
    assert status != 0 and text
    machine.output("rm /tmp/full; echo again > /tmp/full; rm /tmp/full")


def test_cancel(machine):
    machine.start("echo started; sleep 1000")
    while not machine.events:
        machine.receive()
    machine.connect()
    assert machine.run("echo back") == (0, "back\n")
    assert "sleep" not in machine.output("ps")


def test_input_waits_for_a_reader_that_is_busy(machine):
    """More than all queues of the line hold."""
    first = machine.start("sleep 2")
    second = machine.start(f"echo {'a' * 60000} | wc -c")
    assert machine.finish(first) == (0, "")
    assert machine.finish(second) == (0, "60001\n")


def test_a_command_that_was_cut_short_on_the_line_is_given_up(machine):
    for start in (b"\x02 4000 1000\necho only this of it arrives", b"\x02 4000 10", b"\x02", b"\x02 9 \x02 x\x02"):
        machine.start("true")
        machine.line.sendall(start)
        machine.connect()
        assert machine.run("echo back") == (0, "back\n")


def test_many_background_programs_run_and_the_shell_goes_on(machine):
    status, text = machine.run("sleep 100 & " * 30 + "jobs | wc -l; kill %1; wait %1; echo alive")
    assert "not started" not in text
    assert status == 0 and text.endswith("alive\n")
    assert machine.run("sleep 0; echo back") == (0, "back\n")


def test_output_is_not_held_back_by_what_stays_behind(machine):
    assert machine.run("sleep 1000 & echo started") == (0, "started\n")


def test_no_process_is_left(machine):
    machine.output("while ps | grep -q ' sleep '; do :; done")  # a killed process ends when it next gets the CPU
    rows = machine.output("ps").splitlines()[1:]
    names = {row.split()[-2] for row in rows}
    assert {"shell", "agent"} <= names <= {"shell", "agent", "ps", "sh"}, rows


def test_numbers_of_servers_and_shells_are_those_of_ps(machine):
    services = {row[0]: row[1] for row in re.findall(r"^(\w+) +running +([\d.]+) ", machine.output("service"), re.M)}
    listed = dict(re.findall(r"^([\d.]+) +here .* (\w+) +running$", machine.output("ps -a"), re.M))
    assert len(services) > 5 and all(listed[number] == name for name, number in services.items())
    machine.type("echo the number is $$\n")
    machine.expect(r"the number is \$\$")
    serial = int(machine.expect(r"the number is \d+\n").split()[-1]) % 10000000
    assert re.search(rf"^\d+\.{serial} +here .* shell +running$", machine.output("ps"), re.M)
    assert machine.run(f"kill {services['names']}") == (
        1, f"kill: {services['names']}: the node's supervisor runs it; `service stop NAME` ends it\n")


@pytest.mark.parametrize("service", ["serial0", "console", "process", "names"])
def test_servers_come_back(tmp_path, service):
    with Machine(tmp_path) as one:
        one.expect(r"\$ ")
        one.type(f"service stop {service}\r")
        if service == "names":
            one.type("\r")  # finds out, ends, and is started again
            one.expect("this shell ends")
        if service in ("names", "console"):
            one.expect("Shoal on")
        one.expect(r"\$ ")
        one.type("echo good\\ again; ls / | wc -l\r")
        one.expect(r"good again\n12\n")
        one.type("service | grep 'killed'\r")
        assert re.search(rf"{service} +running", one.expect(r"killed \(15\)"))


def test_a_running_child_outlives_the_process_server(tmp_path):
    with Machine(tmp_path) as one:
        one.expect(r"\$ ")
        one.type("sh -c 'sleep 2; exit 9' &\r")
        one.expect(r"\[1\]")
        one.type("service stop process\r")
        one.type("wait %1; echo status=$?\r")
        one.expect("status=9\n")


def test_interrupt_on_the_console(tmp_path):
    with Machine(tmp_path) as one:
        one.expect(r"\$ ")
        one.type("(echo up$((1 + 1)); sleep 1000; true) | cat\r")
        one.expect(r"up2\n")  # the job has the terminal; a ^C before that goes to the shell
        one.type("\x03")
        one.expect(r"\^C\n.*\$ ")
        one.type("echo status=$?\r")
        one.expect("status=130\n")
        one.type("(echo up$((1 + 2)); sleep 1000; true); echo not\\ this; echo nor\\ this\r")
        one.expect(r"up3\n")
        one.type("\x03")
        assert "not this" not in one.expect(r"\^C\n.*\$ ")
        one.type("cat\rline\r")
        one.expect(r"line\n+line\n")
        one.type("\x04")
        one.expect(r"\$ ")


def test_editing_on_the_console(tmp_path):
    with Machine(tmp_path) as one:
        one.expect(r"\$ ")
        one.type("stty -echo\r")
        one.expect(r"-echo\n.*\$ ")
        one.type("ech\t a b\x7fc\r")
        one.expect(r"\na c\n")
        one.type("\x1b[A\r")
        one.expect(r"\na c\n")
        one.type("cat /etc/supervisor\t | head -n 1\r")
        one.expect("# What a node runs")


def test_run_instead_of_asking(tmp_path):
    with Machine(tmp_path, "run=echo ran && false") as one:
        one.expect("ran\n")
        assert one.process.wait(timeout=60) == 1 << 1 | 1
