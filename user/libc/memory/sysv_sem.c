/* System V semaphores.
 *
 * - A change of several words first logs their old values. Whoever finds the log not empty puts them back, so an
 *   operation that has to wait, and one whose process was killed, leaves no trace.
 * - A record says what a process has to undo on one semaphore, or how many of its threads wait for one. No server knows
 *   of them: every call applies the records of processes that have ended, and a waiter looks for those at intervals. */
#include <os/service.h>
#include <shoal/runtime.h>
#include <stdarg.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sem.h>
#include <unistd.h>

#include "memory/sysv.h"

#define FAMILY         "sem-"
#define SEMAPHORES_MAX 32000
#define OPERATIONS_MAX 250
#define VALUE_MAX      32767
#define RECORDS_MAX    1024u
#define LOG_MAX        (3u * OPERATIONS_MAX) /* a value, a pid and an adjustment for each */
#define UNDO_CHECK_MS  100u

enum record_kind { UNDOES, AWAITS_INCREASE, AWAITS_ZERO };

struct record {
    int32_t count; /* 0: the record is free */
    pid_t pid;
    uint16_t semaphore, kind;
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

/* The caller's, or a free one that is prepared for it. NULL: there is none. A free one was free before the log began.
 */
static struct record *own_record(struct set *s, uint16_t semaphore, enum record_kind kind)
{
    struct record *unused = NULL;
    for_each_record(r, s)
    {
        if (r->pid == getpid() && r->semaphore == semaphore && r->kind == kind)
            return r;
        if (!unused && !r->count && (r->pid != getpid() || !s->logged))
            unused = r;
    }
    const uint32_t end = s->records_end;
    if (!unused && end < RECORDS_MAX) {
        unused = &s->records[end];
        s->records_end = end + 1;
    }
    if (unused)
        *unused = (struct record){0, getpid(), semaphore, (uint16_t)kind};
    return unused;
}

static bool has_ended(pid_t pid)
{
    struct process_details details;
    if (pid == getpid())
        return false;
    return shoal_process_details(pid, &details) ? errno == ESRCH : details.ended;
}

/* Returns whether another process still has something to undo. */
static bool settle(const struct sysv_visit *v, bool waiters_too)
{
    struct set *s = v->object;
    bool others_undo = false;
    roll_back(v);
    for_each_record(r, s)
    {
        const struct record seen = *r;
        if (!seen.count || (seen.kind != UNDOES && !waiters_too))
            continue;
        if (!has_ended(seen.pid)) {
            others_undo |= seen.kind == UNDOES && seen.pid != getpid();
            continue;
        }
        if (seen.kind == UNDOES && seen.semaphore < count_of(v->bytes)) {
            struct semaphore *m = &s->semaphores[seen.semaphore];
            change(s, &m->value, (int32_t)MAX(MIN((int64_t)m->value + seen.count, VALUE_MAX), 0));
            change(s, &m->last_pid, seen.pid);
        }
        change(s, &r->count, 0);
        commit(v);
    }
    return others_undo;
}

/* ---- semget and semop ---- */

int semget(key_t key, int count, int flags)
{
    struct sysv_object start = {.permissions = sysv_permissions(key, flags), .changed_s = time(NULL)};
    struct sysv_visit v;
    if (count < 0 || count > SEMAPHORES_MAX)
        return libc_fail(EINVAL);
    const uint64_t bytes = count ? sizeof(struct set) + (size_t)count * sizeof(struct semaphore) : 0;
    const int id =
        sysv_get(FAMILY, flags,
                 &(struct sysv_contents){&start.permissions, sizeof start, bytes, sysv_file_mode(flags & 0777), false});
    if (id < 0)
        return -1;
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

static int apply(struct set *s, const struct sembuf *op)
{
    struct semaphore *m = &s->semaphores[op->sem_num];
    const int64_t value = (int64_t)m->value + op->sem_op;
    if (op->sem_op ? value < 0 : value != 0)
        return EAGAIN;
    if (value > VALUE_MAX)
        return ERANGE;
    if ((op->sem_flg & SEM_UNDO) && op->sem_op) {
        struct record *r = own_record(s, op->sem_num, UNDOES);
        if (!r)
            return ENOMEM;
        const int64_t adjustment = (int64_t)r->count - op->sem_op;
        if (adjustment < -VALUE_MAX - 1 || adjustment > VALUE_MAX)
            return ERANGE;
        change(s, &r->count, (int32_t)adjustment);
    }
    change(s, &m->value, (int32_t)value);
    change(s, &m->last_pid, getpid());
    return 0;
}

static int await_change(const struct sysv_visit *v, const struct sembuf *op, uint64_t deadline)
{
    struct record *r = own_record(v->object, op->sem_num, op->sem_op ? AWAITS_INCREASE : AWAITS_ZERO);
    if (!r)
        return ENOMEM;
    r->count++;
    const int error = sysv_await(v, deadline);
    r->count -= r->pid == getpid() && r->count > 0;
    return error;
}

static int operate_on(const struct sysv_visit *v, const struct request *request)
{
    const struct sembuf *const end = request->operations + request->count, *op;
    struct set *s = v->object;
    for (op = request->operations; op < end; op++)
        if (op->sem_num >= count_of(v->bytes))
            return EFBIG;
    for (;;) {
        const bool others_undo = settle(v, s->records_end >= RECORDS_MAX);
        int error = 0;
        for (op = request->operations; op < end && !(error = apply(s, op)); op++)
            continue;
        if (!error) {
            s->operated_s = time(NULL);
            commit(v);
            return 0;
        }
        roll_back(v);
        if (error != EAGAIN || (op->sem_flg & IPC_NOWAIT) || os_clock(CLOCK_ID_MONOTONIC_NS) >= request->deadline)
            return error;
        error = await_change(v, op,
                             others_undo ? MIN(request->deadline, os_deadline_ms(UNDO_CHECK_MS)) : request->deadline);
        if (error)
            return error;
    }
}

static int operate(void *context)
{
    const struct request *request = context;
    struct sysv_visit v;
    unsigned access = SYSV_READ;
    for (size_t i = 0; i < request->count; i++)
        access = request->operations[i].sem_op ? SYSV_WRITE : access;
    int error = sysv_enter(FAMILY, request->id, access, sizeof(struct set), &v);
    if (error)
        return error;
    error = operate_on(&v, request);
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
    }
    return count;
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
        return value < 0 || value > VALUE_MAX ? -ERANGE
                                              : set_values(v, number, 1, &(unsigned short){(unsigned short)value});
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
        *argument.status = (struct semid_ds){.sem_perm = s->object.permissions,
                                             .sem_otime = s->operated_s,
                                             .sem_ctime = s->object.changed_s,
                                             .sem_nsems = count};
        return command == SEM_STAT ? id : 0;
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
    const int sets = sysv_survey(FAMILY, add_semaphores, &semaphores);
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
    return command == SETVAL || command == SETALL ? SYSV_WRITE : SYSV_READ;
}

int semctl(int id, int number, int command, ...)
{
    struct sysv_visit v;
    va_list rest;
    va_start(rest, command);
    const union argument argument = va_arg(rest, union argument); /* without one, it is a register that is not used */
    va_end(rest);
    if (command == IPC_INFO || command == SEM_INFO)
        return id < 0 ? libc_fail(EINVAL) : describe_all(command, argument.limits);
    if (command == SEM_STAT)
        id = sysv_id_at(FAMILY, id);
    const int error = sysv_enter(FAMILY, id, access_for(command), sizeof(struct set), &v);
    if (error)
        return libc_fail(error);
    const int outcome = control(&v, id, number, command, argument);
    sysv_leave(&v);
    return outcome < 0 ? libc_fail(-outcome) : outcome;
}
