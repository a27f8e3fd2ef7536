/* System V semaphores.
 *
 * - A change of several words first logs their old values. Whoever finds the log not empty puts them back, so an
 *   operation that has to wait, and one whose process was killed, leaves no trace.
 * - A record says what a process has to undo on one semaphore, or how many of its threads wait for one. No server knows
 *   of them: every call applies the records of processes that have ended, and a waiter looks for those at intervals.
 * - A waiter's request is a REQUEST record, followed by an OPERATION record for each operation. Whoever serves it
 *   applies the operations and sets IS_SERVED in one change. Only the waiter finds its own errors.
 * - Requests give way when a record of another kind is needed. */
#include <base/try.h>
#include <os/service.h>
#include <stdarg.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sem.h>
#include <unistd.h>

#include "memory/sysv.h"

#define FAMILY         SYSV_SETS
#define SEMAPHORES_MAX 32000
#define OPERATIONS_MAX 250
#define VALUE_MAX      32767
#define RECORDS_MAX    1024u
#define LOG_MAX        (3u * OPERATIONS_MAX) /* a value and an adjustment for each, and some to spare */
#define REQUESTS_MAX   (RECORDS_MAX / 2)
#define UNDO_CHECK_MS  100u

enum record_kind { UNDOES, AWAITS_INCREASE, AWAITS_ZERO, REQUEST, OPERATION };

/* Above sem_op in an OPERATION. Its thread counts as waiting for the one with IS_BLOCKING. The first gets IS_SERVED. */
enum { IS_USED = 1 << 16, HAS_UNDO = 1 << 17, IS_BLOCKING = 1 << 18, IS_SERVED = 1 << 19 };

struct record {
    union { /* 0: the record is free */
        int32_t count;
        int32_t thread;    /* REQUEST */
        int32_t operation; /* OPERATION */
    };
    pid_t pid;
    union {
        uint16_t semaphore;
        uint16_t place; /* REQUEST: older ones have lower places */
    };
    uint16_t kind;
};

struct semaphore {
    int32_t value;
    pid_t last_pid;
};

struct set {
    struct sysv_object object;
    time_t operated_s;
    uint32_t logged, records_end;
    struct {
        uint32_t offset;
        int32_t value;
    } log[LOG_MAX];
    struct record records[RECORDS_MAX];
    struct semaphore semaphores[];
};

union argument {
    int value;
    struct semid_ds *status;
    unsigned short *values;
    struct seminfo *limits;
};

static uint32_t count_of(uint64_t bytes)
{
    return bytes < sizeof(struct set) ? 0 : (uint32_t)((bytes - sizeof(struct set)) / sizeof(struct semaphore));
}

/* ---- the log ---- */

static void change(struct set *s, int32_t *word, int32_t value)
{
    const uint32_t index = s->logged % LOG_MAX;
    s->log[index].offset = (uint32_t)((char *)word - (char *)s);
    s->log[index].value = *word;
    __atomic_store_n(&s->logged, index + 1, __ATOMIC_RELEASE);
    __atomic_store_n(word, value, __ATOMIC_RELEASE);
}

static void roll_back(const struct sysv_visit *v)
{
    struct set *s = v->object;
    for (uint32_t i = MIN(s->logged, LOG_MAX); i-- > 0;) {
        const uint32_t offset = s->log[i].offset;
        if (offset <= v->bytes - sizeof(int32_t))
            memcpy((char *)s + offset, &s->log[i].value, sizeof(int32_t));
    }
    __atomic_store_n(&s->logged, 0, __ATOMIC_RELEASE);
}

static void commit(const struct sysv_visit *v)
{
    sysv_announce(v);
    __atomic_store_n(&((struct set *)v->object)->logged, 0, __ATOMIC_RELEASE);
}

/* ---- records ---- */

#define for_each_record(r, s)                                                                                          \
    for (struct record *r = (s)->records; r < (s)->records + MIN((s)->records_end, RECORDS_MAX); r++)

/* The process's, or a free one that is prepared for it. NULL: there is none. A free one was free before the log began.
 */
static struct record *record_of(struct set *s, pid_t pid, uint16_t semaphore, enum record_kind kind)
{
    struct record *unused = NULL;
    for_each_record(r, s)
    {
        if (r->pid == pid && r->semaphore == semaphore && r->kind == kind)
            return r;
        if (!unused && !r->count && (r->pid != pid || !s->logged))
            unused = r;
    }
    const uint32_t end = s->records_end;
    if (!unused && end < RECORDS_MAX) {
        unused = &s->records[end];
        s->records_end = end + 1;
    }
    if (unused)
        *unused = (struct record){.pid = pid, .semaphore = semaphore, .kind = (uint16_t)kind};
    return unused;
}

