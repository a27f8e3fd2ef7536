/* This file keeps several transfers of a store in flight, and joins those of adjacent blocks.
 *
 * A *worker* is a task that does one transfer at a time for the store's own task. A *piece* is one read or write that
 * the store has asked for. A worker first *coalesces* adjacent pieces, and then transfers them together. After a read,
 * it keeps the pieces until the store takes or drops them.
 *
 * 1. At most one worker coalesces reads, and at most one coalesces writes. A worker starts when it can coalesce no
 *    more. If its result is needed before that, the store's own task does the transfer.
 * 2. Every transfer first waits for the workers that have one of its blocks, except that a read-ahead of such a block
 *    is skipped. A flush waits for all writes.
 * 3. A worker tries once. After a failed read, medium.c reads the blocks itself. A failed write fails the store before
 *    its sync. The store then uses no workers for AVOIDING_TIME, so that medium.c finds the bad sectors.
 * 4. The workers hold at most FULL_WORKERS of the largest transfers in each direction, so a flush never waits long. */
#include "store/drives.h"
#include "store/store.h"

#define WORKERS_MIN      3u
#define WORKERS_MAX      31u        /* with the store's own transfer, as many as a driver takes */
#define BYTES_PER_WORKER (8u << 20) /* of the drive's memory */
#define BYTES_PER_PIECE  (16u << 20)
#define PIECES_MIN       2u /* that a worker can coalesce */
#define PIECES_MAX       (DISK_TRANSFER_BYTES / CHUNK_BYTES)
#define FULL_WORKERS     4u
#define AVOIDING_TIME    (600 * NS_PER_S)

enum worker_state { WORKER_FREE, WORKER_GATHERING, WORKER_STARTED, WORKER_HAS_READ };

struct io_worker {
    enum worker_state state;
    bool writes;
    uint64_t block, end;
    uint32_t count, held;               /* pieces; those that still have their buffer */
    struct slice pieces[PIECES_MAX];    /* in the order of their blocks */
    struct buffer *buffers[PIECES_MAX]; /* in which they lie */
    struct event work;
    struct drive *drive;
};

struct io_pool {
    struct io_worker at[WORKERS_MAX];
    struct io_worker *coalescing[2]; /* by `writes`; may be NULL */
    uint32_t pieces[2];              /* the same; of the workers that are not free */
    uint32_t count;
    bool has_failed;
    bool lacked_room; /* for a part of the chunk that is being read ahead */
    struct event done;
};

static uint64_t pieces_max(const struct store *s)
{
    return smaller(larger(drive_memory_bytes(s->drive) / BYTES_PER_PIECE, PIECES_MIN), PIECES_MAX);
}

static void drop_piece(struct io_pool *pool, struct io_worker *worker, uint32_t piece)
{
    if (!worker->buffers[piece])
        return;
    buffer_drop(worker->buffers[piece]);
    worker->buffers[piece] = NULL;
    worker->held--;
    if (!worker->held) {
        pool->pieces[worker->writes] -= worker->count;
        worker->state = WORKER_FREE;
    }
}

static void free_worker(struct io_pool *pool, struct io_worker *worker)
{
    for (uint32_t piece = 0; piece < worker->count; piece++)
        drop_piece(pool, worker, piece);
    ASSERT(worker->state == WORKER_FREE);
}

static void transfer(struct drive *drive, struct io_pool *pool, struct io_worker *worker)
{
    const err_t err = host_disk_transfer(drive->fs, drive->index, worker->block * BLOCK_BYTES, worker->pieces,
                                         worker->count, worker->writes);
    pool->has_failed |= err && worker->writes;
    if (err || worker->writes)
        free_worker(pool, worker);
    else
        worker->state = WORKER_HAS_READ;
}

static void worker_task(struct fs *fs, void *argument)
{
    struct io_worker *worker = argument;
    struct drive *drive = worker->drive;
    struct io_pool *pool = drive->replica.store->io_pool;
    for (;;) {
        while (worker->state != WORKER_STARTED)
            host_wait(&worker->work, DEADLINE_NEVER);
        transfer(drive, pool, worker);
        host_wake(&pool->done);
    }
}

