# Programs that test the running kernel from inside: tests/guest/kernel/test_*.c, each the first process of a machine of its own.
GUEST_SOURCES := $(wildcard tests/guest/kernel/test_*.c)
GUEST_PROGRAMS := $(filter-out test/test_timing test/test_caches,$(GUEST_SOURCES:tests/guest/kernel/%.c=test/%))
GUEST_CPUS ?= 4
$(foreach source,$(GUEST_SOURCES),$(eval $(call PLAIN_PROGRAM,$(source:tests/guest/kernel/%.c=test/%),$(source) tests/guest/kernel/guest.c,)))
# Once on one CPU, once on several that really run side by side, and by turns, where they meet at finer points.
GUEST_TESTS += $(foreach program,$(GUEST_PROGRAMS),init:$(program) init:$(program),smp=$(GUEST_CPUS),threads=single)
# On parallel CPUs, test_race spins for a long time whenever the host deschedules the holder of a lock.
GUEST_PARALLEL := $(filter-out test/test_race,$(GUEST_PROGRAMS))
GUEST_TESTS += $(foreach program,$(GUEST_PARALLEL),init:$(program),smp=$(GUEST_CPUS))
LONG_TESTS_kernel += init:test/test_race,smp=$(GUEST_CPUS) init:test/test_race,smp=2,mitigations=all
# The waiters for the kernel lock queue only on a machine that is not pausable.
GUEST_TESTS += init:test/test_grants,smp=$(GUEST_CPUS),pausable=no init:test/test_ipc,smp=2,pausable=no
LONG_TESTS_kernel += init:test/test_race,smp=$(GUEST_CPUS),pausable=no init:test/test_race,smp=$(GUEST_CPUS),threads=single,pausable=no
# It fills all memory several times.
GUEST_TESTS += init:test/test_caches,smp=2,mem=128
# Who is starved by whom shows only where the host's own scheduling cannot help.
GUEST_TESTS += init:test/test_sched,clock=instructions init:test/test_timing,clock=instructions

$(eval $(call PLAIN_PROGRAM,test/dma_confinement,tests/guest/kernel/dma_confinement.c tests/guest/kernel/guest.c,))

# Every way into the kernel and out of it differs under page-table isolation.
GUEST_TESTS += $(foreach program,$(GUEST_PARALLEL),init:$(program),smp=2,mitigations=all)
GUEST_TESTS += init:test/test_race,smp=2,threads=single,mitigations=all