static int apply(struct set *s, pid_t pid, const struct sembuf *op)
{
    struct semaphore *m = &s->semaphores[op->sem_num];
    const int64_t value = (int64_t)m->value + op->sem_op;
    if (op->sem_op ? value < 0 : value != 0)
        return EAGAIN;
    if (value > VALUE_MAX)
        return ERANGE;
    if ((op->sem_flg & SEM_UNDO) && op->sem_op) {
        struct record *r = record_of(s, pid, op->sem_num, UNDOES);
        if (!r)
            return ENOMEM;
        const int64_t adjustment = (int64_t)r->count - op->sem_op;
        if (adjustment < -VALUE_MAX - 1 || adjustment > VALUE_MAX)
            return ERANGE;
        change(s, &r->count, (int32_t)adjustment);
    }
    change(s, &m->value, (int32_t)value);
    return 0;
}

/* ---- requests of waiters ---- */

static bool is_operation(const struct set *s, const struct record *r)
{
    return r < s->records + RECORDS_MAX && r->operation && r->kind == OPERATION;
}

#define for_each_operation(r, s, head)                                                                                 \
    for (struct record *r = (head) + 1; is_operation(s, r) && r->pid == (head)->pid; r++)

static bool is_request(const struct set *s, const struct record *r)
{
    return r->thread && r->kind == REQUEST && is_operation(s, r + 1);
}

static bool is_served(const struct record *head)
{
    return head[1].operation & IS_SERVED;
}

static void withdraw(struct set *s, struct record *head)
{
    __atomic_store_n(&head->thread, 0, __ATOMIC_SEQ_CST);
    for_each_operation(r, s, head)
    {
        r->operation = 0;
    }
}

/* The indexes of the requests that still wait, oldest first. Closes the gaps between their places. */
static uint16_t list_requests(struct set *s, uint16_t line[REQUESTS_MAX])
{
    uint16_t count = 0;
    memset(line, 0xff, REQUESTS_MAX * sizeof *line);
    for_each_record(r, s)
    {
        if (r->kind == REQUEST && r->thread == HELD_OWNER_DIED)
            withdraw(s, r);
        if (is_request(s, r) && !is_served(r))
            line[r->place % REQUESTS_MAX] = (uint16_t)(r - s->records);
    }
    for (uint32_t place = 0; place < REQUESTS_MAX; place++) {
        if (line[place] == UINT16_MAX)
            continue;
        s->records[line[place]].place = count;
        line[count++] = line[place];
    }
    return count;
}

/* NULL: there are not enough free records in a row. */
static struct record *add_request(struct set *s, const struct sembuf *operations, size_t count)
{
    uint16_t line[REQUESTS_MAX];
    const uint16_t place = list_requests(s, line);
    uint32_t end = 0, unused = 0;
    for (; unused <= count && end < RECORDS_MAX; end++)
        unused = s->records[end].count ? 0 : unused + 1;
    if (unused <= count)
        return NULL;
    struct record *head = &s->records[end - unused];
    s->records_end = MAX(s->records_end, end);
    for (size_t i = 0; i < count; i++) {
        const struct sembuf op = operations[i];
        const int32_t operation = (uint16_t)op.sem_op | IS_USED | (op.sem_flg & SEM_UNDO ? HAS_UNDO : 0);
        head[1 + i] = (struct record){.pid = getpid(), .semaphore = op.sem_num, .kind = OPERATION};
        __atomic_store_n(&head[1 + i].operation, operation, __ATOMIC_RELEASE);
    }
    *head = (struct record){.pid = getpid(), .place = place, .kind = REQUEST};
    __atomic_store_n(&head->thread, (int32_t)shoal_thread_id(), __ATOMIC_RELEASE);
    return head;
}

static bool withdraw_newest(struct set *s)
{
    uint16_t line[REQUESTS_MAX];
    const uint16_t count = list_requests(s, line);
    if (count)
        withdraw(s, &s->records[line[count - 1]]);
    return count > 0;
}

static bool alters(const struct set *s, struct record *head)
{
    for_each_operation(r, s, head)
    {
        if ((short)r->operation)
            return true;
    }
    return false;
}

