# Programs that test from inside: tests/guest/NAME.c or tests/guest/NAME/*.c is bin/NAME of the test image.
include $(wildcard tests/guest/*/rules.mk)

$(foreach file,$(wildcard tests/guest/*.c),$(eval $(call FOUND_PROGRAM,$(basename $(notdir $(file))),$(file),-Iuser/sdk/include,$(USER)/libcluster.a)))
$(foreach name,$(filter-out kernel,$(call folders_with_c,tests/guest)),\
  $(eval $(call FOUND_PROGRAM,$(name),$(wildcard tests/guest/$(name)/*.c),-Itests/guest/$(name) -Iuser/sdk/include,$(USER)/libcluster.a)))

GUEST_TESTS += run:test_libc run:test_posix run:test_posix,mitigations=all
LONG_TESTS_kernel += run:test_process,mitigations=all
# The longest begins first, so that others run beside it.
GUEST_TESTS := run:test_process,smp=2 $(GUEST_TESTS)
