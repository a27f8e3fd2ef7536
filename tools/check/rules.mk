# Checks that run nothing: format, the include rule, static analysis, the golden ABI file, lint, types, the manual, the table of
# subjects and the kernel's size.
# CHECKS="format abi" selects some. `make format` formats the source and renews the generated files.
CHECKS ?=
.PHONY: check format lint-needs lint-commands
check: setup-test $(IDL_STAMP)
	@$(if $(filter tidy,$(or $(CHECKS),tidy)),tools/build/build.sh $(MAKE) lint-needs)
	@$(if $(filter size,$(or $(CHECKS),size)),tools/build/build.sh $(MAKE) kernel)
	@$(PYTHON) tools/check/check.py $(CHECKS)
format: setup-test
	@$(PYTHON) tools/check/check.py --write

# clang-tidy reads generated and third-party headers.
lint-needs: $(IDL_STAMP) $(NEWLIB_STAMP) $(MUSL_TREE).stamp $(SQLITE).stamp $(ACCESS_NEEDS) $(FUZZ)/codecs.h $(HOST_NEEDS_msggen) \
  $(LWIP).stamp $(patsubst %,$(THIRD)/%/src.stamp,c-ares libdeflate libnfs lz4 xxhash zlib)
# It takes each file's flags from what `make -n` prints for this target.
lint-commands: build test-needs

# make coverage: how much of lib/raft, lib/tables and lib/seal the host tests of those areas and of links, the kept inputs
# of the fuzz targets and the simulator reach, by branches and lines, as a table; what nothing reached goes to
# build/coverage/uncovered.txt. COVERAGE_SEEDS=N for the simulator's part. Fails when a library has less than COVERAGE_LEAST per
# cent of its branches, or when tests/host/uncovered.txt does not explain exactly what is left.
COVERAGE := $(BUILD)/coverage
COVERAGE_SEEDS ?= 200
COVERAGE_LEAST ?= 95
COVERED := $(wildcard lib/raft/src/*.c lib/tables/src/*.c lib/seal/src/*.c)
COVERAGE_CFLAGS = $(STANDARD) -O0 -g -fprofile-instr-generate -fcoverage-mapping $(WARN)
COVERAGE_FLAGS = -Iabi/include -Itests/host/include $(foreach l,base wire raft tables seal link,-Ilib/$(l)/include) \
  -Iuser/servers/logstore -Itools/linear -isystem $(THIRD)/bearssl/src/inc
COVERED_OBJECTS := $(COVERED:%.c=$(COVERAGE)/obj/%.o)
COVERAGE_AREAS := raft tables seal link
COVERAGE_TESTS := $(foreach a,$(COVERAGE_AREAS),$(patsubst tests/host/$(a)/%.c,$(COVERAGE)/$(a)-%,$(wildcard tests/host/$(a)/test_*.c)))

$(COVERAGE)/obj/lib/%.o: lib/%.c | $(BUILD)/host/bearssl.a
	@$(MAKE_FOLDER)
	@$(COMPILE) $(COVERAGE_CFLAGS) $(COVERAGE_FLAGS) -c $< -o $@
-include $(COVERED_OBJECTS:.o=.d)
$(COVERAGE)/libcovered.a: $(COVERED_OBJECTS)
	@rm -f $@; ar rcs $@ $^
# $(1) area: its tests, with its helpers. What an area is made of stands in its rules.mk, which is read later.
define COVERAGE_AREA
$(COVERAGE)/$(1)-%: tests/host/$(1)/%.c $(COVERAGE)/libcovered.a
	@$$(CLANG) -w $(STANDARD) -g -fprofile-instr-generate $$(COVERAGE_FLAGS) $$< \
	  $$(filter-out $$(COVERED),$$(HOST_SRCS_$(1))) $(COVERAGE)/libcovered.a $$(HOST_LIBS_$(1)) -o $$@
endef
$(foreach a,$(COVERAGE_AREAS),$(eval $(call COVERAGE_AREA,$(a))))
# Fuzz targets work through their kept inputs.
COVERAGE_FUZZ := $(patsubst %,$(COVERAGE)/fuzz-%,raft conf tables snapshot link)
$(COVERAGE_FUZZ): $(COVERAGE)/fuzz-%: tests/host/fuzz/fuzz_%.c tests/host/fuzz/replay.c $(COVERAGE)/libcovered.a
	@$(CLANG) -w $(STANDARD) -g -fprofile-instr-generate $(COVERAGE_FLAGS) $(filter %.c,$^) \
	  $(wildcard $(if $(filter link,$*),lib/link/src/*.c)) lib/base/crc32c.c lib/base/sha256.c tests/host/lib/base_assert.c \
	  $(COVERAGE)/libcovered.a $(BUILD)/host/bearssl.a -o $@
$(COVERAGE)/simulate: $(BUILD)/sim/simulate $(COVERED_OBJECTS)
	@$(CLANG) -fprofile-instr-generate $(SIM_LDFLAGS) $(filter-out $(BUILD)/sim/lib/raft/% $(BUILD)/sim/lib/tables/%,$(SIM_OBJECTS)) \
	  $(filter $(COVERAGE)/obj/lib/raft/% $(COVERAGE)/obj/lib/tables/%,$(COVERED_OBJECTS)) $(BUILD)/host/bearssl.a -o $@

.PHONY: coverage
coverage: $(COVERAGE_TESTS) $(COVERAGE_FUZZ) $(COVERAGE)/simulate
	@$(PYTHON) tools/check/coverage.py --out $(COVERAGE) --seeds $(COVERAGE_SEEDS) --corpus tests/host/fuzz/corpus \
	  --least $(COVERAGE_LEAST) --list tests/host/uncovered.txt $(foreach l,raft tables seal,--folder lib/$(l)) \
	  $(COVERAGE_TESTS) $(COVERAGE_FUZZ)
