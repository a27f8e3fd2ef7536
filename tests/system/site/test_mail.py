"""Mail about jobs, from three nodes to aiosmtpd. They share a network namespace that has nothing else."""
import re
import shlex
import ssl
from pathlib import Path

import pytest
from access_clients import Visitor, ok
from job_cluster import NODES, Shell, booted
from mail_relay import HOST, PASSWORD, USER, Relay, make_certificates
from namespaces import needs_namespaces, own_network

pytestmark = needs_namespaces

TIME = r"\d\d:\d\d:\d\d"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certificates")
    make_certificates(folder)
    return folder


@pytest.fixture(scope="module")
def sh(request, certificates):
    with own_network(request), booted("test_mail", outbound=True) as shell:
        for name in ("ca", "stranger"):
            for line in (certificates / f"{name}.pem").read_text().splitlines():
                shell(f"echo {line} >> /tmp/{name}.pem")
        yield shell


@pytest.fixture(scope="module")
def ann(sh, tmp_path_factory):
    visitor = Visitor(sh.cluster, tmp_path_factory.mktemp("ann"))
    ok(sh.cluster.ssh(1, "access add-key ann --role account", visitor.public))
    return visitor


@pytest.fixture
def relay(sh, certificates):
    made = Relay(certificates)
    yield made
    made.stop()
    sh("access mail off")


def configure(sh, relay, options="--security none", password=PASSWORD):
    sh(f"echo '{password}' | access mail relay {HOST}:{relay.port} --domain site.test {options}")


def submit(sh, options, command="true", node=1):
    return int(sh(f"cd /data; sbatch --parsable -o /dev/null {options} --wrap {shlex.quote(command)}", node))


def await_subjects(sh, relay, to, *patterns):
    """They must be all that this address gets."""
    sh.until(lambda: len(relay.subjects(to)) >= len(patterns) and not any(
        waiting["to"] == to for waiting in sh.json("access mail queue")), f"{to} has {len(patterns)} mails")
    assert re.fullmatch("\n".join(patterns), "\n".join(relay.subjects(to))), relay.subjects(to)


def senders(sh):
    """Each node has a listener of the same name. So has the server of an SSH session."""
    return sum(process["command"] == "access" for process in sh.json("ps -a")) - len(NODES)


def test_without_a_relay_the_options_only_warn(sh):
    text = sh("cd /data; sbatch -H --mail-type=END,BOGUS --mail-user='Your Address' --wrap true")
    job = re.fullmatch(r"Submitted batch job (\d+)\n.*--mail-type has no effect: no mail relay.*\n.*--mail-user .*\n", text)[1]
    assert "MailType" not in sh(f"scontrol show job {job}")
    assert "no mail relay" in sh(f"scontrol update JobId={job} MailType=END", status=1)
    assert "no mail is sent" in sh(f"scancel {job}; run --job --wait --mail-type end true")
    assert "no mail relay" in sh("access mail status", status=1)
    assert ".shoal/jobs/m/" not in sh("keys .shoal/jobs/") and not senders(sh)


def test_tls_is_verified_and_never_left_out(sh, relay):
    def attempt(options, status, **password):
        configure(sh, relay, options, **password)
        return sh("access mail test bob", status=status)

    trusting = "--authority /tmp/ca.pem"
    assert "needs --authority" in sh(f"access mail relay {HOST} --domain site.test", status=2)
    assert "need TLS" in sh(f"access mail relay {HOST} --domain site.test --security none --user x", status=2)
    assert "cannot connect" in attempt(trusting, 1)
    relay.start("none")
    assert "does not offer STARTTLS" in attempt(trusting, 1)
    relay.start("starttls", "elsewhere")
    assert "certificate is rejected: IP address mismatch" in attempt(trusting, 1)
    relay.start("starttls", logs_in=True)
    assert "certificate is rejected" in attempt("--authority /tmp/stranger.pem", 1)
    assert ": 530 " in attempt(trusting, 1)
    assert ": 535 " in attempt(f"{trusting} --user {USER}", 1, password="wrong")
    assert not relay.mails
    assert "250 Queued" in attempt(f"{trusting} --user {USER}", 0)
    relay.start("tls", newest=ssl.TLSVersion.TLSv1_2, logs_in=True, without=["PLAIN"])
    assert "250 Queued" in attempt(f"{trusting} --user {USER} --security tls --from hpc@it.test", 0)
    assert relay.subjects("bob@site.test") == ["Test mail from Shoal"] * 2
    assert [envelope.mail_from for envelope, _ in relay.mails] == ["shoal@site.test", "hpc@it.test"]