static bool serve(const struct sysv_visit *v, struct record *head)
{
    struct set *s = v->object;
    if (!is_request(s, head) || is_served(head))
        return false;
    for_each_operation(r, s, head)
    {
        const struct sembuf op = {r->semaphore, (short)r->operation, r->operation & HAS_UNDO ? SEM_UNDO : 0};
        if (op.sem_num >= count_of(v->bytes) || apply(s, head->pid, &op)) {
            roll_back(v);
            return false;
        }
    }
    if (sysv_has_ended(head->pid)) {
        roll_back(v);
        withdraw(s, head);
        return false;
    }
    for_each_operation(r, s, head)
    {
        const uint32_t number = r->semaphore;
        if (number < count_of(v->bytes))
            s->semaphores[number].last_pid = head->pid;
    }
    change(s, &head[1].operation, head[1].operation | IS_SERVED);
    s->operated_s = time(NULL);
    commit(v);
    return true;
}

/* Those that only wait for zeros see each state before the oldest possible request alters it. */
static void serve_requests(const struct sysv_visit *v)
{
    struct set *s = v->object;
    uint16_t line[REQUESTS_MAX];
    for (bool has_changed = s->object.served != s->object.changes; has_changed;) {
        const uint16_t count = list_requests(s, line);
        for (uint16_t i = 0; i < count; i++)
            if (!alters(s, &s->records[line[i]]))
                serve(v, &s->records[line[i]]);
        has_changed = false;
        for (uint16_t i = 0; i < count && !has_changed; i++)
            has_changed = serve(v, &s->records[line[i]]);
    }
    __atomic_store_n(&s->object.served, s->object.changes, __ATOMIC_RELEASE);
}

/* Every call begins with this. A removed set undoes nothing more. */
static void settle(const struct sysv_visit *v, bool waiters_too)
{
    struct set *s = v->object;
    pid_t alive = getpid();
    roll_back(v);
    serve_requests(v);
    if (s->object.removed)
        return;
    for_each_record(r, s)
    {
        const struct record seen = *r;
        if (!seen.count || seen.pid == alive || (seen.kind != UNDOES && !waiters_too))
            continue;
        if (!sysv_has_ended(seen.pid)) {
            alive = seen.pid;
            continue;
        }
        if (seen.kind == UNDOES && seen.semaphore < count_of(v->bytes)) {
            struct semaphore *m = &s->semaphores[seen.semaphore];
            change(s, &m->value, (int32_t)MAX(MIN((int64_t)m->value + seen.count, VALUE_MAX), 0));
            change(s, &m->last_pid, seen.pid);
        }
        change(s, &r->count, 0);
        commit(v);
        serve_requests(v);
    }
}

static bool others_undo(struct set *s)
{
    for_each_record(r, s)
    {
        if (r->count && r->kind == UNDOES && r->pid != getpid())
            return true;
    }
    return false;
}

/* ---- semget and semop ---- */

int semget(key_t key, int count, int flags)
{
    struct sysv_object start = {.permissions = sysv_permissions(key, flags), .changed_s = time(NULL)};
    struct sysv_visit v;
    if (count < 0 || count > SEMAPHORES_MAX)
        return libc_fail(EINVAL);
    const uint64_t bytes = count ? sizeof(struct set) + (size_t)count * sizeof(struct semaphore) : 0;
    bool is_new;
    const int id = sysv_get(
        FAMILY, flags,
        &(struct sysv_contents){&start.permissions, sizeof start, bytes, sysv_file_mode(flags & 0777), false}, &is_new);
    if (id < 0 || is_new)
        return id;
    const int error = sysv_enter(FAMILY, id, sysv_access_of(flags), sizeof(struct set), &v);
    if (error)
        return libc_fail(error);
    sysv_leave(&v);
    return (uint32_t)count > count_of(v.bytes) ? libc_fail(EINVAL) : id;
}

struct request {
    int id;
    const struct sembuf *operations;
    size_t count;
    uint64_t deadline;
};

/* The state of one call. */
struct waiter {
    struct record *head; /* of its request in the set, or NULL */
    size_t blocking;     /* the index of the operation that has to wait */
    bool has_swept;      /* it has freed the records of waiters that have ended */
};

static int attempt(const struct sysv_visit *v, const struct request *request, struct waiter *w)
{
    struct set *s = v->object;
    if (w->head &&
        (!is_request(s, w->head) || w->head->pid != getpid() || w->head->thread != (int32_t)shoal_thread_id()))
        w->head = NULL; /* it had to give way */
    if (w->head && is_served(w->head))
        return 0;
    for (w->blocking = 0; w->blocking < request->count; w->blocking++) {
        const int error = apply(s, getpid(), &request->operations[w->blocking]);
        if (error) {
            roll_back(v);
            return error;
        }
    }
    for (size_t i = 0; i < request->count; i++)
        s->semaphores[request->operations[i].sem_num].last_pid = getpid();
    s->operated_s = time(NULL);
    commit(v);
    return 0;
}

