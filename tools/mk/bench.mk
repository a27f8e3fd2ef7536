# make bench: figures as a table and as build/bench.json, then each target that a part adds to BENCH_TARGETS.
# BENCH_ARGS="--only kernel,idle" runs only those parts of the table.
BENCH_ARGS ?=
.PHONY: bench
bench: setup-bench
	@$(MAKE) --no-print-directory -s build $(BENCH_RAFT)
	@status=0; $(PYTHON) tools/bench.py $(BENCH_ARGS) || status=1; \
	  for target in $(if $(BENCH_ARGS),,$(BENCH_TARGETS)); do $(MAKE) --no-print-directory -s $$target || status=1; done; \
	  exit $$status
