HOST_SRCS_platform := kernel/object/platform.c
HOST_FLAGS_platform := -Itests/host/sharers/include -Ikernel/include -Ilib/base/include -I$(GEN) -Iabi -iquote kernel/object
HOST_NEEDS_platform := $(IDL_STAMP)
