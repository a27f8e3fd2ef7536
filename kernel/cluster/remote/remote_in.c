/* Calls of a peer to objects here. A slot with a kernel-owned call stands in for the far thread. */
#include "remote_private.h"

#define SECOND_LOOK_NS 2000000ull
#define REPLY_KEY      (1ull << 32) /* keeps passed Replies apart from the peer's call numbers */

static struct remote_call_in *slot_make(struct remote_peer *p, uint64_t key)
{
    struct remote_call_in *s = remote_alloc(sizeof *s);
    if (s) {
        s->peer = p;
        remote_map_add(&p->in, &s->entry, key);
    }
    return s;
}

/* Not by call.context: a kernel handler that serves the call keeps its own there. */
static struct remote_call_in *slot_of(struct call *c)
{
    return container_of(c, struct remote_call_in, call);
}

static void slot_free(struct remote_call_in *s)
{
    remote_refs_drop(s->call.refs, IPC_HANDLES_MAX); /* the call ended before its receiver took them */
    if (s->second_look.armed)
        timer_disarm(&s->second_look);
    if (s->inline_bytes)
        remote_free(s->inline_bytes, s->inline_length);
    if (s->lent)
        remote_free(s->lent, s->lent_bytes);
    remote_map_remove(&s->peer->in, &s->entry);
    remote_free(s, sizeof *s);
}

/* False when memory is out, and the session must end: the far caller would wait for ever. */
static bool refuse(struct remote_peer *p, uint32_t far_call, err_t outcome)
{
    struct remote_message m = {.kind = REMOTE_ANSWER, .call = far_call, .outcome = outcome};
    return remote_enqueue(p, &m, true) != NULL;
}

/* Handles of an answer that find no place in the export table make the call fail: the far caller learns E_FULL. What is
 * left of them in the answer is dropped by the caller, once the message is queued. */
static err_t export_answer(struct remote_peer *p, struct ipc_message *answer, struct remote_message *m)
{
    uint32_t count = TAG_HANDLES(answer->tag);
    err_t err = remote_can_export(p, count) ? E_OK : E_FULL;
    uint32_t done = 0;
    while (done < count && !err) {
        err = remote_export(p, &answer->handles[done], &m->handles[done]);
        done += !err;
    }
    if (err)
        remote_unexport(p, m->handles, done);
    return err;
}

/* What the receiver wrote, from the first to the last of it. What it left out in between is the caller's: it may have
 * something there that never came here. */
static void describe_written(const struct remote_call_in *s, struct remote_message *m)
{
    const struct call *c = &s->call;
    uint32_t first = c->lent_scattered ? c->lent_first / 8 * 8 : c->lent_first;
    if (c->lent_first == c->lent_end)
        return;
    m->data_offset = first;
    m->data_bytes = c->lent_end - first;
    m->data = c->lent_kernel + first;
    m->written = c->lent_scattered ? c->lent_written + first / 8 : NULL;
}

static void describe_answer(struct remote_call_in *s, const struct ipc_message *answer, struct remote_message *m)
{
    m->tag = answer->tag & TAG(0xffff, 0xf, 0xf, 0xffff);
    __builtin_memcpy(m->words, answer->words, sizeof m->words);
    m->bytes = answer->bytes;
    describe_written(s, m);
}

static void answered(struct call *c, err_t err, struct ipc_message *answer)
{
    struct remote_call_in *s = slot_of(c);
    struct remote_peer *p = s->peer;
    struct remote_message m = {.kind = REMOTE_ANSWER, .call = (uint32_t)s->entry.key};
    err_t outcome = err ? err : export_answer(p, answer, &m);
    if (!outcome) {
        describe_answer(s, answer, &m);
        outcome = remote_enqueue_answer(p, &m) ? E_OK : E_UNKNOWN; /* it was worked on */
    }
    if (outcome)
        (void)refuse(p, m.call, outcome);
    if (!err)
        remote_refs_drop(answer->handles, TAG_HANDLES(answer->tag));
    slot_free(s);
}

static err_t provide_lent(struct call *c)
{
    struct remote_call_in *s = slot_of(c);
    bool writable = c->lent_direction & IPC_LEND_OUT;
    s->lent_bytes = (uint32_t)c->lent_length + (writable ? lent_map_bytes(c->lent_length) : 0);
    s->lent = c->lent_kernel = remote_alloc(s->lent_bytes);
    if (!s->lent)
        return E_NO_MEMORY;
    c->lent_written = writable ? s->lent + c->lent_length : NULL;
    return E_OK;
}

static const struct call_owner far_caller = {.done = answered, .provide_lent = provide_lent};

/* A range that brings no data gets its buffer when the server first uses it: a blocked reader holds none. */
static bool slot_buffer(struct remote_call_in *s, const struct remote_message *m)
{
    s->inline_length = TAG_BYTES(m->tag);
    if (s->inline_length) {
        s->inline_bytes = remote_alloc(s->inline_length);
        if (!s->inline_bytes)
            return false;
        s->call.bytes = __builtin_memcpy(s->inline_bytes, m->bytes, s->inline_length);
    }
    if (m->data_bytes) {
        if (provide_lent(&s->call) != E_OK)
            return false;
        __builtin_memcpy(s->lent + m->data_offset, m->data, m->data_bytes);
    }
    return true;
}

