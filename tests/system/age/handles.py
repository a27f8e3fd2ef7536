"""For gdb: prints how many handles the processes of each name hold, as JSON. It reads the kernel's tree of Budgets."""
import collections
import json
from collections.abc import Iterator
from typing import Any

import gdb


def members(head: Any, kind: str, field: str) -> Iterator[Any]:
    struct = gdb.lookup_type(f"struct {kind}")
    node = head["next"]
    while node != head.address:
        yield gdb.Value(int(node) - struct[field].bitpos // 8).cast(struct.pointer())
        node = node["next"]


def processes(budget: Any) -> Iterator[Any]:
    if budget["process_count"]:
        for member in members(budget["objects"], "object", "budget_node"):
            if member["type"] == PROCESS:
                yield member.cast(gdb.lookup_type("struct process").pointer())
    for child in members(budget["children"], "budget", "sibling"):
        yield from processes(child)


PROCESS = gdb.parse_and_eval("(int)OBJECT_PROCESS")
handles: collections.Counter[str] = collections.Counter()
for process in processes(gdb.parse_and_eval("&root_budget")):
    handles[process["name"].string()] += int(process["handles"]["used"])
print(json.dumps(handles))
