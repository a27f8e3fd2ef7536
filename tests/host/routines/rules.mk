# The shipped machine code of the memory, string and hash routines, under the names that tests/bench/rules.mk gives it.
HOST_SRCS_routines := tests/bench/native/imports.c
HOST_FLAGS_routines := -Ilib/base/include -Wno-missing-prototypes
HOST_ARCHIVES_routines := $(NATIVE_OBJECTS)
HOST_LIBS_routines := -Wl,--gc-sections
