# The writer of core files, which the process server starts.
PROGRAM_PATH_core := lib/core
PROGRAM_SRCS_core := user/lib/stopped/reading.c
PROGRAM_FLAGS_core := -D_GNU_SOURCE -Iuser/lib/stopped/include