static enum record_kind awaited_by(short sem_op)
{
    return sem_op ? AWAITS_INCREASE : AWAITS_ZERO;
}

/* ENOMEM: it lacks records, and has not waited. */
static int await_change(const struct sysv_visit *v, const struct request *request, struct waiter *w)
{
    struct set *s = v->object;
    const struct sembuf *op = &request->operations[w->blocking];
    const uint64_t check = others_undo(s) ? os_deadline_ms(UNDO_CHECK_MS) : DEADLINE_NEVER;
    struct record *r = record_of(s, getpid(), op->sem_num, awaited_by(op->sem_op));
    int error = ENOMEM;
    if (!r)
        return error;
    r->count++;
    if (!w->head)
        w->head = add_request(s, request->operations, request->count);
    if (w->head) {
        for (size_t i = 0; i < request->count; i++)
            w->head[1 + i].operation &= ~IS_BLOCKING;
        w->head[1 + w->blocking].operation |= IS_BLOCKING;
    }
    if (w->head || w->has_swept)
        error = sysv_await(v, MIN(request->deadline, check), w->head ? &w->head->thread : NULL);
    if (r->pid == getpid() && r->count > 0)
        r->count--;
    return error;
}

/* False: there are none to free. */
static bool free_records(const struct sysv_visit *v, struct waiter *w)
{
    if (w->has_swept)
        return withdraw_newest(v->object);
    settle(v, true);
    w->has_swept = true;
    return true;
}

/* Success goes before a signal, the deadline and the removal. */
static int complete(const struct sysv_visit *v, const struct request *request, struct waiter *w)
{
    for (int wait_error = 0;;) {
        settle(v, false);
        int error = attempt(v, request, w);
        if (error == EAGAIN) {
            if (wait_error)
                return wait_error;
            if ((request->operations[w->blocking].sem_flg & IPC_NOWAIT) ||
                os_clock(CLOCK_ID_MONOTONIC_NS) >= request->deadline)
                return EAGAIN;
            error = await_change(v, request, w);
            if (error != ENOMEM) {
                wait_error = error;
                continue;
            }
        }
        if (error != ENOMEM || !free_records(v, w))
            return error;
    }
}

static int operate_on(const struct sysv_visit *v, const struct request *request)
{
    struct waiter w = {0};
    for (size_t i = 0; i < request->count; i++)
        if (request->operations[i].sem_num >= count_of(v->bytes))
            return EFBIG;
    const int error = complete(v, request, &w);
    if (w.head)
        withdraw(v->object, w.head);
    return error;
}

static int operate(void *context)
{
    const struct request *request = context;
    struct sysv_visit v;
    unsigned access = SYSV_READ;
    for (size_t i = 0; i < request->count; i++)
        if (request->operations[i].sem_op)
            access = SYSV_WRITE;
    TRY(sysv_enter(FAMILY, request->id, access, sizeof(struct set), &v));
    int error = operate_on(&v, request);
    sysv_leave(&v);
    return error;
}

int semtimedop(int id, struct sembuf *operations, size_t count, const struct timespec *timeout)
{
    if (count > OPERATIONS_MAX)
        return libc_fail(E2BIG);
    if (!count || (timeout && (timeout->tv_sec < 0 || !timespec_valid(timeout))))
        return libc_fail(EINVAL);
    const int error =
        sysv_run(operate, &(struct request){id, operations, count, timeout ? deadline_after(timeout) : DEADLINE_NEVER});
    return error ? libc_fail(error) : 0;
}

int semop(int id, struct sembuf *operations, size_t count)
{
    return semtimedop(id, operations, count, NULL);
}

/* ---- semctl. These return its result, or a negated errno value. ---- */

static int set_values(const struct sysv_visit *v, uint32_t first, uint32_t count, const unsigned short *values)
{
    struct set *s = v->object;
    for (uint32_t i = 0; i < count; i++)
        if (values[i] > VALUE_MAX)
            return -ERANGE;
    sysv_announce(v);
    for_each_record(r, s)
    {
        if (r->kind == UNDOES && r->semaphore - first < count)
            r->count = 0;
    }
    for (uint32_t i = 0; i < count; i++)
        s->semaphores[first + i] = (struct semaphore){values[i], getpid()};
    s->object.changed_s = time(NULL);
    return 0;
}