def test_an_account_gets_one_mail_for_an_array_and_cannot_read_the_password(sh, relay, ann):
    relay.start("starttls", logs_in=True)
    configure(sh, relay, f"--authority /tmp/ca.pem --user {USER}")
    script = r"#!/bin/sh\n#SBATCH --mail-type=begin\n#SBATCH --mail-type=fail -a 0-3 -J sweep\nexit $SLURM_ARRAY_TASK_ID\n"
    job = int(ok(ann(f"printf '{script}' | sbatch --parsable")))
    summary = rf"Slurm Array Summary Job_id={job}_\* \({job}\) Name=sweep"
    await_subjects(sh, relay, "ann@site.test", f"{summary} Began", rf"{summary} Failed, Mixed, ExitCode \[0-3\]")
    assert "Of 4 elements, 1 have succeeded and 3 have failed." in relay.mails[-1][1].get_content()
    assert "MailUser=ann MailType=BEGIN,FAIL\n" in sh(f"scontrol show job {job}_0")
    sh.until(lambda: senders(sh) == 1, "there is one sender")
    assert PASSWORD in sh(r"get .shoal/access/mail-relay | tr '\0' ' '")
    seen = ann("get .shoal/access/mail-relay; access mail status; access mail off; get .shoal/mail-relay; events; ps")
    assert PASSWORD.encode() not in seen.stdout + seen.stderr and seen.stderr.count(b"needs the admin role") == 3
    assert PASSWORD not in sh("access mail status; events; log")


def test_the_commands_and_the_types(sh, relay):
    relay.start()
    configure(sh, relay)
    sh("srun --mail-type=END --mail-user=s -J step sh -c 'exit 3'", status=3)
    await_subjects(sh, relay, "s@site.test", rf"Slurm Job_id=\d+ Name=step Ended, Run time {TIME}, \w+, ExitCode \d")
    assert "this is a step" in sh("salloc -Q --mail-type=BEGIN srun --mail-type=END true")
    await_subjects(sh, relay, "root@site.test", rf"Slurm Job_id=\d+ Name=interactive Began, Queued time {TIME}")

    job = submit(sh, "-H -J long --mail-type=ALL --mail-type=NONE", "sleep 999")
    assert "MailType" not in sh(f"scontrol show job {job}")
    dependent = submit(sh, f"-d afterok:{job} --mail-type=INVALID_DEPEND --mail-user=d")
    assert "invalid mail-user" in sh(f"scontrol update JobId={job} MailUser='a@b> NOTIFY=NEVER'", status=1)
    sh(f"scontrol update JobId={job} MailType=ALL MailUser=u@other.test; scontrol release {job}")
    sh.running(job, 1)
    sh(f"scontrol requeue {job}")
    sh.until(lambda: len(relay.subjects("u@other.test")) == 3, "it has begun again")
    sh(f"scancel {job}")
    await_subjects(sh, relay, "u@other.test", *(f"Slurm Job_id={job} Name=long {rest}" for rest in (
        f"Began, Queued time {TIME}", f"Requeued, Run time {TIME}", f"Began, Queued time {TIME}",
        f"Ended, Run time {TIME}, CANCELLED, ExitCode 0")))
    await_subjects(sh, relay, "d@site.test", f"Slurm Job_id={dependent} Name=wrap Invalid dependency")

    sh("run --job --timeout 4s --mail-type time_limit_50,time_limit,fail --mail-user t sleep 999")
    await_subjects(sh, relay, "t@site.test", f".* Reached 50% of time limit, Run time {TIME}",
                   f".* Reached time limit, Run time {TIME}", f".* Failed, Run time {TIME}, TIMEOUT, ExitCode 0")
    assert "Invalid --mail-type specification: SOON" in sh("sbatch --mail-type=END,SOON --wrap true", status=1)
    assert "--mail-user takes" in sh("sbatch --mail-type=END --mail-user='<you@x>' --wrap true", status=1)
    sh("sbatch -QW -o /dev/null --mail-type=END --wrap true")
    await_subjects(sh, relay, "root@site.test", ".* Began.*", ".* Name=wrap Ended.*")


def test_a_name_stays_text(sh, relay):
    relay.start()
    configure(sh, relay)
    # With the right length, a line of the body begins with the dots.
    names = ["=?UTF-8?Q?x=0D=0ABcc:_y?=", "Größe  🐟 " * 12 + "x", "." * 200]
    for name in names:
        escaped = "".join(chr(byte) if byte < 128 else f"\\{byte:o}" for byte in name.encode())
        sh(f"sbatch -QW -o /dev/null --mail-type=BEGIN -J \"$(printf '{escaped}')\" --wrap true")
    await_subjects(sh, relay, "root@site.test", *(f".* Name={re.escape(name)} Began.*" for name in names))
    for name, (_, mail) in zip(names, relay.mails):
        assert f"Name={name} Began" in mail.get_content() and len(mail.keys()) == 9


