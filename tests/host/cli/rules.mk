HOST_SRCS_cli := user/lib/cli/json.c
HOST_FLAGS_cli := -Iuser/lib/cli/include
