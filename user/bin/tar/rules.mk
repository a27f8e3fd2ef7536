PROGRAM_SRCS_tar += user/ports/checked_output.c
PROGRAM_FLAGS_tar += $(TAR_INCLUDE) -D_GNU_SOURCE
PROGRAM_LIBS_tar += $(TAR_LIBS)
PROGRAM_NEEDS_tar += $(LIBARCHIVE).stamp
