"""For gdb: prints how many handles of each type the processes of each name hold, as JSON.

It reads the kernel's tree of Budgets."""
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


def type_of(held: Any) -> str:
    """Memory that has a pager counts as a cache."""
    kind = str(held["type"].cast(gdb.lookup_type("enum object_type"))).removeprefix("OBJECT_").lower()
    if kind == "memory" and held.cast(gdb.lookup_type("struct memory").pointer())["pager"]:
        return "cache"
    return kind


def held_types(table: Any) -> Iterator[str]:
    for index in range(int(table["capacity"])):
        held = table["chunks"][index // HANDLE_CHUNK][index % HANDLE_CHUNK]["object"]
        if held:
            yield type_of(held)


HANDLE_CHUNK = 64  # as in kernel/object.h
PROCESS = gdb.parse_and_eval("(int)OBJECT_PROCESS")
handles: collections.Counter[str] = collections.Counter()
for process in processes(gdb.parse_and_eval("&root_budget")):
    types = list(held_types(process["handles"]))
    assert len(types) == int(process["handles"]["used"])
    handles.update(f"{process['name'].string()} {kind}" for kind in types)
print(json.dumps(handles))
