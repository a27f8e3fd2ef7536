/* System V message queues. The messages lie one after the other in one of two areas. Sending appends. Receiving copies
 * the others to the second area. One store of `extent` completes either.
 *
 * Each message in turn is claimed by the oldest waiting receiver that wants it and has no claim yet. It stays in the
 * area until that thread runs, but no other call sees it. Claims are computed again after each change, which never
 * leaves a receiver without one that had one. */
#include <base/try.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "memory/sysv.h"

#define FAMILY            SYSV_QUEUES
#define MESSAGE_BYTES_MAX 8192u
#define QUEUE_BYTES_MAX   16384u
#define AREA_BYTES    32000u /* the rest is for the headers, so a queue of tiny messages is full sooner than on Linux */
#define SECOND_AREA   0x80000000u
#define RECEIVERS_MAX 1024u
#define NO_CLAIM      UINT16_MAX

struct __attribute__((packed)) header {
    long type;
    uint16_t bytes;
};

struct queue {
    struct sysv_object object;
    time_t sent_s, received_s;
    pid_t sender, receiver;
    uint32_t capacity;
    uint32_t extent; /* the bytes in use, with SECOND_AREA */
    char areas[2][AREA_BYTES];
};

struct receiver {
    int32_t thread; /* 0: the entry is free */
    pid_t pid;
    uint64_t ticket;
    long type;
    uint16_t capacity;
    uint16_t claim;                /* the offset of its message */
    uint8_t is_except, is_checked; /* MSG_EXCEPT; its process was alive at its first claim */
};

/* It follows the queue in the file, unless a program of the 0.4 SDK has created that. */
struct line {
    uint64_t tickets;
    uint32_t end;
    struct receiver receivers[RECEIVERS_MAX];
};

/* A bit for each message, by its offset divided by the size of a header. */
struct claims {
    uint8_t bits[AREA_BYTES / sizeof(struct header) / CHAR_BIT];
};

/* A place among the messages. `header` is a checked copy. */
struct cursor {
    const char *area;
    uint32_t at, next, end;
    struct header header;
};

static struct cursor first_message(const struct queue *q)
{
    const uint32_t extent = q->extent;
    return (struct cursor){.area = q->areas[!!(extent & SECOND_AREA)], .end = MIN(extent & ~SECOND_AREA, AREA_BYTES)};
}

static bool next_message(struct cursor *c)
{
    c->at = c->next;
    if (c->at + sizeof c->header > c->end)
        return false;
    memcpy(&c->header, c->area + c->at, sizeof c->header);
    c->next = c->at + (uint32_t)sizeof c->header + c->header.bytes;
    return c->next <= c->end;
}

static bool is_wanted(long type, long wanted, bool is_except)
{
    if (wanted < 0)
        return (unsigned long)type <= -(unsigned long)wanted;
    return wanted == 0 || (type == wanted) != is_except;
}

/* ---- waiting receivers ---- */

#define for_each_receiver(r, line)                                                                                     \
    for (struct receiver *r = (line)->receivers; r < (line)->receivers + MIN((line)->end, RECEIVERS_MAX); r++)

static struct line *line_of(const struct sysv_visit *v)
{
    return v->bytes < sizeof(struct queue) + sizeof(struct line) ? NULL : (void *)((struct queue *)v->object + 1);
}

static struct receiver *oldest_receiver(struct line *line, struct header message)
{
    struct receiver *oldest = NULL;
    for_each_receiver(r, line)
    {
        if (r->thread && r->claim == NO_CLAIM && message.bytes <= r->capacity &&
            is_wanted(message.type, r->type, r->is_except) && (!oldest || r->ticket < oldest->ticket))
            oldest = r;
    }
    return oldest;
}

static void assign_messages(struct queue *q, struct line *line)
{
    for_each_receiver(r, line)
    {
        r->claim = NO_CLAIM;
    }
    for (struct cursor c = first_message(q); next_message(&c);) {
        struct receiver *r;
        for (;;) {
            r = oldest_receiver(line, c.header);
            if (!r || r->is_checked || !sysv_has_ended(r->pid))
                break;
            r->thread = 0;
        }
        if (r) {
            r->claim = (uint16_t)c.at;
            r->is_checked = true;
        }
    }
    __atomic_store_n(&q->object.served, q->object.changes, __ATOMIC_RELEASE);
}

