# The part of `job stack` that runs on each of the job's nodes.
ELFUTILS := $(ARCHIVES)/elfutils
STACK_SOURCES := $(wildcard user/stack/*.c) user/core/reading.c user/lib/stacks/write.c user/lib/bundle/tree.c
$(eval $(call THIRD_PARTY_ARCHIVES,elfutils,user/ports/elfutils/archive.sh,elfutils libiberty zlib,,libdw.a))
$(eval $(call C_PROGRAM,lib/stack,$(STACK_SOURCES),\
  -D_GNU_SOURCE -Iuser/lib/stacks/include -Iuser/lib/bundle/include -isystem $(ELFUTILS),$(ELFUTILS)/libdw.a))
$(USER)/programs/lib/stack.dir/user/stack/unwinder.o: $(ELFUTILS).stamp
lint-needs: $(ELFUTILS).stamp
