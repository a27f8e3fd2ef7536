/* The threads that serve programs. A *call* is a request, or the close of an open file.
 *
 * 1. The pool grows while all workers are busy, up to a size that follows the server's memory.
 * 2. A call may wait for long, and keeps its worker meanwhile. So the calls on one file get only a part of the pool,
 * and those of one user only its share. One worker is always left to receive.
 * 3. Any other call is *parked*, and has no thread. A worker that ends a call goes on with the oldest parked one that
 *    is now admitted.
 * 4. Calls that have workers wait for a close that may release locks. So such a close is parked only behind others of
 *    its kind on the same file. */
#include "files/accounts/holdings.h"
#include "server/name_space.h"

#include <abi/sizes.h>
#include <base/shares.h>
#include <os/log.h>
#include <os/thread.h>

#define BYTES_FOR_A_WORKER (512u << 10) /* of the server's memory */
#define BYTES_FOR_A_PARKED (24u << 10)  /* the same */
#define WORKERS_MIN        32u
#define WORKERS_MAX        1024u
#define FILE_PARTS         4u  /* of the pool, of which one file gets one */
#define UNLOCKING_PARTS    16u /* the same, for the closes of rule 4 */
#define WORKER_POLL        (NS_PER_MS / 5)

struct subject {
    uint32_t user;
    uint64_t inode; /* 0: the call is not on an open file */
    bool unlocks;   /* it is a close of rule 4 */
};

struct worker {
    void *scratch; /* NULL: it has not started */
    handle_t thread;
    uint64_t messages; /* that it has begun to work on */
    struct subject subject;
    const struct request *request; /* that it serves, or NULL */
    bool is_busy;
    bool wants_lock; /* it has a message; set without the tasks' lock */
};

/* It holds the badge of its open file. */
struct parked_call {
    struct list link;
    struct subject subject;
    uint64_t badge;
    const struct service *service; /* NULL for a close, which has no request */
    struct request request[];
};

static struct worker *pool;
static uint32_t workers, workers_max, busy_workers;
static struct list parked; /* the oldest first */

static void worker_task(void *worker);

void *request_scratch(const struct request *r)
{
    const struct worker *w = r->server->context;
    return w->scratch;
}

static void begin_work(struct worker *w)
{
    __atomic_store_n(&w->wants_lock, true, __ATOMIC_RELEASE);
    tasks_lock();
    w->wants_lock = false;
    w->is_busy = true;
    w->messages++;
    if (++busy_workers == workers && workers < workers_max && task_start(worker_task, &pool[workers]) == E_OK)
        workers++;
}

static void end_work(struct worker *w)
{
    w->is_busy = false;
    busy_workers--;
    tasks_unlock();
}

/* A worker that is not busy waits only for a message or for the tasks' lock. */
static bool is_between_messages(const struct worker *w)
{
    if (w->is_busy)
        return false;
    return !w->scratch || !task_is_waiting(w->thread) || __atomic_load_n(&w->wants_lock, __ATOMIC_ACQUIRE);
}

static void await_each_worker(uint64_t deadline)
{
    for (const struct worker *w = pool; w < pool + workers; w++) {
        const uint64_t messages = w->messages;
        while (w->messages == messages && is_between_messages(w) && host_now() < deadline)
            pause_for(WORKER_POLL);
    }
}

void workers_catch_up(uint64_t deadline)
{
    await_each_worker(deadline); /* one that has answered `open` closes its copy of the handle, maybe the last */
    await_each_worker(deadline); /* one that has received IPC_CLOSED calls badge_close */
}

void workers_await_abandoned(const struct request *own)
{
    ((struct worker *)own->server->context)->request = NULL; /* it changes nothing, so nobody waits for it */
    workers_catch_up(DEADLINE_NEVER);
    for (const struct worker *w = pool; w < pool + workers; w++)
        while (w->request && !reply_wanted(w->request->reply))
            pause_for(NS_PER_MS);
}

/* ---- admission ---- */

static struct subject subject_of(uint64_t badge)
{
    const struct opener *o = badge_opener(badge);
    return (struct subject){.user = o->user, .inode = o->file->id};
}

enum admission { ADMITTED, FILE_IS_BUSY, USER_IS_BUSY };

/* Rule 4. */
static bool admits_unlocking(const struct worker *self, uint64_t inode)
{
    uint32_t unlocking = 0;
    for (const struct worker *w = pool; w < pool + workers; w++)
        if (w->is_busy && w != self && w->subject.unlocks && w->subject.inode == inode)
            unlocking++;
    return unlocking < workers_max / UNLOCKING_PARTS;
}

