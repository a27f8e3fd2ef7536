HOST_SRCS_cli := user/lib/cli/json.c user/lib/cli/lines.c
HOST_FLAGS_cli := -Iuser/lib/cli/include
