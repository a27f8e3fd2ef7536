"""Who votes: five machines, from growing by themselves to what a person changes, all from the shell."""
import re

from clusters import booted
from shoalcluster.paths import ClusterError
from limits import HANG_S

ALL = (1, 2, 3, 4, 5)
ROW = re.compile(r"^\s*(\d+)\*?\s+\S+\s+(up|down|removed)\s+(leader|voter|learner)\s.* ago +\d+% +\d+ +\S+  (.*)$", re.M)


class Five:
    """The first voters' numbers are those of their machines; the fourth and fifth get theirs as they come."""

    def __init__(self, cluster):
        self.cluster = cluster
        for node in ALL:
            cluster.wait_shell(node, HANG_S)
        cluster.wait_quorum(ALL, HANG_S)

    def run(self, node, command):
        return self.cluster.exec(node, command, limit=HANG_S)

    def done(self, node, command):
        result = self.run(node, command)
        assert result.status == 0, f"{command}: {result.text}"
        return result.text

    def refused(self, node, command):
        result = self.run(node, command)
        assert result.status != 0, f"{command}: {result.text}"
        return result.text

    def until(self, what, condition):
        return self.cluster.wait_until(condition, what, HANG_S)

    def rows(self, node):
        """{number: (state, role, note)} as `nodes` there shows it."""
        return {int(n): (state, role, note.strip()) for n, state, role, note in ROW.findall(self.done(node, "nodes"))}

    def leader(self, node):
        return self.until("there is a leader", lambda: next(
            (n for n, row in self.rows(node).items() if row[1] == "leader"), 0))

    def until_voters(self, node, voters):
        self.until(f"node {node} shows that {sorted(voters)} vote", lambda: {
            n for n, row in self.rows(node).items() if row[1] != "learner"} == set(voters))

    def write(self, node, key):
        self.until(f"node {node} can write", lambda: self.run(node, f"put {key} {node}").status == 0)

    def back(self, node, **how):
        self.cluster.restart(node, **how)
        self.cluster.wait_shell(node, HANG_S)


def test_votes_on_disks_and_in_memory_are_told_apart(start):
    """Two disks are too few to be alone: the third voter keeps its log in memory."""
    cluster = start(nodes=3, diskless=[2])
    cluster.wait_quorum((1, 2, 3), HANG_S)
    kept = {"1": "durable", "2": "memory", "3": "durable"}
    for node in (1, 2, 3):
        cluster.wait_until(lambda: dict(re.findall(r"^ *(\d)\*? +node\d +up +(?:leader|voter) +(durable|memory) ", cluster.exec(
            node, "nodes", limit=HANG_S).text, re.M)) == kept, f"`nodes` of node {node} says so", HANG_S)
        assert dict(re.findall(r"^  node (\d)  log [0-9a-f]{16}  voter, (durable|memory)", cluster.exec(
            node, "raft", limit=HANG_S).text, re.M)) == kept


def grows(five):
    """The first configuration has three voters; the other two prove themselves, and the leader says so."""
    five.until("the leader says what comes", lambda: re.search(
        r"^voters: .*(become voters in \d+ s|waiting for node|5, 5 up)", five.done(1, "nodes"), re.M))
    five.until_voters(1, ALL)
    for node in ALL:
        five.until(f"node {node} says that nothing is left to do", lambda: re.search(
            r"^voters +5, 5 up, 3 needed; no change pending$", five.done(node, "raft"), re.M))
    assert len(re.findall(r"^  node \d  log [0-9a-f]{16}  voter, durable", five.done(1, "raft"), re.M)) == 5


def blank_disk_is_replaced(five):
    five.back(3, blank_disk=True)
    five.cluster.wait_quorum([3], HANG_S)
    five.until("node 3 has its vote back", lambda: re.search(r"^  node 3 .* voter, durable", five.done(3, "raft"), re.M))
    five.until("node 1 has nothing to say of it", lambda: not five.rows(1)[3][2])
    five.until("no lost log is left", lambda: "lost" not in five.done(1, "raft"))


def transfer(five):
    target = 2 if five.leader(1) != 2 else 3
    assert "now the leader" in five.done(4, f"raft transfer {target}")
    five.until("node 1 shows it", lambda: five.leader(1) == target)