static void start_coalesced(struct io_pool *pool, bool writes)
{
    struct io_worker *worker = pool->coalescing[writes];
    if (!worker)
        return;
    pool->coalescing[writes] = NULL;
    ASSERT(worker->state == WORKER_GATHERING && worker->writes == writes);
    worker->state = WORKER_STARTED;
    host_wake(&worker->work);
}

static struct io_worker *find_free(struct store *s, bool writes)
{
    struct io_pool *pool = s->io_pool;
    if (pool->pieces[writes] > (FULL_WORKERS - 1) * pieces_max(s))
        return NULL;
    for (uint32_t i = 0; i < pool->count; i++)
        if (pool->at[i].state == WORKER_FREE)
            return &pool->at[i];
    if (pool->count >= smaller(larger(drive_memory_bytes(s->drive) / BYTES_PER_WORKER, WORKERS_MIN), WORKERS_MAX))
        return NULL;
    pool->at[pool->count].drive = s->drive;
    host_spawn(s->fs, worker_task, &pool->at[pool->count]);
    return &pool->at[pool->count++];
}

/* The worker for a piece that begins at this block; or NULL. */
static struct io_worker *worker_for(struct store *s, uint64_t block, bool writes)
{
    struct io_worker *worker = s->io_pool->coalescing[writes];
    if (worker && worker->end == block)
        return worker;
    start_coalesced(s->io_pool, writes);
    worker = s->io_pool->coalescing[writes] = find_free(s, writes);
    if (worker)
        *worker = (struct io_worker){WORKER_GATHERING, writes, block, block, .work = worker->work, .drive = s->drive};
    return worker;
}

static void add_piece(struct store *s, struct io_worker *worker, struct buffer *buffer, struct slice piece)
{
    ASSERT(worker->state == WORKER_GATHERING && worker->count < PIECES_MAX && piece.bytes <= CHUNK_BYTES);
    worker->buffers[worker->count] = buffer;
    worker->pieces[worker->count++] = piece;
    worker->held++;
    worker->end += piece.bytes / BLOCK_BYTES;
    s->io_pool->pieces[worker->writes]++;
    ASSERT(s->io_pool->pieces[worker->writes] <= FULL_WORKERS * PIECES_MAX);
    if (worker->count >= pieces_max(s))
        start_coalesced(s->io_pool, worker->writes);
}

static bool overlaps(const struct io_worker *worker, uint64_t block, uint64_t count)
{
    return worker->state != WORKER_FREE && worker->block < block + count && block < worker->end;
}

static void await(struct store *s, struct io_worker *worker)
{
    if (worker->state == WORKER_FREE || worker->state == WORKER_HAS_READ)
        return;
    s->drive->replica.transfer_began = host_now();
    if (worker->state == WORKER_GATHERING) {
        s->io_pool->coalescing[worker->writes] = NULL;
        transfer(s->drive, s->io_pool, worker);
    }
    while (worker->state == WORKER_STARTED)
        host_wait(&s->io_pool->done, DEADLINE_NEVER);
    s->drive->replica.transfer_began = 0;
}

static void note_failure(struct store *s)
{
    if (s->io_pool && s->io_pool->has_failed) {
        s->failed = true;
        s->avoids_io_pool_until = host_now() + AVOIDING_TIME;
        s->io_pool->has_failed = false;
    }
}

static bool take_pieces(struct io_pool *pool, struct io_worker *worker, uint64_t block, uint64_t count, void *to)
{
    bool has_read = false;
    uint64_t first = worker->block;
    ASSERT(worker->state == WORKER_FREE || worker->state == WORKER_HAS_READ);
    for (uint32_t piece = 0; piece < worker->count; piece++) {
        const uint64_t end = first + worker->pieces[piece].bytes / BLOCK_BYTES;
        if (to && worker->buffers[piece] && first == block && end == block + count) {
            memcpy(to, worker->pieces[piece].at, worker->pieces[piece].bytes);
            has_read = true;
        }
        if (first < block + count && block < end)
            drop_piece(pool, worker, piece);
        first = end;
    }
    return has_read;
}

