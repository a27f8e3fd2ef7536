# The part of `job stack` and `job profile` that runs on each of the job's nodes.
ELFUTILS := $(ARCHIVES)/elfutils
$(eval $(call THIRD_PARTY_ARCHIVES,elfutils,user/ports/elfutils/archive.sh,elfutils libiberty zlib,,libdw.a))
PROGRAM_PATH_stack := lib/stack
PROGRAM_SRCS_stack := $(addprefix user/lib/,stopped/reading.c stacks/write.c bundle/tree.c)
PROGRAM_FLAGS_stack := -D_GNU_SOURCE $(patsubst %,-Iuser/lib/%/include,stopped stacks bundle) -isystem $(ELFUTILS)
PROGRAM_LIBS_stack := $(ELFUTILS)/libdw.a
$(USER)/programs/lib/stack.dir/user/bin/stack/unwinder.o: $(ELFUTILS).stamp
lint-needs: $(ELFUTILS).stamp
