"""The numbers that the machines of a test have in their cluster.

The runner counts machines from 1, and their nodes usually get the same numbers. With `--numbers=1:65:1000`, a test that
takes each number from here runs on nodes with high ones."""
import re

from limits import HANG_S
from shoalcluster.qemu import NODES_MAX

NUMBER = {machine: machine for machine in range(1, NODES_MAX + 1)}


def choose(numbers):
    NUMBER.update(enumerate(numbers, 1))


def machine_of(number):
    return next(machine for machine, own in NUMBER.items() if own == number)


def are_chosen():
    return NUMBER[3] != 3


def settings_for(machines):
    return {"numbers": [NUMBER[machine] for machine in range(1, machines + 1)]} if are_chosen() else {}


def promote_voters(cluster, numbers):
    """Only a node whose number is its place can be a first voter, and the others would wait 20 seconds."""
    for number in numbers[1:3]:
        cluster.wait_until(lambda number=number: cluster.exec(1, f"nodes promote {number}").status == 0, f"node {number} votes",
                           HANG_S)
    if numbers:
        voters = rf"^voters +{min(3, len(numbers))}, "
        cluster.wait_until(lambda: re.search(voters, cluster.exec(1, "raft").text, re.M), "all voters vote", HANG_S)
