HOST_SRCS_node_server := $(addprefix user/servers/node/,barrier.c kept_lines.c members.c observe_members.c survey.c) \
  user/lib/control/cluster/node_list.c lib/sched/spec/node_ranges.c \
  lib/sched/spec/indices.c lib/base/format.c tests/host/lib/base_assert.c tests/host/node_server/cluster.c
HOST_FLAGS_node_server = -O0 -ffunction-sections -D_GNU_SOURCE $(FAKE_KERNEL_FLAGS) \
  -iquote user/servers/node $(CONTROL_INCLUDE)
HOST_NEEDS_node_server := $(IDL_STAMP)
HOST_LIBS_node_server := -Wl,--gc-sections
