# Compiles what prepare.sh has put into $(TREE). A makefile of its own, because the sources are not known before then.
# Needs TREE, OBJECTS, COMPILE and ARCHIVE.
MAKEFLAGS += --no-builtin-rules --no-builtin-variables
.DELETE_ON_ERROR:

C_OBJS := $(patsubst $(TREE)/%.c,$(OBJECTS)/%.o,$(wildcard $(TREE)/*/*.c))
ASM_OBJS := $(patsubst $(TREE)/%.s,$(OBJECTS)/%.o,$(wildcard $(TREE)/*/*/*.s))

$(ARCHIVE): $(C_OBJS) $(ASM_OBJS) $(TREE).stamp
	@rm -f $@
	@llvm-ar qcs $@ $(filter %.o,$^)

PART_FLAGS := -include user/libc/musl/adapt.h
$(OBJECTS)/math/%.o $(OBJECTS)/complex/%.o: PART_FLAGS := -include user/libc/musl/alias.h -frounding-math -fno-math-errno
$(C_OBJS): $(OBJECTS)/%.o: $(TREE)/%.c $(FLAGS)
	@mkdir -p $(@D)
	@$(COMPILE) $(PART_FLAGS) -g1 -Wno-everything -Werror=implicit-function-declaration -ffreestanding -D_GNU_SOURCE -iquote $(TREE)/internal \
	  -MD -MP -c $< -o $@
$(ASM_OBJS): $(OBJECTS)/%.o: $(TREE)/%.s
	@mkdir -p $(@D)
	@$(COMPILE) -Qunused-arguments -c $< -o $@

-include $(C_OBJS:.o=.d)
