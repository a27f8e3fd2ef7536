# The kernel code that runs on several CPUs at once, under ThreadSanitizer.
SHARERS := $(HOST_OUT)/sharers/sharers
SHARERS_SOURCES := $(wildcard tests/host/sharers/*.c) tests/host/lib/base_assert.c $(addprefix kernel/,object/budget.c arch/x86_64/cpu/lock.c \
  arch/x86_64/memory/aspace.c $(patsubst %,sched/%.c,futex mail place rewind sched share thread timer) \
  $(patsubst %,mm/%.c,bitset cache grant heap memory page_entries pages percpu_pages region_tree vm) object/object.c)
SHARERS_OBJECTS := $(SHARERS_SOURCES:%.c=$(HOST_OUT)/sharers/obj/%.o)
SHARERS_CFLAGS = $(filter-out -fsanitize=%,$(HOST_CFLAGS)) -fsanitize=thread -fno-strict-aliasing -ffunction-sections -fdata-sections

$(SHARERS_OBJECTS): $(HOST_OUT)/sharers/obj/%.o: %.c tests/host/sharers/rules.mk | $(IDL_STAMP)
	@$(MAKE_FOLDER)
	@$(COMPILE) $(SHARERS_CFLAGS) -DPHYSMAP_BASE=0x1000000000ull -Itests/host/sharers/include -Itests/host/include -Ikernel/include \
	  -Ikernel -Iabi/include -Ilib/base/include -I$(GEN) -c $< -o $@
-include $(SHARERS_OBJECTS:.o=.d)
$(SHARERS): $(SHARERS_OBJECTS)
	@$(CLANG) $(SHARERS_CFLAGS) -fuse-ld=lld -Wl,--gc-sections $^ -o $@
HOST_RUN_NEEDS_sharers := $(SHARERS)