def drain_of_the_leader(five):
    leader = five.leader(1)
    asks = 1 if leader != 1 else 2
    assert "it keeps its vote" in five.done(asks, f"nodes drain {leader}")  # all five vote: none can take it
    five.until("another leads", lambda: five.rows(asks)[leader] == ("up", "voter", "drained"))
    assert "drained" in five.refused(asks, f"raft transfer {leader}")
    five.done(asks, f"nodes undrain {leader}")
    five.until("it is as before", lambda: five.rows(asks)[leader] == ("up", "voter", ""))


def remove_and_add(five):
    assert "node 2: removed" in five.done(1, "nodes remove 2")
    five.until_voters(1, (1, 3, 4, 5))
    assert five.rows(1)[2][0] == "removed"
    five.until("node 2 says so", lambda: re.search(r"^waiting .*removed from the cluster", five.done(2, "status"), re.M))
    five.back(2)  # also after a restart
    five.until("node 2 says so again", lambda: re.search(r"^waiting .*removed from the cluster", five.done(2, "status"),
                                                         re.M))
    five.write(3, "without2")
    assert five.run(2, "get without2").status != 0
    assert "such" in five.refused(1, "nodes promote 9")
    assert "removed" in five.refused(1, "nodes promote 2")
    assert "in service" in five.done(1, "nodes add 2")
    five.cluster.wait_quorum([2], HANG_S)
    assert five.until("node 2 reads", lambda: five.run(2, "get without2").text) == "3\n"
    five.until_voters(1, ALL)


def votes_by_wish(five):
    five.done(1, "nodes demote 5")
    five.until_voters(2, (1, 2, 3, 4))
    five.done(2, "nodes promote 5")
    five.until_voters(1, ALL)
    five.done(1, "nodes add 5")


def node_server_of_the_leader_stops(five):
    """The cluster goes on writing, and the server's successor chooses the voters."""
    leader = five.leader(1)
    other = 5 if leader != 5 else 4
    five.done(leader, "service stop node")
    five.write(other, "unadvised")
    assert "now a learner" in five.done(1, f"nodes demote {other}")
    assert "now a voter" in five.done(1, f"nodes promote {other}")
    five.done(1, f"nodes add {other}")


def quorum_is_not_given_away(five):
    for node in (4, 5):
        five.cluster.kill(node)
    five.until("they are missed", lambda: [five.rows(1)[n][0] for n in (4, 5)] == ["down"] * 2)
    assert "would leave no quorum: 2 of 5" in five.refused(1, "nodes drain 3")
    five.write(1, "still")
    for node in (4, 5):
        five.back(node)
    five.cluster.wait_quorum(ALL, HANG_S)


def test_who_votes(start, logs):
    five = Five(start(nodes=5))
    try:
        for step in (grows, blank_disk_is_replaced, transfer, drain_of_the_leader, remove_and_add, votes_by_wish,
                     node_server_of_the_leader_stops, quorum_is_not_given_away):
            print(step.__name__, flush=True)
            step(five)
    except BaseException:
        with open(logs / "words", "w") as stream:
            for node in ALL:
                for command in ("nodes", "raft", "status", "log"):
                    try:
                        stream.write(f"node {node}$ {command}\n{five.cluster.exec(node, command, limit=30).text}\n")
                    except ClusterError as error:
                        stream.write(f"{error}\n")
        raise


def test_one_command_brings_all_nodes_into_a_recovered_cluster(logs):
    with booted(logs, 3) as cluster:
        name = cluster.status()["name"]
        assert "not of an earlier epoch" in cluster.exec(2, f"raft wipe --all --yes-lose-data {name}").text
        for node in 2, 3:
            cluster.kill(node)
        cluster.wait_until(lambda: cluster.exec(1, f"raft recover --yes-lose-data {name}", HANG_S).status == 0, "recovery", HANG_S)
        for node in 2, 3:
            cluster.restart(node)
        for node in 2, 3:
            cluster.wait_shell(node, HANG_S)
            cluster.wait_until(lambda node=node: "raft wipe" in cluster.exec(node, "status").text, "the node stops", HANG_S)
        cluster.type(2, f"raft wipe --all --yes-lose-data {name}\n")
        cluster.expect(2, "Wiped, and restarting: 3", limit=HANG_S)
        cluster.wait_until(lambda: len(re.findall(r" up +(?:\S+ +)*(?:learner|voter|leader)", cluster.exec(1, "nodes").text)) == 3,
                           "all have joined", HANG_S)
