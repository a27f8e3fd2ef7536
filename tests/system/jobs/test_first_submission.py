"""The first submission to a cluster creates the directories of all jobs."""
from access_clients import Visitor, ok
from job_cluster import booted


def test_an_account_submits_first(tmp_path):
    with booted("test_first_submission") as sh:
        ann = Visitor(sh.cluster, tmp_path)
        ok(sh.cluster.ssh(1, "access add-key ann --role account", ann.public))
        assert ok(ann("umask 077; sbatch -QW -o out --wrap 'echo ran' && cat out")) == "ran\n"
        assert sh("stat -c %a:%u /data/.jobs /data/.jobs/blobs") == "755:0\n711:0\n"
