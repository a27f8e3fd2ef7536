# The C library: libshoal.a is the system layer, libmusl.a has the parts that come from musl, and libnewlib.a the rest.
$(eval $(call THIRD_PARTY_BUILD,$(NEWLIB),tools/build/newlib.sh,newlib,\
  tools/build/trim_newlib.py user/libc/newlib/absent.txt $(filter user/libc/newlib/%,$(LIBC_HEADERS)),$(CLANG)))

LIBC := $(USER)/libc
MUSL_TREE := $(LIBC)/musl
MUSL_INCLUDE := -isystem $(MUSL_TREE)/include

# For the hottest routines. Some Intel processors do not cache a decoded branch that crosses a 32-byte boundary.
LEAF_FLAGS := -momit-leaf-frame-pointer -mbranches-within-32B-boundaries

LIBC_SOURCES := $(filter-out user/libc/allocators/%,$(wildcard user/libc/*.[cS] user/libc/*/*.[cS] user/libc/files/*/*.c))
$(eval $(call USER_ARCHIVE,libshoal.a,$(LIBC_SOURCES),\
  -iquote user/libc $(USER_INCLUDE_C) $(MUSL_INCLUDE) $(USER_INCLUDE_OS) -isystem $(THIRD)/xxhash/src,\
  $(IDL_STAMP) $(NEWLIB_STAMP) $(MUSL_TREE).stamp $(THIRD)/xxhash/src.stamp))
$(call user_objs,$(wildcard user/libc/stdio/*.c)): $(MUSL_TREE).stamp
$(call user_objs,user/libc/text/scan.c): USER_INCLUDE += -Iuser/lib/plain $(LEAF_FLAGS)
$(call user_objs,user/libc/memory/malloc.c): USER_INCLUDE += $(LEAF_FLAGS)
build: $(USER)/libshoal.a

$(MUSL_TREE).stamp: user/libc/musl/prepare.sh $(call patches_of,musl) $(THIRD)/musl/src.stamp
	@$< $(THIRD)/musl/src $(MUSL_TREE)
	@touch $@

$(eval $(call THIRD_PARTY_ARCHIVES,musl,user/libc/musl/archive.sh,,$(MUSL_TREE).stamp $(shell find user/libc/musl -name '*.h'),musl.a))

# Where these objects call __musl_NAME, they wrap musl's NAME.
MUSL_WRAPPERS := $(call user_objs,user/libc/math/errors.c user/libc/stdlib/environment.c user/libc/stdlib/strtod.c)
$(USER)/libmusl.a: $(ARCHIVES)/musl/musl.a $(MUSL_WRAPPERS)
	@llvm-nm -uj $(MUSL_WRAPPERS) | sed -n 's/^__musl_\(.*\)/\1 &/p' >$(LIBC)/wrapped.txt
	@llvm-objcopy --redefine-syms=$(LIBC)/wrapped.txt $< $@

# newlib's allocator, which allocators/shared_heap.c includes, and two tables of messages.
NEWLIB_SOURCE := $(THIRD)/newlib/src/newlib/libc
$(LIBC)/newlib.stamp: user/libc/rules.mk $(call patches_of,newlib) $(THIRD)/newlib/src.stamp
	@mkdir -p $(LIBC)/newlib
	@cp $(addprefix $(NEWLIB_SOURCE)/,string/strerror.c string/strsignal.c) $(LIBC)/newlib
	@cp $(NEWLIB_SOURCE)/stdlib/_mallocr.c $(LIBC)/newlib/mallocr.c
	@tools/build/apply_patches.sh newlib $(LIBC)/newlib
	@touch $@

NEWLIB_REPAIRED := $(addprefix $(LIBC)/newlib/,strerror.o strsignal.o)
NEWLIB_COMPILE = $(COMPILE) $(USER_CFLAGS) $(OLDER_STANDARD) -w -D_COMPILING_NEWLIB -DREENTRANT_SYSCALLS_PROVIDED -DMISSING_SYSCALL_NAMES $(USER_INCLUDE_C)
$(NEWLIB_REPAIRED): $(LIBC)/newlib.stamp $(NEWLIB_STAMP) $(FLAGS)
	@$(NEWLIB_COMPILE) -Dsiprintf=sprintf -iquote $(NEWLIB_SOURCE)/string -c $(@:.o=.c) -o $@
$(LIBC)/shared_heap.o: user/libc/allocators/shared_heap.c $(LIBC)/newlib.stamp $(NEWLIB_STAMP) $(FLAGS) | $(IDL_STAMP)
	@$(NEWLIB_COMPILE) -fno-builtin -D_LIBC -isystem $(LIBC)/newlib $(USER_INCLUDE_OS) -c $< -o $@

MIMALLOC := $(THIRD)/mimalloc/src
lint-needs: $(MIMALLOC).stamp $(LIBC)/newlib.stamp

# mimalloc's names are local, so that a program can have a copy of its own.
$(LIBC)/mimalloc.o: user/libc/allocators/thread_heap.c $(MIMALLOC).stamp $(NEWLIB_STAMP) $(FLAGS) | $(IDL_STAMP)
	@$(COMPILE) $(USER_CFLAGS) $(WARN) $(LEAF_FLAGS) -iquote user/libc $(USER_INCLUDE_C) $(USER_INCLUDE_OS) \
	  -isystem $(MIMALLOC)/src -isystem $(MIMALLOC)/include -c $< -o $@
$(LIBC)/thread_heap.o: $(LIBC)/mimalloc.o
	@llvm-objcopy --wildcard --keep-global-symbol='libc_thread_heap*' $< $@
-include $(LIBC)/shared_heap.d $(LIBC)/mimalloc.d $(NEWLIB_REPAIRED:.o=.d)
$(USER)/libshoal.a: $(NEWLIB_REPAIRED) $(LIBC)/shared_heap.o $(LIBC)/thread_heap.o

# The library refers to thread_heap.o only weakly. These programs link it, and shoal-cc links it into every program.
$(addprefix $(USER)/programs/bin/,lua sqlite3 test_libc traveller): $(LIBC)/thread_heap.o

# What the other two archives define is local in newlib's, so that no order of linking can pick the wrong one.
$(USER)/libnewlib.a: $(USER)/libshoal.a $(USER)/libmusl.a $(NEWLIB_STAMP)
	@llvm-nm -gj --defined-only $(filter %.a,$^) | sed '/:$$/d; /^$$/d' >$(LIBC)/replaced.txt
	@llvm-objcopy --localize-symbols=$(LIBC)/replaced.txt $(NEWLIB)/lib/libc.a $@

# Named time zones, from the build machine's tzdata.
$(BUILD)/root/share/zoneinfo.pack: tools/build/pack_zones.py $(wildcard /usr/share/zoneinfo/tzdata.zi)
	@mkdir -p $(@D)
	@$(PYTHON) $< /usr/share/zoneinfo/tzdata.zi $@
ROOT_FILES += $(BUILD)/root/share/zoneinfo.pack