def test_a_refused_address_blocks_no_other(sh, relay):
    relay.start()
    configure(sh, relay)
    submit(sh, "--mail-type=BEGIN,END --mail-user=full,denied,unknown,good")
    await_subjects(sh, relay, "good@site.test", ".* Began.*", ".* Ended.*")
    assert sorted(waiting["to"] for waiting in sh.json("access mail queue")) == ["denied@site.test"] * 2 + ["full@site.test"] * 2
    sh.until(lambda: "@site.test was " in sh("access mail status"), "the error is shown")
    del relay.refusals["full"]
    await_subjects(sh, relay, "full@site.test", ".* Began.*", ".* Ended.*")
    assert sh("access mail drop ann; access mail drop admin") == "Deleted 0 waiting mails.\nDeleted 2 waiting mails.\n"


def test_mail_outlasts_a_rejected_sender_and_a_quota(sh: Shell, relay: Relay) -> None:
    relay.refusals = {"early": "550 5.1.0 <shoal@site.test>: Sender address rejected: User unknown"}
    relay.data_refusals = {"late": "554 5.2.0 SendAsDeniedException", "daily": "550 5.4.5 Daily user sending quota exceeded"}
    relay.start()
    configure(sh, relay)
    submit(sh, "--mail-type=END --mail-user=early,late,daily")
    sh.until(lambda: len(relay.refused) == 3, "the relay has rejected each mail")
    relay.refusals, relay.data_refusals = {}, {}
    configure(sh, relay)
    for name in "early", "late", "daily":
        await_subjects(sh, relay, f"{name}@site.test", ".* Ended.*")


def test_an_account_with_a_domain_gets_mail_at_its_name(sh: Shell, relay: Relay, tmp_path: Path) -> None:
    carol = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key carol@ad.test --role account", carol.public))
    relay.start()
    configure(sh, relay)
    assert "has taken the mail for carol@ad.test:" in sh("access mail test carol@ad.test")
    ok(carol("sbatch -QW -o /dev/null --mail-type=END --wrap true"))
    await_subjects(sh, relay, "carol@ad.test", "Test mail from Shoal", ".* Ended.*")


def test_a_flood_is_cut_and_combined_and_delays_no_colleague(sh, relay, ann):
    configure(sh, relay)
    many = ",".join(["flood"] * 8)
    flood = f"sbatch -QH -a 1-230 -o /dev/null --mail-type=END,ARRAY_TASKS --mail-user={many} --wrap true"
    ok(ann(f"{flood}; id=$(squeue -h -u ann -o %F | head -1); scancel \"$id\"_[1-229]; scontrol release $id; job wait $id; true"))
    submit(sh, "-W --mail-type=END")
    sh.until(lambda: "cannot connect" in (sh.json("access mail status")["last_error"] or ""), "the error is shown")
    kept = sh.json("access mail status")["waiting"] - 2
    assert 1600 < kept <= 1680, "mail that was sent in the last 5 s may still count"
    relay.start()
    configure(sh, relay)
    sh.until(lambda: sh.json("access mail status")["waiting"] == 0, "the queue is empty")
    assert [envelope.rcpt_tos for envelope, _ in relay.mails].index(["root@site.test"]) <= 1
    assert len(relay.mails) < 110 and "Slurm Digest of" in relay.subjects("flood@site.test")[-1]
    text = "".join(mail.get_content() for _, mail in relay.mails)
    assert text.count("Slurm Array Task") == kept and text.count("mail was dropped") == 1
    ok(ann("sbatch -QW -o /dev/null --mail-type=END --wrap 'sleep 6'"))  # until the scheduler has recounted
    await_subjects(sh, relay, "ann@site.test", ".* Ended.*")


def test_mail_outlasts_a_stalled_relay_and_the_loss_of_each_node(sh, relay):
    relay.stalls = True
    relay.start()
    configure(sh, relay)
    jobs = [submit(sh, "-W --mail-type=END") for _ in range(3)]
    sh.until(lambda: relay.stalled, "the sender waits for an answer")
    relay.stalls = False
    for node in NODES:  # one has the sender, and one the scheduler
        sh.cluster.restart(node)
        sh.cluster.wait_shell(node)
        sh.all_ready()
    jobs.append(submit(sh, "-W --mail-type=END"))
    sh.until(lambda: {int(re.search(r"id=(\d+)", subject)[1]) for subject in relay.subjects("root@site.test")} == set(jobs),
             "each job's mail has arrived")
    sh("access mail off")
    sh.until(lambda: not senders(sh), "the sender has ended")
