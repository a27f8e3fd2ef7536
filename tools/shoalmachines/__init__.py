"""The matrix of emulated machines: `make test-machines`."""
