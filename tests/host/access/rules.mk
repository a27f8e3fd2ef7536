# The HTTPS server on the host, without TLS; see world.h.
HOST_SRCS_access := $(addprefix $(ACCESS)/,command/import_command.c command/site_command.c connections/admission.c connections/connection.c) \
  $(filter-out %/removal.c,$(wildcard $(ACCESS)/accounts/*.c $(ACCESS)/import/*.c)) \
  $(addprefix $(ACCESS)/credentials/,credentials.c enrolment.c holdings.c installed.c names.c self_service.c) \
  $(filter-out %/api/submit.c %/server.c %/tls.c,$(wildcard $(ACCESS)/http/*.c $(ACCESS)/http/*/*.c)) \
  $(addprefix user/sdk/lib/,deadline.c keys.c outcome.c txn.c) $(addprefix user/lib/,cli/json.c cli/lines.c cli/options.c control/connection.c) \
  $(addprefix tests/host/access/,client.c cluster.c node.c services.c) \
  $(MOUNTS_SOURCES) $(wildcard user/libos/account*.c) user/libos/shares.c user/libos/sync.c lib/sched/spec/indices.c lib/sched/spec/node_ranges.c lib/base/format.c lib/base/shares.c tests/host/lib/faults.c $(FAKE_KERNEL)
HOST_FLAGS_access = -O0 -ffunction-sections -D_GNU_SOURCE -include tests/host/access/newlib.h $(FAKE_KERNEL_FLAGS) -I$(ACCESS) $(ACCESS_INCLUDE) \
  $(CONTROL_INCLUDE) $(MOUNTS_INCLUDE) -idirafter user/libc/include
HOST_NEEDS_access = $(IDL_STAMP) $(ACCESS_NEEDS)
HOST_ARCHIVES_access = $(PARSERS_SANITIZED)
HOST_LIBS_access := -lcrypto -Wl,--gc-sections \
  $(patsubst %,-Xlinker --wrap=%,malloc calloc realloc strdup fopencookie pipe fsync realpath flock renameat2 chmod unlink mkdir lstat chown rename symlink time)