/* The message of a receiver that has ended returns to the queue. Only `is_thorough` finds one that was awake then. */
static struct claims serve_receivers(const struct sysv_visit *v, bool is_thorough)
{
    struct queue *q = v->object;
    struct line *line = line_of(v);
    struct claims claims = {{0}};
    if (!line)
        return claims;
    for_each_receiver(r, line)
    {
        if (r->thread == HELD_OWNER_DIED ||
            (is_thorough && r->thread && r->claim != NO_CLAIM && sysv_has_ended(r->pid))) {
            sysv_announce(v);
            r->thread = 0;
        }
    }
    if (q->object.served != q->object.changes)
        assign_messages(q, line);
    for_each_receiver(r, line)
    {
        const uint32_t at = r->claim;
        if (r->thread && at < AREA_BYTES)
            claims.bits[at / sizeof(struct header) / CHAR_BIT] |= 1u << at / sizeof(struct header) % CHAR_BIT;
    }
    return claims;
}

static bool is_claimed(const struct claims *claims, const struct cursor *c)
{
    const size_t bit = c->at / sizeof c->header;
    return claims->bits[bit / CHAR_BIT] >> bit % CHAR_BIT & 1;
}

/* ---- the queue ---- */

static struct msqid_ds describe(const struct queue *q, const struct claims *claims)
{
    struct msqid_ds status = {.msg_perm = q->object.permissions,
                              .msg_stime = q->sent_s,
                              .msg_rtime = q->received_s,
                              .msg_ctime = q->object.changed_s,
                              .msg_qbytes = q->capacity,
                              .msg_lspid = q->sender,
                              .msg_lrpid = q->receiver};
    for (struct cursor c = first_message(q); next_message(&c);) {
        if (is_claimed(claims, &c))
            continue;
        status.msg_qnum++;
        status.msg_cbytes += c.header.bytes;
    }
    return status;
}

int msgget(key_t key, int flags)
{
    union {
        struct sysv_object object;
        char bytes[offsetof(struct queue, areas)];
    } start = {.bytes = {0}};
    struct sysv_visit v;
    start.object = (struct sysv_object){.permissions = sysv_permissions(key, flags), .changed_s = time(NULL)};
    memcpy(start.bytes + offsetof(struct queue, capacity), &(uint32_t){QUEUE_BYTES_MAX}, sizeof(uint32_t));
    bool is_new;
    const int id = sysv_get(FAMILY, flags,
                            &(struct sysv_contents){&start.object.permissions, sizeof start,
                                                    sizeof(struct queue) + sizeof(struct line),
                                                    sysv_file_mode(flags & 0777), false},
                            &is_new);
    if (id < 0 || is_new)
        return id;
    const int error = sysv_enter(FAMILY, id, sysv_access_of(flags), sizeof(struct queue), &v);
    if (!error)
        sysv_leave(&v);
    return error ? libc_fail(error) : id;
}

/* ---- sending and receiving. An attempt returns 0, EAGAIN if it has to wait, or another errno value. ---- */

struct transfer {
    int id, flags;
    unsigned access;
    char *message; /* a type, and then the text */
    size_t bytes;
    long type;
};

static int try_send(const struct sysv_visit *v, const struct transfer *t)
{
    struct queue *q = v->object;
    const struct cursor c = first_message(q);
    const struct header header = {t->type, (uint16_t)t->bytes};
    const uint32_t bytes = (uint32_t)(sizeof header + t->bytes);
    const struct claims claims = serve_receivers(v, c.end + bytes > AREA_BYTES);
    const struct msqid_ds status = describe(q, &claims);
    if (status.msg_cbytes + t->bytes > status.msg_qbytes || status.msg_qnum >= status.msg_qbytes ||
        c.end + bytes > AREA_BYTES)
        return EAGAIN;
    memcpy((char *)c.area + c.end, &header, sizeof header);
    memcpy((char *)c.area + c.end + sizeof header, t->message + sizeof(long), t->bytes);
    q->sender = getpid();
    q->sent_s = time(NULL);
    sysv_announce(v);
    __atomic_store_n(&q->extent, q->extent + bytes, __ATOMIC_RELEASE);
    return 0;
}

