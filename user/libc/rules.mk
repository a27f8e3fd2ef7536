# The C library: libshoal.a is the system layer, libmusl.a has the parts that come from musl, and libnewlib.a the rest.
$(eval $(call THIRD_PARTY_BUILD,$(NEWLIB),tools/build/newlib.sh,newlib,\
  tools/build/trim_newlib.py user/libc/newlib/absent.txt $(filter user/libc/newlib/%,$(LIBC_HEADERS)),$(CLANG)))

LIBC := $(USER)/libc
MUSL_TREE := $(LIBC)/musl
MUSL_INCLUDE := -isystem $(MUSL_TREE)/include

LIBC_SOURCES := $(wildcard user/libc/*.[cS] user/libc/*/*.[cS] user/libc/files/*/*.c)
$(eval $(call USER_ARCHIVE,libshoal.a,$(LIBC_SOURCES),\
  -iquote user/libc $(USER_INCLUDE_C) $(MUSL_INCLUDE) $(USER_INCLUDE_OS) -isystem $(THIRD)/xxhash/src,\
  $(IDL_STAMP) $(NEWLIB_STAMP) $(MUSL_TREE).stamp $(THIRD)/xxhash/src.stamp))
$(call user_objs,$(wildcard user/libc/stdio/*.c)): $(MUSL_TREE).stamp
build: $(USER)/libshoal.a

$(THIRD)/musl/src.stamp: tools/patches/musl/versions
$(MUSL_TREE).stamp: user/libc/musl/prepare.sh $(call patches_of,musl) $(THIRD)/musl/src.stamp
	@$< $(THIRD)/musl/src $(MUSL_TREE)
	@touch $@

$(eval $(call THIRD_PARTY_ARCHIVES,musl,user/libc/musl/archive.sh,,$(MUSL_TREE).stamp $(shell find user/libc/musl -name '*.h'),musl.a))

# Where these objects call __musl_NAME, they wrap musl's NAME.
MUSL_WRAPPERS := $(call user_objs,user/libc/math/errors.c user/libc/stdlib/environment.c user/libc/stdlib/strtod.c)
$(USER)/libmusl.a: $(ARCHIVES)/musl/musl.a $(MUSL_WRAPPERS)
	@llvm-nm -uj $(MUSL_WRAPPERS) | sed -n 's/^__musl_\(.*\)/\1 &/p' >$(LIBC)/wrapped.txt
	@llvm-objcopy --redefine-syms=$(LIBC)/wrapped.txt $< $@

# newlib's allocator under the names that memory/malloc.c calls, and two tables of messages.
# newlib 4 has the allocator in _mallocr.c.
NEWLIB_SOURCE := $(THIRD)/newlib/src/newlib/libc
$(LIBC)/newlib.stamp: user/libc/rules.mk $(call patches_of,newlib) $(THIRD)/newlib/src.stamp
	@mkdir -p $(LIBC)/newlib
	@cp $(addprefix $(NEWLIB_SOURCE)/,stdlib/mallocr.c string/strerror.c string/strsignal.c) $(LIBC)/newlib
	@[ ! -e $(NEWLIB_SOURCE)/stdlib/_mallocr.c ] || cp $(NEWLIB_SOURCE)/stdlib/_mallocr.c $(LIBC)/newlib/mallocr.c
	@tools/build/apply_patches.sh newlib $(LIBC)/newlib
	@touch $@

NEWLIB_REPAIRED := $(addprefix $(LIBC)/newlib/,mallocr.o strerror.o strsignal.o)
$(LIBC)/newlib/mallocr.o: REPAIR_FLAGS := -fno-builtin -DINTERNAL_NEWLIB -D_LIBC \
  $(addprefix -DDEFINE_,MALLOC FREE REALLOC MEMALIGN MALLINFO MALLOC_STATS MALLOC_USABLE_SIZE MALLOPT) \
  $(foreach name,malloc free realloc memalign,-D_$(name)_r=heap_$(name))
$(NEWLIB_REPAIRED): $(LIBC)/newlib.stamp $(NEWLIB_STAMP) $(FLAGS)
	@$(COMPILE) $(USER_CFLAGS) -w -D_COMPILING_NEWLIB -DREENTRANT_SYSCALLS_PROVIDED -DMISSING_SYSCALL_NAMES $(REPAIR_FLAGS) \
	  $(USER_INCLUDE_C) -iquote $(NEWLIB_SOURCE)/string -c $(@:.o=.c) -o $@
$(USER)/libshoal.a: $(NEWLIB_REPAIRED)

# What the other two archives define is local in newlib's, so that no order of linking can pick the wrong one.
$(USER)/libnewlib.a: $(USER)/libshoal.a $(USER)/libmusl.a $(NEWLIB_STAMP)
	@llvm-nm -gj --defined-only $(filter %.a,$^) | sed '/:$$/d; /^$$/d' >$(LIBC)/replaced.txt
	@llvm-objcopy --localize-symbols=$(LIBC)/replaced.txt $(NEWLIB)/lib/libc.a $@

# Named time zones, from the build machine's tzdata.
$(BUILD)/root/share/zoneinfo.pack: tools/build/pack_zones.py $(wildcard /usr/share/zoneinfo/tzdata.zi)
	@mkdir -p $(@D)
	@$(PYTHON) $< /usr/share/zoneinfo/tzdata.zi $@
ROOT_FILES += $(BUILD)/root/share/zoneinfo.pack
