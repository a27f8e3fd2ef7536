# make bench: figures as a table and as build/bench.json, then each target that a part adds to BENCH_TARGETS.
# BENCH_ARGS="--only kernel,idle" runs only those parts of the table.
BENCH_ARGS ?=
# The options with which the table's figures are recorded. Their guards apply to no others.
BENCH_WORKLOAD := --cuts 20 --timers 20/200
.PHONY: bench
bench: setup-bench
	@$(MAKE) --no-print-directory -s build $(BENCH_RAFT)
	@status=0; $(PYTHON) tools/bench.py $(BENCH_WORKLOAD) $(BENCH_ARGS) || status=1; \
	  for target in $(if $(BENCH_ARGS),,$(BENCH_TARGETS)); do $(MAKE) --no-print-directory -s $$target || status=1; done; \
	  exit $$status

# RECORD=1 makes any of these targets update the manual's figures (harness.py). A figure beyond its guard also needs WORSE=1.
# make bench-record: records every part, and generates the tables. It resumes after the finished parts; AGAIN=1 starts over.
BENCH_LEDGER := $(abspath $(BUILD))/bench-recorded.txt
.PHONY: bench-record
bench-record:
	@$(if $(AGAIN),rm -f $(BENCH_LEDGER))
	@failed=; for target in bench-peers $(BENCH_TARGETS) bench format; do \
	  $(MAKE) --no-print-directory -s $$target RECORD=1 RECORDED=$(BENCH_LEDGER) BENCH_ARGS= BENCH_TARGETS= || \
	    failed="$$failed $$target"; done; \
	  [ -z "$$failed" ] || { echo "bench-record: failed:$$failed; run it again to measure the remaining parts" >&2; exit 1; }
	@rm -f $(BENCH_LEDGER)

# make bench-accept PARTS="size/calls fs/scale": records refused parts from the measurements that were kept.
.PHONY: bench-accept
bench-accept:
	@PYTHONPATH=tools RECORDED=$(BENCH_LEDGER) $(PYTHON) -m shoalbench.accept $(PARTS)

BENCH_TARGETS += bench-drivers
.PHONY: bench-drivers
bench-drivers: setup
	@tools/build/build.sh $(MAKE) LINUX=1 build $(BUILD)/linux-drivers/models
	@status=0; for part in drivers linux_drivers; do \
	  PYTHONPATH=tools SHOAL_IMAGE_DIR=$(TESTING) $(PYTHON) -m shoalbench.$$part || status=1; done; exit $$status

.PHONY: bench-access
BENCH_TARGETS += bench-access
bench-access: setup-bench $(BUILD)/shoal.img
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.access

BENCH_TARGETS += bench-address bench-clocks bench-flood
.PHONY: bench-address bench-clocks bench-flood
bench-address bench-clocks bench-flood: bench-%: build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.$*

BENCH_TARGETS += bench-jobs
.PHONY: bench-jobs
bench-jobs: setup-bench build $(BUILD)/release-0.2.stamp
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.jobs $(JOBS_ARGS)

# make bench-age: a history of 3,000,000 jobs (AGE_ARGS="queries" runs only that part). It generates its disks as the tests do.
BENCH_TARGETS += bench-age
.PHONY: bench-age
bench-age: setup-bench build $(addprefix $(BUILD)/,age/history age/volume host/jobs/test_history_cost)
	@PYTHONPATH=tools:tests/system/age $(PYTHON) -m shoalbench.age $(AGE_ARGS)

