"""make bench-size. docs/reference/performance.md describes the method."""
