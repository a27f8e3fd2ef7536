# The operator's commands against a mock of up to 1,000 nodes; see world.h.
HOST_SRCS_commands := $(addprefix user/bin/shoal/,cluster.c numbers.c backup/backup_file.c coordination/holders.c) \
  $(addprefix user/bin/shoal/membership/,batches.c rollout.c upgrade.c versions.c) \
  $(addprefix user/bin/shoal/nodes/,clock.c encryption.c power.c status.c summary.c) \
  $(addprefix user/lib/control/cluster/,asking.c cluster.c cluster_json.c disk_health.c encryption.c evacuation.c health.c node.c node_list.c power.c processes.c upgrade.c) \
  user/lib/control/connection.c user/lib/control/jobs/stacks.c $(addprefix user/lib/cli/,json.c lines.c options.c) user/sdk/lib/deadline.c user/servers/access/accounts/removal.c \
  lib/sched/spec/indices.c lib/sched/spec/node_ranges.c lib/base/format.c lib/base/sha256.c tests/host/lib/base_assert.c $(addprefix tests/host/commands/,program.c servers.c world.c)
HOST_FLAGS_commands = -O0 -ffunction-sections -fdata-sections -D_GNU_SOURCE -include tests/host/fuzz/bsd_strings.h $(FAKE_KERNEL_FLAGS) \
  -Iuser/bin/shoal -I$(ACCESS) $(ACCESS_INCLUDE) -Ilib/wire/include $(CONTROL_INCLUDE) -idirafter user/libc/include
HOST_NEEDS_commands = $(IDL_STAMP) $(ACCESS_NEEDS)
HOST_LIBS_commands := -Wl,--gc-sections $(addprefix -Xlinker --wrap=,usleep isatty)
