HOST_SRCS_held_locks := kernel/cluster/service/held.c lib/tables/src/tree.c lib/base/sha256.c tests/host/lib/base_assert.c
HOST_FLAGS_held_locks := -O0 -Ikernel/cluster -Ikernel/include -I$(GEN) $(patsubst %,-Ilib/%/include,base wire seal link raft tables node)
HOST_NEEDS_held_locks := $(IDL_STAMP)
# The test has no handles, calls or processes.
HELD_LOCKS_UNREACHED := call_answer call_fail cluster_process_ending cluster_wake endpoint_create_kernel handle_any handle_ref_make kfree object_drop \
  panic process_freeze process_thaw tree_kill
HOST_LIBS_held_locks := $(HELD_LOCKS_UNREACHED:%=-Wl,--defsym=%=unreached)