bool io_pool_settle(struct store *s, uint64_t block, uint64_t count, void *to)
{
    bool has_read = false;
    for (uint32_t i = 0; s->io_pool && i < s->io_pool->count; i++) {
        struct io_worker *worker = &s->io_pool->at[i];
        if (overlaps(worker, block, count)) {
            await(s, worker);
            has_read |= take_pieces(s->io_pool, worker, block, count, to);
        }
    }
    note_failure(s);
    return has_read;
}

static void finish(struct store *s, bool writes)
{
    if (!s->io_pool)
        return;
    if (s->io_pool->coalescing[writes])
        await(s, s->io_pool->coalescing[writes]);
    for (struct io_worker *worker = s->io_pool->at; s->io_pool->pieces[writes]; worker++) {
        ASSERT(worker < s->io_pool->at + s->io_pool->count);
        if (worker->writes == writes) {
            await(s, worker);
            free_worker(s->io_pool, worker);
        }
    }
    note_failure(s);
}

void io_pool_finish_writes(struct store *s)
{
    finish(s, true);
}

void io_pool_drop_reads(struct store *s)
{
    finish(s, false);
}

static bool are_usable(struct store *s)
{
    if (s->avoids_io_pool_until && host_now() >= s->avoids_io_pool_until)
        s->avoids_io_pool_until = 0;
    if (!s->format || !s->format->read_ahead || s->failed || s->in_memory || s->avoids_io_pool_until)
        return false;
    if (!s->io_pool)
        s->io_pool = allocate(sizeof *s->io_pool);
    return true;
}

bool io_pool_write(struct store *s, uint64_t block, uint64_t count, const void *from)
{
    if (!s->source || (uintptr_t)from - (uintptr_t)s->source->data >= s->source->bytes || !are_usable(s))
        return false;
    struct io_worker *worker = worker_for(s, block, true);
    while (!worker && s->io_pool->pieces[true]) {
        if (!s->drive->replica.transfer_began)
            s->drive->replica.transfer_began = host_now();
        host_wait(&s->io_pool->done, DEADLINE_NEVER);
        worker = worker_for(s, block, true);
    }
    s->drive->replica.transfer_began = 0;
    if (worker)
        add_piece(s, worker, buffer_hold(s->source), (struct slice){from, count * BLOCK_BYTES});
    return worker != NULL;
}

void io_pool_read(struct store *s, uint64_t block, uint64_t count)
{
    if (count > TRANSFER_BLOCKS)
        return;
    for (uint32_t i = 0; i < s->io_pool->count; i++)
        if (overlaps(&s->io_pool->at[i], block, count))
            return;
    struct io_worker *worker = worker_for(s, block, false);
    if (worker) {
        struct buffer *buffer = buffer_new(count * BLOCK_BYTES);
        add_piece(s, worker, buffer, buffer_slice(buffer));
    }
    s->io_pool->lacked_room |= !worker;
}

void io_pool_start_read(struct store *s, uint64_t block, uint64_t count)
{
    if (!are_usable(s))
        return;
    io_pool_read(s, block, count);
    start_coalesced(s->io_pool, false);
}

static bool is_read(const struct store *s, const struct envelope *request)
{
    return (request->header.op == RPC_GET || request->header.op == RPC_VERIFY) && request->header.store == s->id;
}

void io_pool_read_ahead(struct store *s, struct envelope *first)
{
    if (!first->next || !are_usable(s))
        return;
    struct envelope *request = first;
    for (uint32_t i = 0; request && i < FULL_WORKERS * PIECES_MAX; i++, request = request->next) {
        if (!is_read(s, request) || request->is_read_ahead)
            continue;
        if (s->failed || (!s->io_pool->coalescing[false] && !find_free(s, false)))
            break;
        s->io_pool->lacked_room = false;
        s->format->read_ahead(s, request->header.object);
        request->is_read_ahead = !s->io_pool->lacked_room;
    }
    start_coalesced(s->io_pool, false);
}
