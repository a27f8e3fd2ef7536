HOST_SRCS_cli := user/lib/cli/json.c user/lib/cli/lines.c user/lib/cli/options.c
HOST_FLAGS_cli := -Iuser/lib/cli/include
