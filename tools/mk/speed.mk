# make bench-speed: the targets for IPC and for moving data (SPEED_ARGS="ipc streams" runs only those parts).
# make bench-peers: the comparison with Linux; rewrites its table in docs/reference/performance.md (PEER_ARGS=--help).
$(eval $(call PLAIN_PROGRAM,test/bench_pairs,tests/bench/guest/pairs.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
BENCH_TARGETS += bench-speed
.PHONY: bench-speed bench-peers
bench-speed: setup
	@$(MAKE) --no-print-directory -s build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.speed $(SPEED_ARGS)
bench-peers: setup-bench
	@$(MAKE) --no-print-directory -s build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.peers $(PEER_ARGS)
