HOST_RUN_NEEDS_tools := $(BUILD)/host/raftd-host $(BUILD)/host/linear $(BUILD)/sim/simulate
HOST_RUN_NEEDS_tools += $(addprefix $(BUILD)/,check-config BOOTX64.EFI bios-notice.0 shoal.conf shoal.img)

# `make test` runs only the tests of these files that are marked `gate`.
LONG_TESTS_tools := $(patsubst %,pytest:tests/host/tools/test_%.py,cache check coverage fetch pxe_files release_run selection simulate \
  source_hash subjects testrun verdict)
