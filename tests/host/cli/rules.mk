HOST_SRCS_cli := tests/host/lib/base_assert.c user/lib/cli/json.c user/lib/cli/lines.c user/lib/cli/options.c
HOST_FLAGS_cli := -Ilib/base/include -Iuser/lib/cli/include
