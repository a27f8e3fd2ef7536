# Objects and archives of user space.
NEWLIB := $(BUILD)/newlib
NEWLIB_STAMP := $(BUILD)/newlib.stamp
NEWLIB_LIBS := $(USER)/libmusl.a $(USER)/libnewlib.a

# What each component may see.
USER_INCLUDE_BASE := -Iabi/include -Ilib/base/include
USER_INCLUDE_OS := $(USER_INCLUDE_BASE) -Iuser/libos/include -I$(GEN)
USER_INCLUDE_C := -isystem user/libc/newlib -isystem user/libc/include -isystem $(NEWLIB)/include
USER_COMPILE = $(COMPILE) $(USER_CFLAGS) $(WARN) $(USER_INCLUDE) -c $< -o $@

$(USER)/obj/gen/%.o: $(GEN)/%.c
	@$(MAKE_FOLDER)
	@$(USER_COMPILE)
$(USER)/obj/%.o: %.c
	@$(MAKE_FOLDER)
	@$(USER_COMPILE)
$(USER)/obj/%.o: %.S
	@$(MAKE_FOLDER)
	@$(USER_COMPILE)

# $(1) sources -> their objects.
user_objs = $(patsubst $(USER)/obj/$(GEN)/%,$(USER)/obj/gen/%,$(patsubst %,$(USER)/obj/%.o,$(basename $(1))))

# $(1) archive below $(USER), $(2) sources, $(3) include flags, $(4) what must exist first.
define USER_ARCHIVE
$(call user_objs,$(2)): USER_INCLUDE := $(3)
$(call user_objs,$(2)): $(FLAGS) | $(4)
$(USER)/$(1): $(call user_objs,$(2))
	@mkdir -p $$(@D)
	@rm -f $$@
	@llvm-ar rcs $$@ $$^
-include $(patsubst %.o,%.d,$(call user_objs,$(2)))
endef

# Servers on the data path use no vector registers unless they ask for them: a thread that touches one pays for a trap
# and for saving the extended state at every switch.
INTEGER_ONLY := lwip obj/user/libos obj/user/lib/plain obj/gen obj/lib/base obj/drivers/lib \
  $(patsubst %,programs/bin/%.dir,net virtio_net names)
$(foreach folder,$(INTEGER_ONLY),$(USER)/$(folder)/%.o): USER_CFLAGS += -mno-implicit-float

# Commands that mostly wait for servers are optimised for size, which also compiles faster.
SMALL := obj/user/lib/control programs/example $(patsubst %,programs/bin/%.dir,shoal fs hw login image tar noded \
  addressd announce ifconfig ping trace) programs/lib/core.dir programs/lib/stack.dir
$(foreach folder,$(SMALL),$(USER)/$(folder)/%.o): private USER_CFLAGS += -Os

# Generated and third-party code gets only line tables, which are enough for backtraces.
LINES_ONLY := obj/gen native/gen obj/$(THIRD) programs/bin/lua.dir
$(foreach folder,$(LINES_ONLY),$(USER)/$(folder)/%.o): private USER_CFLAGS += -g1
$(USER)/obj/$(THIRD)/%.o: private USER_CFLAGS += $(OLDER_STANDARD)
