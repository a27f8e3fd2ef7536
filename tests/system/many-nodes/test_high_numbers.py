"""The cluster service and host names on nodes with high numbers."""
import re

from limits import HANG_S

NUMBERS = [1, 65, 256, 1000]
MACHINES = range(1, len(NUMBERS) + 1)


def say(cluster, machine, command):
    result = cluster.exec(machine, command, limit=HANG_S)
    assert result.status == 0, (command, result)
    return result.text


def test_each_node_calls_each_other_by_number_and_by_name(numbered):
    for machine in MACHINES:
        for number in NUMBERS:
            assert say(numbered, machine, f"on {number} hostname; on node{number} hostname") == f"node{number}\n" * 2


def test_a_name_leads_to_the_address_of_its_node(numbered):
    for machine, number in zip(MACHINES, NUMBERS):
        assert f"10.0.0.{machine}" in say(numbered, 2, f"on node{number} ifconfig")
        assert "1 of 1 answered" in say(numbered, 3, f"ping -c 1 node{number}")


def test_the_sdk_lists_all_nodes(numbered):
    assert [int(n) for n in re.findall(r"node (\d+): up", say(numbered, 2, "/example/nodes"))] == NUMBERS


def test_a_number_above_the_limit_is_refused(numbered):
    for command in ("on 1001 true", "nodes promote 1001", "on 999 true"):
        assert numbered.exec(1, command, limit=HANG_S).status != 0


def test_the_lock_of_a_lost_node_is_released_and_the_node_returns(numbered):
    numbered.type(4, "lock door -- sleep 1000\n")
    numbered.wait_until(lambda: "door" in say(numbered, 1, "lock --list"), "node 1000 holds the lock", HANG_S)
    numbered.kill(4)
    assert say(numbered, 2, "lock door -- echo mine") == "mine\n"
    numbered.power_on(4)
    numbered.wait_quorum([4], HANG_S)
    numbered.wait_until(lambda: numbered.exec(3, "on 1000 hostname").text == "node1000\n", "node 1000 is back", HANG_S)
