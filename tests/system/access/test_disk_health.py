"""Where a disk's warning appears."""
import json

from access_clients import HANG_S, Api, shell
from clusters import booted

SPARE, RELIABILITY = 1, 4


def test_an_nvme_warning_reaches_events_metrics_and_the_api():
    extra = ["-blockdev", "driver=null-co,node-name=ssd,read-zeroes=on",
             "-device", f"nvme,id=ssd,drive=ssd,serial=tired,smart_critical_warning={SPARE}"]
    with booted("test_disk_health", 2, node_settings={"2": {"extra": extra}}) as cluster:
        def await_text(read, text):
            cluster.wait_until(lambda: text in str(read()), text, HANG_S)

        await_text(lambda: shell(cluster, "events --node 2"), "disk1 (tired) reports: few spare blocks")
        cluster.qmp(2, "qom-set", path="/machine/peripheral/ssd", property="smart_critical_warning", value=RELIABILITY)
        assert "disk1: warning (failure predicted), 50 C, 0% worn" in shell(cluster, "disk list", 2)
        rows = json.loads(shell(cluster, "disk list --json", 2))
        assert [(row["health"], row["temperature_celsius"]) for row in rows] == [("unknown", None), ("warning", 50)]
        await_text(lambda: shell(cluster, "events --node 2"), "reports: failure predicted")
        other = Api(cluster, 1)
        await_text(lambda: [row for row in other("GET", "/v1/disks") if row["node"] == 2], "failure predicted")
        metrics = set(Api(cluster, 2)("GET", "/metrics").splitlines())
        assert {"shoal_disks_with_warnings 1", 'shoal_disk_warning{disk="disk1",serial="tired"} 1',
                'shoal_disk_temperature_celsius{disk="disk1",serial="tired"} 50'} <= metrics
        assert shell(cluster, "events").count("reports:") == 2
