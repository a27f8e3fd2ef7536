HOST_SRCS_clock := kernel/arch/x86_64/course.c
HOST_FLAGS_clock := -iquote kernel/arch/x86_64
