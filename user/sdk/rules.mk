# The SDK: user/sdk/include and the library behind it, its examples as /example/NAME in the bundle, and, with `make sdk`, the
# folder build/sdk with which C programs outside this tree are built: bin/shoal-cc, include/, lib/.
SDK_INCLUDE := -Iuser/sdk/include
$(eval $(call USER_ARCHIVE,libcluster.a,$(wildcard user/sdk/lib/*.c),$(SDK_INCLUDE) $(USER_INCLUDE_C) $(USER_INCLUDE_OS),$(IDL_STAMP) $(NEWLIB_STAMP)))
build: $(USER)/libcluster.a

# <shoal/jobs.h> is the control library as one object. Only its shoal_ names stay global, so that a program can have its own
# json_object() or use a library that has one.
$(eval $(call USER_ARCHIVE,libsdkjobs.a,$(wildcard user/sdk/jobs/*.c),$(CONTROL_INCLUDE) $(USER_INCLUDE_C) $(USER_INCLUDE_OS),$(IDL_STAMP) $(NEWLIB_STAMP)))
$(USER)/libshoaljobs.a: $(USER)/libsdkjobs.a $(filter-out %/libcluster.a,$(CONTROL_LIBS))
	@$(LLD) -r --whole-archive $< --no-whole-archive $(filter-out $<,$^) -o $(@:.a=.o)
	@llvm-objcopy --wildcard --keep-global-symbol='shoal_*' $(@:.a=.o)
	@rm -f $@
	@llvm-ar rcs $@ $(@:.a=.o)

# The bundle stays in every node's memory, so it holds the examples as one program under all their names.
EXAMPLES := $(sort $(basename $(notdir $(wildcard user/sdk/examples/*.c))))
$(eval $(call C_PROGRAM,example/nodes,user/sdk/examples.c $(EXAMPLES:%=user/sdk/examples/%.c),$(SDK_INCLUDE) $$(EXAMPLE_FLAGS),\
  $(USER)/libshoaljobs.a $(USER)/libcluster.a))
$(USER)/programs/example/nodes.dir/user/sdk/examples/%.o: EXAMPLE_FLAGS = -Dmain=example_$(basename $(@F)) -Wno-missing-prototypes
$(USER)/programs/example/nodes.dir/user/sdk/examples.o: EXAMPLE_FLAGS = -D'EXAMPLES=$(foreach name,$(EXAMPLES),EXAMPLE($(name)))'
$(USER)/programs/example/nodes.dir/user/sdk/examples.o: user/sdk/examples
$(USER)/programs/example/nodes.dir/user/sdk/examples/nodes.o: user/sdk/rules.mk
$(BUILD)/root/example/nodes.names: user/sdk/examples
	@mkdir -p $(@D)
	@echo $(filter-out nodes,$(EXAMPLES)) >$@
ROOT_FILES += $(BUILD)/root/example/nodes.names

# What a program may include, each as its own includes expect it: abi/include names abi/*.def by ../../, and the headers of
# libc/newlib and libc/include go on with those of the same name in libc/base.
SDK := $(BUILD)/sdk
SDK_LIBS := $(USER)/libshoaljobs.a $(USER)/libcluster.a $(USER)/libshoal.a $(USER)/native/libos.a $(USER)/native/libbase.a $(NEWLIB_LIBS) $(LIBGCC)
SDK_SOURCES := $(shell find user/sdk abi lib/base/include user/libos/include user/libc/newlib user/libc/include -type f)

# libos and libbase as machine code. The tree's own archives hold LLVM bitcode, which every link would compile again.
# Each object is remade when its bitcode is, which covers its headers.
$(USER)/native/%.o: $(USER)/obj/%.o
	@$(MAKE_FOLDER)
	@$(COMPILE) $(USER_CFLAGS) -mno-implicit-float $(USER_INCLUDE_OS) -c $(patsubst gen/%,$(GEN)/%,$*).c -o $@
native_objs = $(patsubst $(USER)/obj/%,$(USER)/native/%,$(call user_objs,$(1)))
$(USER)/native/libos.a: $(call native_objs,$(wildcard user/libos/*.c) $(FREQUENT_STUBS)) \
  $(call user_objs,$(wildcard user/libos/*.S) $(OTHER_STUBS))
$(USER)/native/libbase.a: $(call native_objs,$(wildcard lib/base/*.c))
$(USER)/native/libos.a $(USER)/native/libbase.a:
	@rm -f $@
	@llvm-ar rcs $@ $^

# usr/ is kept when the SDK is made again: users install libraries there.
$(SDK).stamp: $(SDK_SOURCES) $(SDK_LIBS) $(PROGRAM_LD) $(IDL_STAMP) $(NEWLIB_STAMP) user/sdk/rules.mk tools/mk/config.mk
	@rm -rf $(SDK)/{bin,include,abi,libc,lib,examples,cmake}
	@mkdir -p $(SDK)/{include,abi,libc,lib/implied,examples,usr/{bin,include,lib/pkgconfig}}
	@cp -r user/sdk/bin user/sdk/cmake $(SDK)
	@for name in c m pthread rt dl util; do llvm-ar rc $(SDK)/lib/implied/lib$$name.a; done
	@cp -r abi/*.def abi/include $(SDK)/abi
	@cp -r user/sdk/include/. user/libos/include/. lib/base/include/. $(SDK)/include
	@mkdir -p $(SDK)/include/idl && cp $(GEN)/idl/*.h $(SDK)/include/idl
	@cp -r user/libc/newlib user/libc/include $(SDK)/libc && cp -r $(NEWLIB)/include $(SDK)/libc/base
	@cp user/sdk/examples/*.c $(SDK)/examples
	@cp $(SDK_LIBS) $(PROGRAM_LD) $(SDK)/lib
	@sed -e 's|@CFLAGS@|$(filter-out -g -O2 $(STANDARD),$(USER_CFLAGS)) $(OLDER_STANDARD)|' -e 's|@LDFLAGS@|$(filter-out -T $(PROGRAM_LD) $(WHOLE_LDFLAGS),$(PROGRAM_LDFLAGS))|' \
	  -e 's|@LIBS@|$(notdir $(SDK_LIBS))|' user/sdk/shoal-cc.in >$(SDK)/bin/shoal-cc
	@chmod 755 $(SDK)/bin/shoal-cc
	@touch $@

.PHONY: sdk
sdk: build $(SDK).stamp setup-sdk
	@echo 'build/sdk is ready: build/sdk/bin/shoal-cc hello.c -o hello  (docs/programming/sdk.md)'

test-needs: $(SDK).stamp
