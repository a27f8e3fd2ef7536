# The file server's request handlers and the mover's undo, on the simulator's sanitized objects; see machine.h.
#   make sim-undo [SEEDS=N] [SEED=FIRST]   more seeds of test_undo_model.c and job_model.c, without sanitizers
#   make mutants-undo [ONLY=PART]          it must find every mutant of tests/host/fs_server/mutants
FS_HANDLERS := $(addprefix $(FS)/server/,events.c main.c name_space.c watched.c workers.c) $(wildcard $(FS)/server/paging/*.c) \
  $(addprefix $(FS)/server/requests/,binds.c lock_waiters.c lockers.c refusals.c released.c serve_files.c serve_lending.c serve_locks.c \
    serve_paths.c serve_quotas.c serve_recovery.c)
FS_UNDO := $(filter-out %_files.c,$(wildcard user/bin/mover/data/*.c)) $(addprefix user/bin/mover/,map.c records.c) \
  tests/host/fs_server/mover.c
FS_MACHINES := $(FS_CORE) $(XTS_SOURCES) lib/base/format.c $(addprefix tests/sim/fs/,caches.c departure.c disks.c helpers.c locks.c machines.c \
  message_trace.c tasks.c)
HOST_SRCS_fs_server := $(FS_HANDLERS) $(FS_UNDO) user/lib/jobs/checkpoint.c lib/base/crc32c.c \
  $(addprefix user/libos/,serve.c stub.c) $(VFS_SERVE) user/lib/pager/cache_table.c \
  $(filter $(foreach name,capture direct_read directory file fs inotify lookups names quotas recovery replicas snapshots special transfer,$(GEN)/idl/$(name)_%),$(IDL_SOURCES)) \
  $(addprefix tests/host/fs_server/,client.c job_model.c model.c server.c supervisor.c) $(FAKE_KERNEL)
HOST_ARCHIVES_fs_server := $(FS_MACHINES:%.c=$(SANITIZED)/%.o)
FS_TEST_FLAGS = -ffunction-sections -D_GNU_SOURCE '-Dthe_fs=(*served_fs)' $(FAKE_KERNEL_FLAGS) -iquote tests/sim/fs -iquote user/bin/mover \
  $(FS_SERVER_FLAGS) $(CONTROL_INCLUDE)
FS_AS_SERVER := -include tests/host/fs_server/process.h
FS_AS_MOVER := -DIS_MOVER $(FS_AS_SERVER)
FS_AS_MAIN := -Dmain=server_main -Dfs_create=keep_simulated_fs -Wno-missing-prototypes -Wno-return-type
HOST_FLAGS_fs_server = -O0 $(FS_TEST_FLAGS)
HOST_NEEDS_fs_server := $(IDL_STAMP) $(THIRD)/xxhash/src.stamp $(BUILD)/host/bearssl.a
HOST_LIBS_fs_server := $(abspath $(BUILD)/host/bearssl.a) -lsqlite3 -Wl,--gc-sections $(addprefix -Xlinker --wrap=,os_serve os_call file_write)
$(HOST_OUT)/fs_server/obj/$(FS)/server/main.o: HOST_FLAGS_fs_server += $(FS_AS_MAIN)
$(FS_HANDLERS:%.c=$(HOST_OUT)/fs_server/obj/%.o): HOST_FLAGS_fs_server += $(FS_AS_SERVER)
$(FS_UNDO:%.c=$(HOST_OUT)/fs_server/obj/%.o): HOST_FLAGS_fs_server += $(FS_AS_MOVER)

UNDO_SIM := $(BUILD)/sim/undo
UNDO_SIM_OWN := $(filter-out lib/%,$(HOST_SRCS_fs_server)) tests/host/fs_server/test_undo_model.c
UNDO_SIM_SOURCES := $(UNDO_SIM_OWN) $(FS_MACHINES) lib/base/crc32c.c
UNDO_SIM_FLAGS = -fno-strict-aliasing -fno-pie -Itests/host/include $(FS_TEST_FLAGS)
$(UNDO_SIM_OWN:%.c=$(BUILD)/sim/%.o): SIM_CFLAGS += $(UNDO_SIM_FLAGS)
$(UNDO_SIM_OWN:%.c=$(BUILD)/sim/%.o): | $(HOST_NEEDS_fs_server)
$(BUILD)/sim/$(GEN)/%.o: private SIM_CFLAGS += $(UNOPTIMISED)
$(BUILD)/sim/$(FS)/server/main.o: SIM_CFLAGS += $(FS_AS_MAIN)
$(FS_HANDLERS:%.c=$(BUILD)/sim/%.o): SIM_CFLAGS += $(FS_AS_SERVER)
$(FS_UNDO:%.c=$(BUILD)/sim/%.o): SIM_CFLAGS += $(FS_AS_MOVER)
$(UNDO_SIM): $(UNDO_SIM_SOURCES:%.c=$(BUILD)/sim/%.o)
	@$(CLANG) -no-pie $^ $(HOST_LIBS_fs_server) -o $@
-include $(UNDO_SIM_OWN:%.c=$(BUILD)/sim/%.d)
SIM_TESTS += $(UNDO_SIM),--task,--seeds,200 $(UNDO_SIM),--job,--seeds,100 $(foreach seed,1258 2041,$(UNDO_SIM),--job,--seed,$(seed),--seeds,1)
LONG_TESTS_simulators += $(UNDO_SIM),--task,--seed,201,--seeds,2000 $(UNDO_SIM),--job,--seed,101,--seeds,1000

# $(1) folder of patches, $(2) flags of the files that they change
undo_mutants = $(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --objects $(BUILD)/sim --only '$(ONLY)' \
  --copy user --copy tests/host --copy $(GEN) --sources '$(UNDO_SIM_SOURCES)' --patches tests/host/fs_server/mutants/$(1) --seeds 1000 \
  --flags "$(SIM_CFLAGS) $(subst ',,$(2)) -no-pie -Wl,--undefined=aesni_xts_encrypt $(HOST_LIBS_fs_server)"
.PHONY: sim-undo mutants-undo
sim-undo: $(UNDO_SIM)
	@$(UNDO_SIM) --seeds $(SEEDS) --seed $(SEED)
mutants-undo: $(UNDO_SIM)
	@$(call undo_mutants,server,$(FS_SIM_CFLAGS))
	@$(call undo_mutants,handlers,$(UNDO_SIM_FLAGS) $(FS_AS_SERVER))
	@$(call undo_mutants,main,$(UNDO_SIM_FLAGS) $(FS_AS_SERVER) $(FS_AS_MAIN))
	@$(call undo_mutants,mover,$(UNDO_SIM_FLAGS) $(FS_AS_MOVER))
