"""make bench-size. tools/shoalbench/README.md describes the method."""