/* Rule 2, for a call that `self` would take. */
static enum admission judge(const struct worker *self, struct subject subject)
{
    struct share_use use = {.capacity = workers_max - 1, .used = busy_workers - 1};
    uint32_t on_file = 0;
    if (use.used < workers_max / FILE_PARTS)
        return ADMITTED;
    for (const struct worker *w = pool; w < pool + workers; w++) {
        if (w->is_busy && w != self && w->subject.user == subject.user)
            use.held++;
        if (w->is_busy && w != self && subject.inode && w->subject.inode == subject.inode)
            on_file++;
    }
    if (!share_grants(subject.user, use, 1))
        return USER_IS_BUSY;
    return on_file < workers_max / FILE_PARTS ? ADMITTED : FILE_IS_BUSY;
}

static struct holding holding_of(struct subject subject)
{
    return (struct holding){subject.user, RESOURCE_PARKED_CALLS, 1};
}

static struct parked_call *park(struct subject subject, uint64_t badge, const struct service *service)
{
    struct parked_call *call = allocate(sizeof *call + (service ? sizeof *call->request : 0));
    *call = (struct parked_call){.subject = subject, .badge = badge, .service = service};
    list_append(&parked, &call->link);
    return call;
}

/* REPLY_LATER or E_NO_MEMORY. */
static err_t park_request(struct subject subject, const struct service *service, struct request *r)
{
    const uint64_t capacity = smaller(host_memory_bytes() / BYTES_FOR_A_PARKED, HANDLES_BOUND / 4);
    if (!holding_begin(&the_fs, holding_of(subject), capacity))
        return E_NO_MEMORY;
    struct request *kept = park(subject, r->badge, service)->request;
    *kept = *r;
    kept->in.bytes = kept->bytes;
    kept->in.handles = kept->handles;
    (void)request_keep(r);
    memset(r->handles, 0, sizeof r->handles);
    return REPLY_LATER;
}

/* NULL if none is admitted. Most parked calls wait for the same file or have the same user. */
static struct parked_call *find_admitted(const struct worker *self)
{
    const struct subject *busy_file = NULL, *busy_user = NULL;
    uint64_t unlocking_inode = 0; /* which admits no more closes of rule 4 */
    list_for_each(node, &parked)
    {
        struct parked_call *call = container_of(node, struct parked_call, link);
        if (call->subject.unlocks) {
            if (call->subject.inode != unlocking_inode && admits_unlocking(self, call->subject.inode))
                return call;
            unlocking_inode = call->subject.inode;
            continue;
        }
        if ((busy_file && call->subject.inode == busy_file->inode) ||
            (busy_user && call->subject.user == busy_user->user))
            continue;
        const enum admission admission = judge(self, call->subject);
        if (admission == ADMITTED)
            return call;
        if (admission == FILE_IS_BUSY)
            busy_file = &call->subject;
        else
            busy_user = &call->subject;
    }
    return NULL;
}

/* ---- serving ---- */

/* Releases the badge. */
static err_t serve(const struct service *service, struct request *r, struct subject subject)
{
    struct worker *w = r->server->context;
    w->request = r;
    err_t err = E_NOT_FINALIZED;
    if (!cluster_awaits_finalize())
        err = vfs_dispatch(service, r);
    w->request = NULL;
    refusal_note(r, err);
    if (err == E_QUOTA)
        err = refuse_for_quota(r, subject.user);
    if (err == E_IO && !the_fs.roster && disk_is_being_checked())
        err = E_CHECKING;
    if (subject.inode)
        badge_release(r->badge);
    return err == E_GONE ? E_IO : err; /* to a client, E_GONE means that this server has ended */
}

/* As os_serve does after a handler. */
static void answer(struct request *r, err_t err)
{
    if (err != REPLY_LATER)
        (void)reply_send(request_keep(r), err, &r->answer);
    for (uint32_t i = 0; i < IPC_HANDLES_MAX; i++)
        if (r->handles[i])
            os_handle_close(request_take(r, r->handles[i]));
    while (r->given_count)
        os_handle_close(r->given[--r->given_count]);
}

/* A request whose caller has gone is not served. */
static void resume(struct server *server, struct parked_call *call)
{
    struct request *r = call->request;
    ((struct worker *)server->context)->subject = call->subject;
    if (call->service)
        holding_end(&the_fs, holding_of(call->subject));
    if (call->service && reply_wanted(r->reply)) {
        r->server = server;
        reply_begin(&r->answer);
        answer(r, serve(call->service, r, call->subject));
    } else {
        if (call->service)
            answer(r, E_INTERRUPTED);
        if (call->subject.inode)
            badge_release(call->badge);
    }
    release(call);
}

