HOST_SRCS_stacks := tests/host/lib/base_assert.c $(wildcard user/lib/stacks/*.c) user/bin/stack/unwinder.c user/bin/stack/ranks.c user/lib/cli/json.c user/lib/cli/lines.c lib/base/symtab.c
HOST_FLAGS_stacks := -D_GNU_SOURCE -Iuser/bin/stack -Iuser/lib/stopped/include -Iuser/lib/stacks/include -Iuser/lib/cli/include -Ilib/base/include -fomit-frame-pointer
HOST_LIBS_stacks := -ldw -lelf -liberty