static bool find_message(const struct sysv_visit *v, const struct transfer *t, const struct receiver *own,
                         struct cursor *found)
{
    const struct claims claims = serve_receivers(v, false);
    const uint32_t claim = own ? own->claim : NO_CLAIM;
    bool any = false;
    for (struct cursor c = first_message(v->object); (!any || t->type < 0) && next_message(&c);) {
        const bool is_available = claim == NO_CLAIM ? !is_claimed(&claims, &c) : c.at == claim;
        if (is_available && is_wanted(c.header.type, t->type, t->flags & MSG_EXCEPT) &&
            (!any || c.header.type < found->header.type)) {
            *found = c;
            any = true;
        }
    }
    return any;
}

/* For MSG_COPY. */
static bool find_by_position(const struct sysv_visit *v, long position, struct cursor *found)
{
    const struct claims claims = serve_receivers(v, false);
    for (*found = first_message(v->object); position >= 0 && next_message(found);)
        if (!is_claimed(&claims, found) && position-- == 0)
            return true;
    return false;
}

static int try_receive(const struct sysv_visit *v, struct transfer *t, struct receiver *own)
{
    struct queue *q = v->object;
    struct cursor c;
    bool is_missing;
    if (t->flags & MSG_COPY)
        is_missing = !find_by_position(v, t->type, &c);
    else
        is_missing = !find_message(v, t, own, &c);
    if (is_missing)
        return EAGAIN;
    if (c.header.bytes > t->bytes && !(t->flags & MSG_NOERROR))
        return E2BIG;
    t->bytes = MIN(t->bytes, c.header.bytes);
    memcpy(t->message, &(long){c.header.type}, sizeof(long));
    memcpy(t->message + sizeof(long), c.area + c.at + sizeof c.header, t->bytes);
    if (t->flags & MSG_COPY)
        return 0;
    const bool to_second = c.area == q->areas[0];
    memcpy(q->areas[to_second], c.area, c.at);
    memcpy(q->areas[to_second] + c.at, c.area + c.next, c.end - c.next);
    q->receiver = getpid();
    q->received_s = time(NULL);
    sysv_announce(v);
    if (own) /* first, or it would claim another message if it were killed here */
        own->thread = 0;
    __atomic_store_n(&q->extent, (c.end - (c.next - c.at)) | (to_second ? SECOND_AREA : 0), __ATOMIC_RELEASE);
    return 0;
}

/* NULL: there is no free entry. */
static struct receiver *join_line(struct line *line, const struct transfer *t)
{
    for (uint32_t i = 0; line && i < RECEIVERS_MAX; i++) {
        struct receiver *r = &line->receivers[i];
        if (r->thread)
            continue;
        line->end = MAX(line->end, i + 1);
        *r = (struct receiver){.pid = getpid(),
                               .ticket = line->tickets++,
                               .type = t->type,
                               .capacity = MESSAGE_BYTES_MAX,
                               .claim = NO_CLAIM,
                               .is_except = !!(t->flags & MSG_EXCEPT)};
        if (!(t->flags & MSG_NOERROR) && t->bytes < MESSAGE_BYTES_MAX)
            r->capacity = (uint16_t)t->bytes;
        __atomic_store_n(&r->thread, (int32_t)shoal_thread_id(), __ATOMIC_RELEASE);
        return r;
    }
    return NULL;
}

/* A message goes before a signal and before the removal. */
static int receive_message(const struct sysv_visit *v, struct transfer *t)
{
    struct receiver *own = NULL;
    int error, wait_error = 0;
    for (;;) {
        error = try_receive(v, t, own);
        if (error != EAGAIN || wait_error || t->flags & IPC_NOWAIT)
            break;
        if (!own)
            own = join_line(line_of(v), t);
        wait_error = sysv_await(v, DEADLINE_NEVER, own ? &own->thread : NULL);
    }
    if (own)
        own->thread = 0;
    if (error == EAGAIN && wait_error)
        return wait_error;
    return error;
}

