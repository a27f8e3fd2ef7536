/* Keeps the requests for sweeps and the news of damage, until heal/ takes them. */
#include "store/upkeep.h"
#include "store/drives.h"

#define AUDIT_REST (60 * NS_PER_S)
#define NOTED_MAX  1024u

void sweep_request_in(struct drive *drive, enum sweep_kind kind)
{
    if (kind == SWEEP_AUDIT)
        drive->sweep.audit_at =
            smaller(drive->sweep.audit_at, drive->sweep.audited_at ? drive->sweep.audited_at + AUDIT_REST : 0);
    else if (kind == SWEEP_SCRUB)
        drive->sweep.wants_scrub = true;
    else
        drive->sweep.wanted = FS_REPAIR;
    drive->sweep.wants_full |= kind == SWEEP_FULL || kind == SWEEP_GIVE_UP;
    drive->sweep.gives_up |= kind == SWEEP_GIVE_UP;
    host_wake(&drive->sweep.work);
}

void sweep_request(struct fs *fs, enum sweep_kind kind)
{
    EACH_DRIVE (drive, fs) {
        sweep_request_in(drive, kind);
    }
}

struct rpc_header sweep_header(enum sweep_kind kind)
{
    return (struct rpc_header){.op = RPC_SWEEP, .epoch = kind, .object = kind == SWEEP_SCRUB ? FS_SCRUB : FS_REPAIR};
}

err_t sweep_on_node(struct fs *fs, uint32_t node, enum sweep_kind kind)
{
    struct call call;
    struct event answered = {0};
    rpc_start(fs, &call, &answered, node, sweep_header(kind), NULL);
    err_t err = rpc_wait(&call, host_now() + RPC_PATIENCE);
    rpc_end(fs, &call);
    return err ? E_IO : E_OK;
}

void sweep_note_damage(struct fs *fs, uint32_t table, uint64_t id)
{
    struct noted noted = {table, id};
    EACH (const struct noted, known, fs->mender->noted) {
        if (known->table == table && known->id == id)
            return;
    }
    if (fs->mender->noted.bytes < NOTED_MAX * sizeof noted)
        array_add(&fs->mender->noted, SLICE_OF(noted));
    if (!fs->mender->mends)
        host_spawn(fs, fs->upkeep->mend_task, NULL);
    fs->mender->mends = true;
    host_wake(&fs->mender->damage);
}
