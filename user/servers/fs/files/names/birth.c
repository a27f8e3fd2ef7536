/* An inode and its entry are written together, so a crash can leave the entry alone. The shard therefore also records
 * the birth: a copy of its newest inode, from which any server can create it.
 *
 * 1. A birth stays until its inode exists, or until its entry is removed.
 * 2. An inode is deleted only after its entries. If a quorum has promised for an empty register, and the birth is still
 *    there afterwards, the inode has never existed. So a deleted inode is not created again. */
#include "files/names/birth.h"
#include "files/history/frozen.h"

/* Followed by the encoded inode. */
struct PACKED birth {
    uint64_t inode;
    struct paxos_ballot ballot; /* of the creator's one attempt */
};

struct question {
    struct fs *fs;
    const struct inode *shard;
};

uint64_t birth_inode(const struct inode *shard)
{
    struct birth birth = {0};
    slice_get(shard->birth, &birth, sizeof birth);
    return birth.inode;
}

static err_t check_birth_remains(void *context)
{
    const struct question *q = context;
    struct inode now;
    err_t err = inode_read(q->fs, value_register(q->shard->value), &now);
    TRY(err == E_GONE ? E_CONFLICT : err);
    bool remains = birth_inode(&now) == birth_inode(q->shard);
    value_drop(now.value);
    return remains ? E_OK : E_CONFLICT;
}

static struct swap first_write(const struct inode *shard)
{
    const struct birth *birth = shard->birth.at;
    return (struct swap){.id = birth->inode, .only = birth->ballot, .payload = slice_from(shard->birth, sizeof *birth)};
}

/* E_OK: the inode exists, or has existed. It may use the reserved space, or the entry could not be removed. */
static err_t complete(struct fs *fs, const struct inode *shard)
{
    err_t err = register_create_again(fs, first_write(shard), check_birth_remains, &(struct question){fs, shard});
    return err == E_CONFLICT ? E_OK : err;
}

/* After complete(). E_GONE: the inode has been deleted although its birth remains, which is damage. */
static err_t require_born(struct view *view, const struct inode *shard)
{
    struct inode *inode;
    const err_t err = view_get_in(view, shard->value->snapshot, birth_inode(shard), &inode);
    if (err == E_GONE && !shard->value->snapshot)
        TRY(check_birth_remains(&(struct question){view->fs, shard}));
    return err;
}

err_t birth_get(struct view *view, const struct inode *shard, uint64_t id, struct inode **inode)
{
    err_t err = view_get_in(view, shard ? shard->value->snapshot : 0, id, inode);
    if (err != E_GONE || !view->uncached || !shard || !id || birth_inode(shard) != id)
        return err;
    TRY(complete(view->fs, shard));
    TRY(require_born(view, shard));
    return E_CONFLICT;
}

err_t birth_end(struct view *view, struct inode *shard)
{
    struct inode *inode;
    if (birth_inode(shard) && !shard->value->born)
        TRY(birth_get(view, shard, birth_inode(shard), &inode));
    shard->birth = NO_BYTES;
    return E_OK;
}

/* Spares the next creation in the shard a read. */
static void note_born(struct fs *fs, const struct inode *shard)
{
    struct inode newest;
    struct value *cached = register_cached(fs, shard->value->id);
    if (cached && inode_decode(cached, &newest) == E_OK && birth_inode(&newest) == birth_inode(shard))
        cached->born = true;
    value_drop(cached);
}

static err_t create_late(struct fs *fs, const struct inode *shard, struct value **created)
{
    struct inode inode;
    TRY(complete(fs, shard));
    err_t err = inode_read(fs, birth_inode(shard), &inode);
    *created = inode.value;
    return err == E_GONE ? E_NO_ENTRY : err; /* another node has removed it already */
}

err_t birth_commit(struct view *view, struct inode *shard, uint64_t id, const struct inode *inode,
                   struct value **created)
{
    ASSERT(!shard->birth.bytes);
    struct birth birth = {id, register_new_ballot(view->fs)};
    struct buffer *encoded = inode_encode(inode), *whole = buffer_join(SLICE_OF(birth), buffer_slice(encoded));
    view_splice(view, &shard->birth, shard->birth, buffer_slice(whole));
    buffer_drop(whole);
    buffer_drop(encoded);
    struct swap swap = first_write(shard);
    swap.conditions.growth = true;
    err_t err = view_commit_beside(view, &swap);
    *created = swap.result;
    if (!err && swap.err)
        err = create_late(view->fs, shard, created);
    if (!err)
        note_born(view->fs, shard);
    return err;
}