static int send_message(const struct sysv_visit *v, const struct transfer *t)
{
    for (;;) {
        const int error = try_send(v, t);
        if (error != EAGAIN || t->flags & IPC_NOWAIT)
            return error;
        TRY(sysv_await(v, DEADLINE_NEVER, NULL));
    }
}

static int transfer(void *context)
{
    struct transfer *t = context;
    struct sysv_visit v;
    TRY(sysv_enter(FAMILY, t->id, t->access, sizeof(struct queue), &v));
    int error;
    if (t->access == SYSV_WRITE)
        error = send_message(&v, t);
    else
        error = receive_message(&v, t);
    sysv_leave(&v);
    return error;
}

int msgsnd(int id, const void *message, size_t bytes, int flags)
{
    struct transfer t = {id, flags, SYSV_WRITE, (char *)message, bytes, 0};
    memcpy(&t.type, message, sizeof t.type);
    int error = EINVAL;
    if (bytes <= MESSAGE_BYTES_MAX && t.type >= 1)
        error = sysv_run(transfer, &t);
    return error ? libc_fail(error) : 0;
}

ssize_t msgrcv(int id, void *message, size_t capacity, long type, int flags)
{
    struct transfer t = {id, flags, SYSV_READ, message, capacity, type};
    if ((ssize_t)capacity < 0 || ((flags & MSG_COPY) && (flags & (MSG_EXCEPT | IPC_NOWAIT)) != IPC_NOWAIT))
        return libc_fail(EINVAL);
    const int error = sysv_run(transfer, &t);
    if (error)
        return libc_fail(error == EAGAIN ? ENOMSG : error);
    return (ssize_t)t.bytes;
}

/* ---- msgctl ---- */

static int control(const struct sysv_visit *v, int id, int command, struct msqid_ds *buffer)
{
    struct queue *q = v->object;
    if (command == IPC_RMID)
        return sysv_destroy(FAMILY, id, v);
    if (command == IPC_STAT) {
        const struct claims claims = serve_receivers(v, false);
        *buffer = describe(q, &claims);
        return 0;
    }
    if (command != IPC_SET)
        return EINVAL;
    if (buffer->msg_qbytes > QUEUE_BYTES_MAX)
        return EPERM;
    TRY(sysv_set(v, &buffer->msg_perm));
    sysv_announce(v);
    q->capacity = (uint32_t)buffer->msg_qbytes;
    return 0;
}

/* Queues that the caller may not read count without their messages. */
static void add_queue(int id, const struct stat *status, void *context)
{
    struct msginfo *sum = context;
    struct msqid_ds one;
    if (msgctl(id, IPC_STAT, &one))
        return;
    sum->msgmap += (int)one.msg_qnum;
    sum->msgtql += (int)one.msg_cbytes;
}

/* Returns the highest index. */
static int describe_all(struct msginfo *to)
{
    *to =
        (struct msginfo){.msgmax = MESSAGE_BYTES_MAX, .msgmnb = QUEUE_BYTES_MAX, .msgmni = INT32_MAX / QUEUE_BYTES_MAX};
    to->msgpool = shoal_sysv_survey(FAMILY, add_queue, to);
    return to->msgpool < 0 ? -1 : MAX(to->msgpool - 1, 0);
}

int msgctl(int id, int command, struct msqid_ds *buffer)
{
    struct sysv_visit v;
    if (command == IPC_INFO || command == MSG_INFO) {
        if (id < 0)
            return libc_fail(EINVAL);
        return describe_all((struct msginfo *)buffer);
    }
    const bool by_index = command == MSG_STAT || command == MSG_STAT_ANY;
    const unsigned access = command == IPC_RMID || command == IPC_SET ? SYSV_OWN : SYSV_READ;
    if (by_index)
        id = sysv_id_at(FAMILY, id);
    int error = sysv_enter(FAMILY, id, command == MSG_STAT_ANY ? 0 : access, sizeof(struct queue), &v);
    if (error)
        return libc_fail(error);
    error = control(&v, id, by_index ? IPC_STAT : command, buffer);
    sysv_leave(&v);
    if (error)
        return libc_fail(error);
    return by_index ? id : 0;
}
