# The loader's pure parts, and what of lib/base it checks the bundle with.
HOST_SRCS_boot := boot/handover/kernel_file.c boot/trust/key_variable.c boot/handover/memory_map.c boot/machine/smbios.c lib/base/bundle.c lib/base/memory_ranges.c lib/base/config.c lib/base/saved_text.c lib/base/format.c lib/base/sha256.c
HOST_FLAGS_boot := -Iboot -Ilib/base/include
