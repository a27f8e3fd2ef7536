"""make bench-accept: records the parts whose recording was refused, without measuring them again."""
import argparse
import sys
from collections.abc import Collection

from . import figures, harness
from .guard import Comparison


def accept(names: Collection[str]) -> int:
    """Returns the exit status."""
    refused = figures.load(harness.REFUSED)
    if not names or not set(names) <= set(refused):
        print(f"bench-accept: PARTS must name refused parts, which are: {' '.join(refused) or 'none'}", file=sys.stderr)
        return 1
    for name in names:
        record = refused[name]
        comparison = Comparison(figures.read(harness.TOP).get(name), record.host, record.workload)
        for row in record.rows:
            comparison.add(row)
        print(f"{name}, from {record.origin}:")
        for objection in comparison.objections():
            print(f"  {objection}")
        harness.record(name, record._replace(rows=comparison.rows))
        if (ledger := harness.ledger()) and ledger.exists():
            harness.mark_finished(name)
    return 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="SUITE/PART")
    sys.exit(accept(parser.parse_args().parts))