static int count_waiters(struct set *s, uint32_t semaphore, enum record_kind kind)
{
    int count = 0;
    for_each_record(r, s)
    {
        count += r->semaphore == semaphore && r->kind == kind ? r->count & VALUE_MAX : 0;
        if (!is_request(s, r) || !is_served(r))
            continue;
        for_each_operation(op, s, r)
        {
            if ((op->operation & IS_BLOCKING) && op->semaphore == semaphore && awaited_by((short)op->operation) == kind)
                count--;
        }
    }
    return MAX(count, 0);
}

static int control_one(const struct sysv_visit *v, uint32_t number, int command, int value)
{
    struct set *s = v->object;
    if (number >= count_of(v->bytes))
        return -EINVAL;
    switch (command) {
    case GETVAL:
        return s->semaphores[number].value & VALUE_MAX;
    case GETPID:
        return s->semaphores[number].last_pid & INT32_MAX;
    case GETNCNT:
    case GETZCNT:
        return count_waiters(s, number, command == GETNCNT ? AWAITS_INCREASE : AWAITS_ZERO);
    case SETVAL:
        if (value < 0 || value > VALUE_MAX)
            return -ERANGE;
        return set_values(v, number, 1, &(unsigned short){(unsigned short)value});
    default:
        return -EINVAL;
    }
}

static int control(const struct sysv_visit *v, int id, int number, int command, union argument argument)
{
    const struct set *s = v->object;
    const uint32_t count = count_of(v->bytes);
    settle(v, command == GETNCNT || command == GETZCNT);
    switch (command) {
    case IPC_RMID:
        return -sysv_destroy(FAMILY, id, v);
    case IPC_SET:
        return -sysv_set(v, &argument.status->sem_perm);
    case IPC_STAT:
    case SEM_STAT:
    case SEM_STAT_ANY:
        *argument.status = (struct semid_ds){.sem_perm = s->object.permissions,
                                             .sem_otime = s->operated_s,
                                             .sem_ctime = s->object.changed_s,
                                             .sem_nsems = count};
        return command == IPC_STAT ? 0 : id;
    case GETALL:
        for (uint32_t i = 0; i < count; i++)
            argument.values[i] = (unsigned short)s->semaphores[i].value;
        return 0;
    case SETALL:
        return set_values(v, 0, count, argument.values);
    default:
        return control_one(v, (uint32_t)number, command, argument.value);
    }
}

static void add_semaphores(int id, const struct stat *status, void *sum)
{
    *(int *)sum += (int)count_of((uint64_t)status->st_size);
}

/* Returns the highest index. */
static int describe_all(int command, struct seminfo *to)
{
    int semaphores = 0;
    const int sets = shoal_sysv_survey(FAMILY, add_semaphores, &semaphores);
    if (sets < 0)
        return -1;
    *to = (struct seminfo){.semmni = INT32_MAX / SEMAPHORES_MAX,
                           .semmns = INT32_MAX,
                           .semmsl = SEMAPHORES_MAX,
                           .semopm = OPERATIONS_MAX,
                           .semume = RECORDS_MAX,
                           .semusz = command == SEM_INFO ? sets : (int)sizeof(struct record),
                           .semvmx = VALUE_MAX,
                           .semaem = command == SEM_INFO ? semaphores : VALUE_MAX};
    return MAX(sets - 1, 0);
}

static unsigned access_for(int command)
{
    if (command == IPC_RMID || command == IPC_SET)
        return SYSV_OWN;
    if (command == SEM_STAT_ANY)
        return 0;
    return command == SETVAL || command == SETALL ? SYSV_WRITE : SYSV_READ;
}

int shoal_semaphore_count(int id)
{
    struct sysv_visit v;
    const int error = sysv_enter(FAMILY, id, 0, sizeof(struct set), &v);
    if (error)
        return libc_fail(error);
    sysv_leave(&v);
    return (int)count_of(v.bytes);
}

int semctl(int id, int number, int command, ...)
{
    struct sysv_visit v;
    va_list rest;
    va_start(rest, command);
    const union argument argument = va_arg(rest, union argument); /* without one, it is a register that is not used */
    va_end(rest);
    if (command == IPC_INFO || command == SEM_INFO) {
        if (id < 0)
            return libc_fail(EINVAL);
        return describe_all(command, argument.limits);
    }
    if (command == SEM_STAT || command == SEM_STAT_ANY)
        id = sysv_id_at(FAMILY, id);
    const int error = sysv_enter(FAMILY, id, access_for(command), sizeof(struct set), &v);
    if (error)
        return libc_fail(error);
    const int outcome = control(&v, id, number, command, argument);
    sysv_leave(&v);
    return outcome < 0 ? libc_fail(-outcome) : outcome;
}
