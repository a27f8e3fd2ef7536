HOST_SRCS_cluster_service := $(addprefix kernel/cluster/service/,service.c service_ops.c permissions.c) lib/base/shares.c tests/host/lib/base_assert.c
HOST_FLAGS_cluster_service := -O0 -Ikernel/cluster -Ikernel/include -I$(GEN) $(patsubst %,-Ilib/%/include,base wire seal link raft tables node)
HOST_NEEDS_cluster_service := $(IDL_STAMP)
# No put reaches these.
CLUSTER_SERVICE_UNREACHED := authority_unused call_lent_write call_take_handles cluster_name_proposed cluster_own cluster_owner_proposed \
  cluster_release_ticket node_log_failing node_read node_stopped node_tables panic remote_find_cancel service_found
HOST_LIBS_cluster_service := $(CLUSTER_SERVICE_UNREACHED:%=-Wl,--defsym=%=unreached)
