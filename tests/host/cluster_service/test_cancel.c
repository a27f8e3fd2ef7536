/* A caller gives up a write that waits in a batch. It may hear "not delivered" only if the write is never sent.
 * No account takes all proposals in flight.
 * The service's request handling is the kernel's own; the test plays the callers, the cluster thread and the node. */
#include "service/reach.h"
#include "service/service_private.h"

#include <stdarg.h>
#include <stdlib.h>
#include <test/check.h>

enum { WRITES = 4 };

static struct write {
    struct call call;
    uint8_t bytes[IPC_BYTES_MAX];
    uint64_t token; /* 0: the node does not have it */
    bool sent, answered;
    err_t err;
} writes[WRITES];

struct cluster cluster;
static const struct endpoint_handler *service;
static struct endpoint endpoint;
static uint32_t blocks, in_flight;
static struct permissions permitted;
static struct process process;
static char logged[100];

/* ---- the kernel ---- */

void unreached(void); /* see rules.mk */
void unreached(void)
{
    abort();
}

struct budget root_budget;
void kernel_lock(void) {}
void kernel_unlock(void) {}
void arch_irq_restore(uint64_t flags) {}
void handle_ref_drop(struct handle_ref *ref) {}
void cluster_guards_run(void) {}
uint64_t arch_irq_save(void)
{
    return 0;
}
uint64_t page_alloc_contiguous(uint64_t pages, uint64_t below)
{
    return 0;
}
bool call_may_reach(const struct call *c)
{
    return true;
}
void cluster_wake(void)
{
    cluster.inbox.woken = true;
}
void *kalloc(size_t bytes)
{
    blocks++;
    return calloc(1, bytes);
}
void kfree(void *object, size_t bytes)
{
    blocks--;
    free(object);
}
const struct permissions *authority_permissions(const struct object *o)
{
    return &permitted;
}
uint64_t time_now_ns(void)
{
    return 1;
}
void klog_event(enum log_event event, enum log_severity severity, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(logged, sizeof logged, format, arguments);
    va_end(arguments);
}

err_t authority_init(struct budget *budget, const struct endpoint_handler *handler, struct endpoint **out)
{
    service = handler;
    return E_OK;
}

const uint8_t *call_bytes(const struct call *c)
{
    return c->bytes;
}

err_t call_answer(struct call *c, struct ipc_message *answer)
{
    container_of(c, struct write, call)->err = TAG_OP(answer->tag);
    container_of(c, struct write, call)->answered = true;
    return E_OK;
}

/* ---- the node ---- */

static void begin(struct request *r)
{
    (void)service_propose(r, &(struct tables_op){.kind = TABLES_KEY_PUT});
}

#define NEEDS(op, OP, classes)             const struct service_op service_##op##_op = {.begin = begin};
#define NEEDS_NAME(op, OP, classes, field) NEEDS(op, OP, classes)
#define NEEDS_STEPS                        NEEDS_NAME
#include "service/permissions.def"

err_t node_propose(struct node *n, uint64_t token, struct tables_op *op)
{
    container_of(cluster_request(token)->call, struct write, call)->token = token;
    in_flight++;
    return E_OK;
}

uint32_t node_proposals_in_flight(const struct node *n)
{
    return in_flight;
}

bool node_withdraw(struct node *n, uint64_t token)
{
    for (struct write *w = writes; w < writes + WRITES; w++) {
        if (w->token == token && !w->sent) {
            w->token = 0;
            return true;
        }
    }
    return false;
}

static void send_proposals(void)
{
    for (struct write *w = writes; w < writes + WRITES; w++)
        if (w->token && !w->sent)
            w->sent = cluster_sending(NULL, w->token, true);
}

/* ---- the tests ---- */

static void put(struct write *w)
{
    static struct thread thread = {.process = &process};
    struct msg m = {.bytes = w->bytes};
    const struct cluster_put_in in = {.key = "k", .key_length = 1, .value = "v", .value_length = 1};
    CHECK_EQUAL(cluster_put_in_encode(&in, &m), E_OK);
    w->call = (struct call){.thread = &thread, .tag = m.tag, .bytes = w->bytes};
    memcpy(w->call.words, m.words, sizeof m.words);
    CHECK_EQUAL(service->request(&endpoint, &w->call), E_OK);
}

