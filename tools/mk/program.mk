# Programs, servers and drivers: $(call PROGRAM,NAME,SOURCES,INCLUDE FLAGS,LIBRARIES) makes build/user/NAME (with symbols) and
# puts it, without them, into the bundle as NAME, e.g. bin/wc. Libraries come before libos and libbase in the link.
#
# $(call PLAIN_PROGRAM,NAME,SOURCES,INCLUDE FLAGS) is for those that go without the C library: they get libos, lib/base, and
# the string functions of user/lib/plain, and begin at os_main.
PROGRAM_LD := user/libos/program.ld
# Without norelro, lld 22 puts a .got after the thread-local sections, and then gives their segment the wrong size.
PROGRAM_LDFLAGS := $(WHOLE_LDFLAGS) -static -nostdlib --gc-sections -z max-page-size=4096 -z noexecstack -z norelro \
  --build-id=none -T $(PROGRAM_LD)

# The same source can be in several programs with different flags: objects lie below the program's own folder.
define PROGRAM_OBJECT
$(USER)/programs/$(1).dir/$(2:.c=.o): $(2) $$(FLAGS) | $$(IDL_STAMP)
	@$$(MAKE_FOLDER)
	@$$(COMPILE) $$(USER_CFLAGS) $$(WARN) $$(USER_INCLUDE_OS) $(3) -c $$< -o $$@
-include $(USER)/programs/$(1).dir/$(2:.c=.d)
endef

define PROGRAM
$(foreach source,$(2),$(eval $(call PROGRAM_OBJECT,$(1),$(source),$(3))))
$(USER)/programs/$(1): $(2:%.c=$(USER)/programs/$(1).dir/%.o) $(4) $(USER)/libos.a $(USER)/libbase.a $(PROGRAM_LD) | $(LINK_CACHE)
	@$$(LLD) $$(PROGRAM_LDFLAGS) $$(filter %.o,$$^) --start-group $$(filter %.a,$$^) --end-group -o $$@
$(BUILD)/root/$(1): $(USER)/programs/$(1)
	@mkdir -p $$(@D)
	@llvm-objcopy --strip-all $$< $$@
	@chmod 755 $$@
$(BUILD)/root/sym/$(1): $(USER)/programs/$(1) tools/build/symtab.py
	@mkdir -p $$(@D)
	@$$(PYTHON) tools/build/symtab.py make $$< $$@
ROOT_FILES += $(BUILD)/root/$(1) $(BUILD)/root/sym/$(1)
build: $(BUILD)/root/$(1) $(BUILD)/root/sym/$(1)
endef

PLAIN_PROGRAM = $(call PROGRAM,$(1),$(2),$(WHOLE) -Iuser/lib/plain/include $(3),$(USER)/libplain.a)

# $(call C_PROGRAM,NAME,SOURCES,INCLUDE FLAGS,LIBRARIES): a program with the C library; begins at main. Sources of others
# come with -w among the flags.
LIBGCC := $(shell gcc -print-libgcc-file-name 2>/dev/null)
define C_PROGRAM
$(call PROGRAM,$(1),$(2),$(3) $(USER_INCLUDE_C),$(4) $(USER)/libshoal.a $(NEWLIB_LIBS) $(LIBGCC))
$(2:%.c=$(USER)/programs/$(1).dir/%.o): | $(NEWLIB_STAMP)
endef

# Programs in user/bin and tests/guest are found by being there: NAME.c or NAME/*.c becomes bin/NAME.
# A folder of several files may have a rules.mk that sets, for its NAME:
#   PROGRAM_SRCS_NAME    more sources
#   PROGRAM_FLAGS_NAME   more flags: -I of what it may see beyond abi, lib/base, libos and libc
#   PROGRAM_LIBS_NAME    more archives (with a rule of their own)
#   PROGRAM_NEEDS_NAME   files that must exist before anything of it is compiled
#   PROGRAM_PATH_NAME    its path in the bundle, if it is not a command
program_path = $(or $(PROGRAM_PATH_$(1)),bin/$(1))
folders_with_c = $(sort $(patsubst $(1)/%/,%,$(dir $(wildcard $(1)/*/*.c))))

# $(1) name, $(2) sources, $(3) flags, $(4) archives.
define FOUND_PROGRAM
$(call C_PROGRAM,$(call program_path,$(1)),$(2) $(PROGRAM_SRCS_$(1)),$(3) $(PROGRAM_FLAGS_$(1)),$(4) $(PROGRAM_LIBS_$(1)))
$(patsubst %.c,$(USER)/programs/$(call program_path,$(1)).dir/%.o,$(2) $(PROGRAM_SRCS_$(1))): | $(PROGRAM_NEEDS_$(1))
endef

# $(1) name in the bundle, $(2) file
define BUNDLE_FILE
$(BUILD)/root/$(1): $(2)
	@mkdir -p $$(@D)
	@cp $$< $$@
ROOT_FILES += $(BUILD)/root/$(1)
endef

# $(1) folder: each NAME.svc in it is svc/NAME in the bundle.
manifests = $(foreach file,$(wildcard $(1)/*.svc),$(eval $(call BUNDLE_FILE,svc/$(basename $(notdir $(file))),$(file))))
