"""What a put, a get and a lock cost on all three nodes together."""
import collections
import itertools
from typing import TYPE_CHECKING

from .. import fleet
from ..kind import Kind
from .counter import SHARED, Cost, Use
from .machines import CountedCluster
from .report import Row, show_cost

if TYPE_CHECKING:
    from .parts import Bench

OPERATIONS = {1: 100, 32: 2048}  # by the number of clients; a snapshot follows every 1,024 entries
TARGET = 0.6  # of the instructions of release 0.5
# With 32 clients. To count them again, set BUILD to the build folder of that release, with a link to build/bench-size in it.
RELEASE_0_5 = {("put", "leader"): 102_700, ("get", "leader"): 17_600, ("lock", "leader"): 234_800,
               ("put", "follower"): 136_200, ("get", "follower"): 28_200, ("lock", "follower"): 247_500}


def count_all_nodes(nodes: CountedCluster, node: int, operation: str, count: int, clients: int) -> list[Cost]:
    others = [other for other in fleet.NODES if other != node]
    for other in others:
        nodes.run(other, "size-mark")
    output = nodes.run(node, f"size-mark && bench {operation} {count} {clients} && size-mark 1 run")
    if fleet.json_lines(output)[0]["count"] != count:
        raise RuntimeError(f"some operations failed: {output}")
    return [nodes.counters[node].take(output)["run"], *(nodes.cost(other, "size-mark 1 run") for other in others)]


def cheaper_of_two(nodes: CountedCluster, node: int, operation: str, count: int, clients: int) -> list[Cost]:
    """Leaves out the first start of a program, and the renewal of the links' keys every two minutes."""
    runs = [count_all_nodes(nodes, node, operation, count, clients) for _ in range(2)]
    return min(runs, key=lambda costs: sum(cost.instructions for cost in costs))


def weighted_sum(costs: list[tuple[float, Cost]]) -> Cost:
    instructions = sum(weight * cost.instructions for weight, cost in costs)

    def use_of(name: str) -> Use:
        summed = Use(*map(sum, zip(*([weight * value for value in cost.shared[name]] for weight, cost in costs))))
        return summed._replace(longest=max(cost.shared[name].longest for _, cost in costs))
    shared = {name: use_of(name) for name in SHARED}
    hottest: dict[str, float] = collections.defaultdict(float)
    for weight, cost in costs:
        for function, share in cost.hottest.items():
            hottest[function] += weight * share * cost.instructions / instructions
    switches = sum(weight * cost.switches for weight, cost in costs)
    return Cost(instructions, shared, dict(sorted(hottest.items(), key=lambda share: -share[1])), switches)


def cost_of_one(nodes: CountedCluster, node: int, operation: str, clients: int) -> Cost:
    """Subtracts a run with one operation for each client, which is the cost of starting the programs and threads."""
    count = OPERATIONS[clients]
    short, long = (cheaper_of_two(nodes, node, operation, clients + more, clients) for more in (0, count))
    return weighted_sum([*((1 / count, cost) for cost in long), *((-1 / count, cost) for cost in short)])


def raft(bench: "Bench") -> list[Row]:
    """puts, gets and locks by 1 and 32 clients, on all three nodes together"""
    nodes = bench.machines.cluster
    fleet.wait_members(nodes.cluster)
    leader = fleet.leader_of(nodes.cluster)
    rows = []
    for role, node in (("leader", leader), ("follower", leader % len(fleet.NODES) + 1)):
        for clients, operation in itertools.product(OPERATIONS, ("put", "get", "lock")):
            cost = cost_of_one(nodes, node, operation, clients)
            show_cost(f"{operation} on a {role}, {clients} at a time", cost)
            if clients > 1:
                rows.append(Row(f"A {operation} on a {role} with {clients} clients, all nodes", cost.instructions,
                                "at most", TARGET * RELEASE_0_5[operation, role], kind=Kind.CLUSTER))
    return rows