/* The first write is in flight, and the others wait for the next round. */
static void make_batch(void)
{
    memset(writes, 0, sizeof writes);
    in_flight = 0;
    put(&writes[0]);
    cluster_service_run();
    send_proposals();
    cluster.inbox.writes_wait = cluster_round_follows();
    cluster.inbox.woken = false;
    for (uint32_t i = 1; i < WRITES; i++)
        put(&writes[i]);
    CHECK(!cluster.inbox.woken);
    cluster.inbox.writes_wait = false;
}

/* Cancels one write and commits what is sent. The others must succeed, and no request may be left. */
static void cancel_and_commit(struct write *cancelled, bool delivered)
{
    CHECK_EQUAL(service->cancelled(&endpoint, &cancelled->call), delivered);
    send_proposals();
    cluster_service_run();
    send_proposals();
    for (struct write *w = writes; w < writes + WRITES; w++) {
        CHECK_EQUAL(w->sent, w != cancelled || delivered);
        if (w->sent)
            cluster_proposed(NULL, w->token, &(struct tables_result){.err = E_OK});
        CHECK_EQUAL(w->answered, w != cancelled);
        CHECK_EQUAL(w->err, E_OK);
    }
    CHECK_EQUAL(blocks, 0);
}

static void test_waiting_write_is_not_delivered(void)
{
    for (uint32_t i = 1; i < WRITES; i++) {
        make_batch();
        cancel_and_commit(&writes[i], false);
    }
}

static void test_proposed_write_is_withdrawn(void)
{
    for (uint32_t i = 1; i < WRITES; i++) {
        make_batch();
        cluster_service_run();
        CHECK(writes[i].token);
        cancel_and_commit(&writes[i], false);
        CHECK(!writes[i].token);
    }
}

static void test_sent_write_has_an_unknown_outcome(void)
{
    for (uint32_t i = 0; i < WRITES; i++) {
        make_batch();
        cluster_service_run();
        send_proposals();
        cancel_and_commit(&writes[i], true);
    }
}

/* Each write comes from another process, and none is committed. Returns how many were proposed. */
static uint32_t flood(uint32_t classes)
{
    static struct write flooding[NODE_REQUESTS_MAX + 1];
    const uint32_t before = in_flight;
    struct write *w;
    permitted.classes = CLUSTER_MAY_WRITE | classes;
    do {
        w = &flooding[in_flight];
        *w = (struct write){.err = E_OK};
        process.object.serial++;
        put(w);
        cluster_service_run();
    } while (!w->answered);
    CHECK_EQUAL(w->err, E_NOT_DELIVERED);
    return in_flight - before;
}

static void test_no_account_takes_all_proposals(void)
{
    in_flight = 0;
    CHECK_EQUAL(flood(OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT), 210);
    CHECK(strcmp(logged, "share: refused to user 40000: proposals in flight") == 0);
    CHECK(strcmp(service_refused_share(&(struct request){.serial = process.object.serial}), "proposals in flight") ==
          0);
    CHECK(!service_refused_share(&(struct request){.serial = process.object.serial - 32}));
    CHECK_EQUAL(flood((OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT), 26);
    CHECK_EQUAL(flood(0), 3);
    CHECK_EQUAL(flood(CLUSTER_MAY_SERVE), 17);
}

int main(void)
{
    permitted = permissions_all;
    list_init(&cluster.inbox.requests);
    list_init(&cluster.inbox.cancelled);
    list_init(&cluster.requests);
    cluster.node = (struct node *)writes; /* the service only passes it on */
    cluster_service_init();
    blocks = 0;
    RUN(test_waiting_write_is_not_delivered);
    RUN(test_proposed_write_is_withdrawn);
    RUN(test_sent_write_has_an_unknown_outcome);
    RUN(test_no_account_takes_all_proposals);
    return 0;
}
