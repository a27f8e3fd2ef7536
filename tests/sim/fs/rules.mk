# The simulator of /data.
#   make sim-fs [SEEDS=N] [SEED=FIRST]   tests/sim/fs;  $(FS_SIM) --seed S --trace replays one
#   make sim-fs-sanitized                the same under ASan and UBSan
#   make mutants-fs [ONLY=PART]          the simulator must find every mutant of tests/sim/fs/mutants
FS_SIM := $(BUILD)/sim/fs
FS_SIM_SOURCES := $(FS_CORE) lib/base/crc32c.c lib/base/format.c $(XTS_SOURCES) $(wildcard tests/sim/fs/*.c tests/sim/fs/oracles/*.c)
FS_SIM_OBJECTS := $(FS_SIM_SOURCES:%.c=$(BUILD)/sim/%.o)
FS_SIM_CFLAGS := $(FS_INCLUDE) $(XTS_INCLUDE) -D_GNU_SOURCE -fno-strict-aliasing
# The calls that the oracles observe: tests/sim/wrap.h.
probes_of = -fuse-ld=lld $(shell sed -n 's/^PROBE(\(.*\));/-Wl,--wrap=\1/p' $(1))
FS_SIM_LDFLAGS = $(call probes_of,tests/sim/fs/format1.c tests/sim/fs/oracles/*.c)
HASHRING_SIM := $(BUILD)/sim/hashring
$(FS_SIM_OBJECTS) $(BUILD)/sim/tests/sim/hashring/balance.o: SIM_CFLAGS += $(FS_SIM_CFLAGS)
$(FS_SIM_OBJECTS): | $(THIRD)/xxhash/src.stamp
$(FS_SIM): $(FS_SIM_OBJECTS) $(BUILD)/sim/tools/linear/linear.o $(BUILD)/host/bearssl.a
	@$(CLANG) $(FS_SIM_LDFLAGS) $^ -lsqlite3 -o $@
# The same under ASan and UBSan.
FS_SANITIZED := $(BUILD)/sim/fs-sanitized
$(FS_SANITIZED): $(FS_SIM_SOURCES:%.c=$(SANITIZED)/%.o) $(BUILD)/sim/tools/linear/linear.o $(BUILD)/host/bearssl.a
	@$(CLANG) $(HOST_CFLAGS) $(FS_SIM_LDFLAGS) $^ -lsqlite3 -o $@
$(HASHRING_SIM): $(BUILD)/sim/tests/sim/hashring/balance.o $(BUILD)/sim/lib/hashring/src/hashring.o
	@$(CLANG) $^ -lm -o $@
-include $(FS_SIM_OBJECTS:.o=.d)
# A partition of each format; `$(FS_SIM) --fixture - | xz` writes one of the current format.
FS_FIXTURES := $(BUILD)/sim/data-1.img $(BUILD)/sim/data-2.img
$(FS_SIM): | $(FS_FIXTURES)
$(FS_FIXTURES): $(BUILD)/sim/%: tests/sim/fs/fixtures/%.xz
	@mkdir -p $(@D)
	@xz -dc $< >$@
# A kept seed names its scenario and its numbers, since a new scenario changes what a bare seed selects.
fs_kept_seeds = $(foreach seed,$(2),$(FS_SIM),--scenario,$(1),--numbers,plain,--seed,$(seed))
SIM_TESTS += $(call fs_kept_seeds,faults,567 2258 2741 3254) $(call fs_kept_seeds,bad-sectors,3 6 34 3713 4413 4713) \
  $(call fs_kept_seeds,backup,36 92 413829) $(call fs_kept_seeds,snapshot-cut,112) $(call fs_kept_seeds,snapshots,34) $(call fs_kept_seeds,check-across-epochs,5 21 57) \
  $(call fs_kept_seeds,open-files,1 2) $(call fs_kept_seeds,mirror-choice,300821) $(call fs_kept_seeds,disk-faults,411958) \
  $(FS_SIM),--scenario,write-order,--seeds,5 $(FS_SIM),--scenario,unmirror-full-disk,--seeds,4
SIM_TESTS += $(FS_SIM),--seeds,93 $(FS_FIXTURES:%=$(FS_SIM),--fixture,%) $(FS_SIM),--keep-format-1,--fixture,$(firstword $(FS_FIXTURES)) \
  $(HASHRING_SIM),100
FS_ENCRYPTED := faults mixed snapshot-cut discards scratch
SIM_TESTS += $(foreach name,$(FS_ENCRYPTED),$(FS_SIM),--encrypt,--scenario,$(name),--seeds,2)
LONG_TESTS_simulators += $(foreach name,$(FS_ENCRYPTED),$(FS_SIM),--encrypt,--scenario,$(name),--seed,3,--seeds,60)
SIM_TESTS += $(FS_SIM),--scenario,shared-flocks,--seeds,2 $(FS_SIM),--scenario,retries $(FS_SIM),--scenario,accepted-writes,--seeds,2
LONG_TESTS_simulators += $(FS_SIM),--scenario,accepted-writes,--seed,3,--seeds,30
SIM_TESTS += $(FS_SIM),--scenario,lending,--seeds,8 $(FS_SANITIZED),--scenario,lending $(FS_SIM),--lend,--scenario,mixed,--seeds,10 \
  $(FS_SIM),--lend,--nodes,3,--seeds,10
LONG_TESTS_simulators += $(FS_SIM),--lend,--seed,90,--seeds,60 $(FS_SIM),--lend,--scenario,mixed,--seeds,200 $(FS_SIM),--lend,--nodes,3,--seeds,200
LONG_TESTS_simulators += $(FS_SIM),--scenario,thousand-flocks,--seeds,1
SIM_TESTS += $(FS_SANITIZED),--seeds,4 $(FS_SIM),--scenario,mixed,--seeds,36
SIM_TESTS += $(FS_SIM),--scenario,bad-links,--seeds,20 $(FS_SIM),--scenario,laggards,--seeds,20 $(FS_SIM),--scenario,laggards,--nodes,3,--seed,5400
FS_SEEDS_OF_THREE_NODES := 800434 800919 801015 830174 830520 831128 831195 841614 900810 901270 901435 910325 911980 971164 \
  972079 972295 972472 1210375 1210405 1211205 1213250 1300180 1300485 1510380 1511985 \
  1603444 2700140 3000820 6511465
FS_SEEDS_OF_TEN_NODES := 700023 980023 980085 980147 980300 980362 980472 980687 980790 980897 980937 981172 981289 981322 981382 1100251 \
  1100544 1201127 1202054 1202075 1202220 1203114 1400169 1500300 1500590 1500705 1610399 2200867 2500269 2800212 3100733 6100237 6100322 6200509 6400350 7000574
SIM_TESTS += $(FS_SIM),--nodes,10,--seeds,5 $(foreach seed,$(FS_SEEDS_OF_TEN_NODES),$(FS_SIM),--nodes,10,--seed,$(seed)) \
  $(foreach seed,$(FS_SEEDS_OF_THREE_NODES),$(FS_SIM),--nodes,3,--seed,$(seed))
SIM_TESTS += $(foreach seed,1361 2749,$(FS_SIM),--scenario,bad-links,--nodes,3,--seed,$(seed)) \
  $(foreach seed,1084 1208 1256 1355 1418 1543 2120 2159 2254,$(FS_SIM),--scenario,bad-links,--nodes,10,--seed,$(seed))
SIM_TESTS += $(foreach name,many-writers many-writers-on-a-small-node many-writers-on-small-disks,$(FS_SIM),--scenario,$(name))
SIM_TESTS += $(foreach name,many-rivals terms values relays full-roster clients crowd-of-readers crowd-on-slow-disks crowd-on-slow-network,$(FS_SIM),--scenario,$(name),--seeds,2)
LONG_TESTS_simulators += $(FS_SIM),--scenario,thousand-nodes $(FS_SIM),--numbers,large,--seeds,150 $(HASHRING_SIM)
LONG_TESTS_simulators += $(FS_SIM),--scenario,mixed,--seed,37,--seeds,1000 $(FS_SANITIZED),--scenario,mixed,--seeds,20
LONG_TESTS_simulators += $(FS_SIM),--scenario,bad-links,--seed,21,--seeds,500 $(FS_SANITIZED),--scenario,bad-links,--seeds,10
LONG_TESTS_simulators += $(FS_SIM),--nodes,10,--seed,6,--seeds,50 $(FS_SIM),--nodes,100,--seeds,15 \
  $(foreach seed,990087 6320004,$(FS_SIM),--nodes,100,--seed,$(seed))
LONG_TESTS_simulators += $(FS_SIM),--scenario,joint-faults,--seeds,100 $(FS_SANITIZED),--scenario,joint-faults,--seeds,10
LONG_TESTS_simulators += $(FS_SIM),--seed,94,--seeds,200 $(FS_SANITIZED),--seeds,60 $(FS_SIM),--files,100000

.PHONY: sim-fs sim-fs-sanitized mutants-fs
sim-fs: $(FS_SIM)
	@$(FS_SIM) --seeds $(SEEDS) --seed $(SEED)
sim-fs-sanitized: $(FS_SANITIZED)
	@$(FS_SANITIZED) --seeds $(SEEDS) --seed $(SEED)
mutants-fs: $(FS_SIM)
	@$(PYTHON) tools/check/mutants.py --out $(BUILD)/mutants --compiler $(CLANG) --objects $(BUILD)/sim --only '$(ONLY)' \
	  --flags '$(SIM_CFLAGS) $(FS_SIM_CFLAGS) $(FS_SIM_LDFLAGS) $(abspath $(BUILD)/host/bearssl.a) -lsqlite3' --sources '$(FS_SIM_SOURCES) tools/linear/linear.c' \
	  --copy user/lib/vfs --copy user/lib/layout --copy user/libos/include --patches tests/sim/fs/mutants --seeds 300 \
	  --arguments='--numbers plain'
