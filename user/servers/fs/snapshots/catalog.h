/* Takes and removes snapshots; catalog.c has the protocol. The errors are those of snapshots.msg. All functions block.
 */
#pragma once

#include "peers/roster.h"

struct snapshot_work {
    bool has_tasks;
    bool has_garbage, is_releasing; /* versions in this node's store */
};

err_t snapshot_create(struct fs *fs, const char *name, enum fs_snapshot_kind kind, uint32_t *epoch);
err_t snapshot_keep(struct fs *fs, uint32_t epoch, const char *name);
err_t snapshot_remove(struct fs *fs, uint32_t epoch);
err_t snapshots_set_schedule(struct fs *fs, uint32_t hourly, uint32_t daily);
err_t snapshots_reserve_ranges(struct fs *fs, uint32_t last_range); /* transfer.reserve */
/* Returns E_OK when no snapshot is being taken. */
err_t snapshots_await_cut(struct fs *fs);

/* schedule.c: takes and expires snapshots. */
void schedule_task(struct fs *fs, void *unused);

/* space.c: frees what only removed snapshots had. */
void snapshots_release(struct fs *fs); /* in the background */
bool snapshots_are_releasing(const struct fs *fs);
/* One step of snapshots.space. */
err_t snapshots_measure(struct fs *fs, uint64_t *position, struct array *spaces);
/* What each scheduled snapshot frees, if those from the epoch `first` on are removed in order and all others stay. */
err_t snapshots_measure_expiry(struct fs *fs, uint32_t first, struct array *spaces);

static inline bool snapshot_is_scheduled(const struct fs_snapshot *snapshot)
{
    return snapshot->kind == FS_SNAPSHOT_HOURLY || snapshot->kind == FS_SNAPSHOT_DAILY;
}
