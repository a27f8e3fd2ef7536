"""The kinds of figures, and the noise of each. README.md in this folder gives the evidence for the factors."""
import enum


class Kind(enum.StrEnum):
    EXACT = "exact"  # a fixed path of instructions, or a simulation with fixed seeds
    COUNT = "count"  # instructions of one machine, or the size of a file
    CLUSTER = "cluster"  # instructions of machines that exchange messages, or memory in use
    TRAFFIC = "traffic"  # a count that depends on how work happens to be batched, such as frames or flushes
    RATIO = "ratio"  # of two times or rates of Shoal in one run
    STEADY = "steady"  # a time or rate that timeouts or link delays dominate, or the best of many short batches
    TIME = "time"  # an ordinary time or rate
    ERRATIC = "erratic"  # a time or rate that the host's disk or its placement of threads dominates
    CHECK = "check"  # a condition of correctness: it has no guard, and a missed goal fails the run
    CONTEXT = "context"  # describes the host or another system, or is entered by hand: it has no guard


# The factor by which a figure may be worse than the best recorded one.
NOISE = {Kind.EXACT: 1, Kind.COUNT: 1.03, Kind.CLUSTER: 1.1, Kind.TRAFFIC: 1.5, Kind.RATIO: 1.5,
         Kind.STEADY: 1.5, Kind.TIME: 3, Kind.ERRATIC: 4}