static void serve_parked(struct server *server)
{
    for (struct parked_call *call = find_admitted(server->context); call; call = find_admitted(server->context)) {
        list_remove(&call->link);
        resume(server, call);
    }
}

static err_t serve_or_park(const struct service *service, struct request *r, bool on_file)
{
    struct worker *w = r->server->context;
    w->subject = (struct subject){.user = badge_user(r->badge)};
    if (on_file) {
        TRY(badge_hold(r->badge));
        w->subject = subject_of(r->badge);
    }
    if (judge(w, w->subject) == ADMITTED)
        return serve(service, r, w->subject);
    const err_t err = park_request(w->subject, service, r);
    if (err != REPLY_LATER && on_file)
        badge_release(r->badge);
    return err;
}

static err_t dispatch(const void *handlers, struct request *r)
{
    const struct service *service = handlers;
    bool is_open_file = r->badge && !badge_user(r->badge);
    bool serves_both = service->handlers == &capture_handlers || service->handlers == &recovery_handlers ||
                       service->handlers == &quota_handlers;
    bool on_file = service->handlers == &file_handlers || service->handlers == &direct_read_handlers ||
                   (serves_both && is_open_file);
    if (is_open_file && !on_file)
        return E_BAD_SYSCALL;
    begin_work(r->server->context);
    err_t err = serve_or_park(service, r, on_file);
    if (!list_empty(&parked) && find_admitted(r->server->context)) {
        answer(r, err);
        err = REPLY_LATER;
        serve_parked(r->server);
    }
    end_work(r->server->context);
    return err;
}

/* The requests of a killed program would keep its file open, and so its locks held. The close still holds the badge. */
static void drop_abandoned(struct server *server, uint64_t badge)
{
    list_for_each_safe(node, &parked)
    {
        struct parked_call *call = container_of(node, struct parked_call, link);
        if (call->badge == badge && !reply_wanted(call->request->reply)) {
            list_remove(node);
            resume(server, call);
        }
    }
}

static void on_closed(struct server *server, uint64_t badge)
{
    struct worker *w = server->context;
    begin_work(w);
    if (badge_opener(badge)) {
        w->subject = subject_of(badge);
        drop_abandoned(server, badge);
        w->subject.unlocks = badge_close(badge);
        if (w->subject.unlocks ? admits_unlocking(w, w->subject.inode) : judge(w, w->subject) == ADMITTED)
            badge_release(badge);
        else
            (void)park(w->subject, badge, NULL);
    }
    serve_parked(server);
    end_work(w);
}

static void worker_task(void *worker)
{
    static const struct service inner[] = {
        NAMES_SERVED_BY(&path_handlers),         FILE_SERVED_BY(&file_handlers),
        FS_SERVED_BY(&admin_handlers),           CAPTURE_SERVED_BY(&capture_handlers),
        RECOVERY_SERVED_BY(&recovery_handlers),  DIRECTORY_SERVED_BY(&directory_handlers),
        SNAPSHOTS_SERVED_BY(&snapshot_handlers), QUOTAS_SERVED_BY(&quota_handlers),
        TRANSFER_SERVED_BY(&transfer_handlers),  INOTIFY_SERVED_BY(&inotify_handlers),
        SPECIAL_SERVED_BY(&special_handlers),    REPLICAS_SERVED_BY(&replicas_handlers),
        LOOKUPS_SERVED_BY(&lookups_handlers),    DIRECT_READ_SERVED_BY(&direct_read_handlers)};
    struct worker *w = worker;
    struct service outer[sizeof inner / sizeof *inner];
    struct server server = {.endpoint = fs_endpoint, .services = outer, .closed = on_closed, .context = w};
    for (const struct service *s = inner; s < inner + sizeof inner / sizeof *inner; s++)
        outer[server.service_count++] = (struct service){s->number, dispatch, s};
    w->scratch = host_resize(NULL, IPC_LENT_MAX);
    w->thread = os_self()->handle;
    os_panic("fs: %s", os_error_text(UNLOCKED(os_serve(&server))));
}

void workers_run(void)
{
    workers_max = (uint32_t)smaller(larger(host_memory_bytes() / BYTES_FOR_A_WORKER, WORKERS_MIN), WORKERS_MAX);
    pool = allocate(workers_max * sizeof *pool);
    list_init(&parked);
    workers = 1;
    worker_task(&pool[0]);
}
