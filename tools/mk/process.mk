# Tests and benchmark of processes, signals and memory.
GUEST_TESTS += run:test_process,smp=2

.PHONY: bench-process
BENCH_TARGETS += bench-process
bench-process: build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.process
