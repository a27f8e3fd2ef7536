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
