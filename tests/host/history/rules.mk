HOST_SRCS_history := tests/host/lib/base_assert.c $(addprefix user/lib/jobs/,history_frames.c history_index.c history_read.c history_search.c history_write.c segments.c step_history.c store.c) lib/base/crc32c.c lib/base/sha256.c
HOST_FLAGS_history := -O1 -Iuser/lib/jobs/include -Ilib/sched/include -Ilib/base/include -D_DEFAULT_SOURCE -DSTORE_MOUNT='"data"'
HOST_RUN_NEEDS_history := $(BUILD)/host/linear
