# Ports in the default image are compiled once into build/archives/NAME, by user/ports/NAME/archive.sh.
$(BUILD)/archives/%.stamp: user/ports/%/archive.sh tools/build/port_archive.sh $(THIRD)/%/src.stamp $(NEWLIB_STAMP) $(FLAGS) \
  $(shell find user/libc/include -name '*.h')
	@tools/build/port_archive.sh $* $(CLANG) $(filter-out -g,$(USER_CFLAGS)) $(USER_INCLUDE_C)
	@touch $@