static void slot_fill(struct remote_call_in *s, const struct remote_message *m)
{
    struct call *c = &s->call;
    call_init(c, &far_caller, NULL);
    c->tag = m->tag | TAG_REMOTE;
    __builtin_memcpy(c->words, m->words, sizeof c->words);
    c->lent_length = m->lent_length;
    c->lent_direction = m->lent_direction;
    c->fence = m->fence;
    c->sender_node = s->peer->node;
    c->sender_boot = s->peer->boot[0];
}

/* Why the call cannot be made; E_OK if it was. Handles that came with it are released or moved in any case. */
static err_t begin(struct remote_peer *p, struct remote_call_in *s, const struct remote_message *m)
{
    struct handle_ref *target = remote_export_find(p, m->target);
    err_t err = !target || target->object->dead           ? E_GONE
                : target->object->type != OBJECT_ENDPOINT ? E_WRONG_TYPE
                                                          : E_OK;
    slot_fill(s, m);
    if (!err && !slot_buffer(s, m))
        err = E_NOT_DELIVERED;
    if (err) {
        remote_imports_release(p, m);
        return err;
    }
    err = remote_import_all(p, m, s->call.refs);
    if (err)
        return err;
    return call_send(&s->call, target);
}

bool remote_receive_call(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_call_in *s = slot_make(p, m->call);
    if (!s) {
        remote_imports_release(p, m);
        return refuse(p, m->call, E_NOT_DELIVERED);
    }
    err_t err = begin(p, s, m);
    if (err) {
        slot_free(s);
        return refuse(p, m->call, err);
    }
    return true;
}

static void cancel(struct remote_call_in *s)
{
    (void)call_cancel(&s->call);
    slot_free(s);
}

bool remote_receive_cancel(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_call_in *s = remote_map_find(&p->in, m->call);
    if (s) /* else the answer is on its way */
        cancel(s);
    return true;
}

static void interrupt_if_parked(struct timer *second_look)
{
    struct remote_call_in *s = container_of(second_look, struct remote_call_in, second_look);
    if (!call_try_interrupt(&s->call))
        return;
    (void)refuse(s->peer, (uint32_t)s->entry.key, E_INTERRUPTED);
    cancel(s);
}

/* Looks twice, because the network server is always busy now: it has just delivered this message. */
bool remote_receive_interrupt(struct remote_peer *p, const struct remote_message *m)
{
    struct remote_call_in *s = remote_map_find(&p->in, m->call);
    if (s && !s->second_look.armed) {
        timer_arm(&s->second_look, time_now_ns() + SECOND_LOOK_NS, interrupt_if_parked);
        interrupt_if_parked(&s->second_look);
    }
    return true;
}

void remote_calls_in_end(struct remote_peer *p)
{
    for (struct remote_call_in *s; (s = remote_map_next(&p->in, NULL));)
        cancel(s);
}

/* ---- Replies that were passed on ---- */

/* The Reply was used, or let go of: whoever passed it must know. */
static void reply_used(struct call *c, err_t err, struct ipc_message *answer)
{
    struct remote_call_in *s = slot_of(c);
    struct remote_peer *p = s->peer;
    struct remote_message m = {.kind = REMOTE_REPLY, .target = s->far_target};
    bool sent = !err && export_answer(p, answer, &m) == E_OK;
    if (sent) {
        describe_answer(s, answer, &m);
        sent = remote_enqueue_answer(p, &m);
    }
    if (!sent) {
        m = (struct remote_message){.kind = REMOTE_RELEASE, .target = s->far_target, .count = 1};
        (void)remote_enqueue(p, &m, true);
    }
    if (!err)
        remote_refs_drop(answer->handles, TAG_HANDLES(answer->tag));
    slot_free(s);
}

static const struct call_owner reply_holder = {.done = reply_used};

err_t remote_reply_import(struct remote_peer *p, uint64_t target, struct handle_ref *out)
{
    struct remote_call_in *s = slot_make(p, REPLY_KEY | target);
    if (!s) {
        struct remote_message m = {.kind = REMOTE_RELEASE, .target = target, .count = 1};
        (void)remote_enqueue(p, &m, true);
        return E_FULL;
    }
    s->far_target = target;
    call_init(&s->call, &reply_holder, NULL);
    call_make_reply(&s->call, out);
    return E_OK;
}

bool remote_receive_reply(struct remote_peer *p, const struct remote_message *m)
{
    struct handle_ref *export = remote_export_find(p, m->target), reply;
    if (!export || export->object->type != OBJECT_REPLY) {
        remote_imports_release(p, m);
        return export == NULL;
    }
    (void)remote_export_take(p, m->target, &reply);
    struct call *c = reply_use(&reply);
    if (!c) {
        remote_imports_release(p, m); /* its caller gave up */
        return true;
    }
    struct ipc_message answer = {.tag = m->tag, .bytes = m->bytes};
    __builtin_memcpy(answer.words, m->words, sizeof answer.words);
    err_t err = remote_import_all(p, m, answer.handles);
    if (err)
        call_fail(c, err);
    else
        (void)call_answer(c, &answer);
    return true;
}
