# The job server on the host; see machine.h.
HOST_SRCS_jobs := $(JOBD_SOURCES) $(wildcard user/lib/jobs/*.c lib/sched/*/*.c) \
  $(addprefix user/lib/control/,connection.c cluster/asking.c cluster/evacuation.c jobs/allocation.c jobs/job_list.c jobs/job_ranks.c jobs/job_text.c jobs/jobs.c jobs/mail.c jobs/overdue.c \
    jobs/queue.c jobs/running_nodes.c logs/log_attempts.c logs/log_files.c logs/log_index.c logs/log_print.c logs/logs.c submit/inputs.c submit/locality.c submit/submit.c) \
  user/lib/cli/lines.c user/lib/images/start.c $(addprefix user/libos/,hosts.c job.c serve.c shares.c stub.c sync.c) \
  $(addprefix lib/base/,crc32c.c format.c sha256.c shares.c) \
  $(filter $(foreach name,jobs_ scheduler_ moves_ file_ capture_ inotify_,$(GEN)/idl/$(name)%),$(IDL_SOURCES)) \
  $(addprefix tests/host/jobs/,boot.c client.c cluster.c libc.c node.c processes.c servers.c system.c) \
  $(FAKE_KERNEL)
HOST_FLAGS_jobs = -O0 -ffunction-sections -D_GNU_SOURCE -include tests/host/fuzz/bsd_strings.h -DSTORE_MOUNT='"data"' -DTMP_MOUNT='"tmp"' \
  $(FAKE_KERNEL_FLAGS) -iquote user/servers/jobs $(CONTROL_INCLUDE) -idirafter user/libc/include
HOST_NEEDS_jobs := $(IDL_STAMP)
HOST_LIBS_jobs := -Wl,--gc-sections $(addprefix -Xlinker --wrap=,malloc calloc realloc \
  open read write close unlink fdopen chown fchown statvfs usleep _exit pthread_create os_mutex_lock file_read file_write file_memory capture_load capture_save path_is_shared)
$(HOST_OUT)/jobs/obj/user/servers/jobs/main.o: HOST_FLAGS_jobs += -Dmain=server_main -Wno-missing-prototypes