# The simulation of the host tests, with 32 seeds of 1,000 jobs.
BENCH_BACKFILL := $(BUILD)/bench/backfill
BENCH_TARGETS += bench-backfill
.PHONY: bench-backfill
bench-backfill: $(BENCH_BACKFILL)
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.backfill
$(BENCH_BACKFILL): tests/host/sched/test_easy.c tests/host/sched/world.c lib/base/format.c lib/base/shares.c \
  $(wildcard lib/sched/*.h lib/sched/*/*.[ch] lib/sched/include/sched/*.h)
	@mkdir -p $(@D)
	@$(CLANG) $(SIM_CFLAGS) $(WHOLE) -Itests/host/include -fuse-ld=lld $(filter %.c,$^) -o $@

# For shoalbench.scale_jobs.
BENCH_PLACING := $(BUILD)/bench/placing
lint-commands: $(BENCH_PLACING)
$(BENCH_PLACING): tests/host/sched/placing.c tests/host/sched/world.c lib/base/format.c lib/base/shares.c \
  $(wildcard lib/sched/*.h lib/sched/*/*.[ch] lib/sched/include/sched/*.h)
	@mkdir -p $(@D)
	@$(CLANG) $(SIM_CFLAGS) $(WHOLE) -Itests/host/include -fuse-ld=lld $(filter %.c,$^) -o $@

# make bench-scale: 8 to 1,000 simulated nodes (SCALE_ARGS="64-nodes" runs only that part). The largest size needs 17 GB of memory.
BENCH_TARGETS += bench-scale
.PHONY: bench-scale
bench-scale: setup-bench $(BUILD)/sim/scale $(BENCH_PLACING)
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.scale $(SCALE_ARGS)

BENCH_TARGETS += bench-moves
.PHONY: bench-moves
bench-moves: setup-test build $(BUILD)/sim/jobs
	@PYTHONPATH=tools:tests/system/support SHOAL_IMAGE_DIR=$(TESTING) $(PYTHON) -m shoalbench.moves $(MOVES_ARGS)

# BENCH_FS_ARGS="--only peer --divide 10" makes a short trial run.
BENCH_TARGETS += bench-fs
.PHONY: bench-fs
bench-fs: build $(BUILD)/sim/fs $(BUILD)/release-0.2.stamp $(BUILD)/release-0.4.stamp
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.files $(BENCH_FS_ARGS)

# make bench-linux: the same Linux programs on Shoal and on Linux. It builds its images as the tests do.
BENCH_TARGETS += bench-linux
.PHONY: bench-linux
bench-linux: setup-test build
	@PYTHONPATH=tools:tests/system/support $(PYTHON) -m shoalbench.linux_programs $(LINUX_ARGS)

# What the core costs, without any I/O: optimised as a whole, as it is in the kernel.
BENCH_RAFT := $(BUILD)/bench/raft
.PHONY: bench-raft
bench-raft: $(BENCH_RAFT)
	@$(BENCH_RAFT)
$(BENCH_RAFT): tests/bench/host/bench_raft.c $(wildcard lib/raft/src/*.[ch] lib/raft/include/raft/*.h)
	@mkdir -p $(@D)
	@$(CLANG) $(SIM_CFLAGS) $(WHOLE) -fuse-ld=lld -s $(filter %.c,$^) -o $@

.PHONY: bench-process
BENCH_TARGETS += bench-process
bench-process: build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.process

# The put rate with 100 MB stored, and the number of keys and locks that 2 GiB nodes hold.
CAPACITY_ARGS ?=
.PHONY: bench-capacity
bench-capacity: build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.capacity $(CAPACITY_ARGS)
BENCH_TARGETS += bench-capacity

# make bench-speed: the figures for IPC and for moving data (SPEED_ARGS="ipc streams" runs only those parts).
# make bench-peers: the comparison with Linux (PEER_ARGS=--help).
BENCH_TARGETS += bench-speed
.PHONY: bench-speed bench-peers
bench-speed: setup
	@$(MAKE) --no-print-directory -s build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.speed $(SPEED_ARGS)
bench-peers: setup-bench
	@$(MAKE) --no-print-directory -s build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.peers $(PEER_ARGS)

# make bench-programs: SQLite and Lua beside the same sources on Linux with glibc.
LINUX_PROGRAMS := $(BUILD)/bench-programs/linux/bin

$(LINUX_PROGRAMS)/speedtest1: $(BUILD)/sqlite/sqlite3.c
	@mkdir -p $(@D)
	@$(CLANG) -O2 -w -static $$(grep -o -- '-D[A-Z_=0-9]*' user/ports/sqlite3/archive.sh) -I$(<D) $< \
	  $(THIRD)/sqlite3/src/test/speedtest1.c -lm -o $@
$(LINUX_PROGRAMS)/lua: $(LUA_SRCS) $(LUA_HEADER)
	@mkdir -p $(@D)
	@$(CLANG) -O2 -static $(LUA_FLAGS) $(LUA_SRCS) -lm -o $@

.PHONY: bench-programs
bench-programs: $(IMAGE) $(BUILD)/ports/sqlite3.stamp $(LINUX_PROGRAMS)/speedtest1 $(LINUX_PROGRAMS)/lua
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.programs
BENCH_TARGETS += bench-programs

.PHONY: bench-libc
BENCH_TARGETS += bench-libc
bench-libc: build
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.libc

# make bench-size: instructions and holds of shared locks, against their guards and goals. SIZE_ARGS=--help lists the parts.
SIZE_FILES := $(BUILD)/bench-size/counter.so \
  $(patsubst tests/bench/size/%.c,$(BUILD)/bench-size/size-%,$(filter-out %/counter.c,$(wildcard tests/bench/size/*.c)))
SIZE_CFLAGS := $(STANDARD) -O2 -D_GNU_SOURCE $(WARN)

$(BUILD)/bench-size/counter.so: tests/bench/size/counter.c $(wildcard tests/bench/size/*.h)
	@mkdir -p $(@D)
	@gcc $(SIZE_CFLAGS) -shared -fPIC $< -o $@
$(BUILD)/bench-size/size-%: tests/bench/size/%.c $(wildcard tests/bench/size/*.h)
	@mkdir -p $(@D)
	@gcc $(SIZE_CFLAGS) -static -s $(filter %.c,$^) -o $@
$(BUILD)/bench-size/size-request: $(addprefix tests/bench/linux/,grpc.c grpc.h peer.h)

BENCH_TARGETS += bench-size
.PHONY: bench-size
bench-size: setup-test setup-bench build $(SIZE_FILES)
	@PYTHONPATH=tools:tests/system/support:tests/system/site $(PYTHON) -m shoalbench.size $(SIZE_ARGS)
system-needs: $(SIZE_FILES)

BENCH_TARGETS += bench-fences
.PHONY: bench-fences
bench-fences: setup-bench build $(SIZE_FILES) $(BUILD)/release-0.7.stamp
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.fences

BENCH_TARGETS += bench-archives
.PHONY: bench-archives
bench-archives: setup-bench build $(SIZE_FILES) $(BUILD)/release-0.5.stamp
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.archives

# make bench-nfs: the NFS client beside Linux's. It needs root, for the server's network namespace.
BENCH_TARGETS += bench-nfs
.PHONY: bench-nfs
bench-nfs: setup-test setup-bench build
	@PYTHONPATH=tools:tests/system/support:tests/system/site $(PYTHON) -m shoalbench.nfs

# make bench-bonds: it needs root, for the switch's network namespace (BONDS_ARGS=packet runs only that part).
BENCH_TARGETS += bench-bonds
.PHONY: bench-bonds
bench-bonds: setup-test build $(SIZE_FILES)
	@PYTHONPATH=tools:tests/system/support:tests/system/site $(PYTHON) -m shoalbench.bonds $(BONDS_ARGS)

bench-age: $(SIZE_FILES)
bench-scale: build $(SIZE_FILES) $(BUILD)/sim/steps
bench-jobs: $(SIZE_FILES) $(BUILD)/release-0.5.stamp
