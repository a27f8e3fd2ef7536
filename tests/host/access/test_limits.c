/* The limits on connections and on helper processes. */
#include "access.h"
#include "connections/admission.h"
#include "http/protocol/proxies.h"
#include "http/protocol/tls.h"
#include "world.h"

#include <idl/socket.h>
#include <sched.h>
#include <semaphore.h>

#define CONNECTION_BYTES (1u << 20)

static sem_t hang_up;

static void serve(handle_t socket, struct ticket *ticket)
{
    CHECK_EQUAL(sem_wait(&hang_up), 0);
}

static unsigned connect_all(struct admission *a, uint32_t peer)
{
    unsigned count = 0;
    while (admission_serve(a, HANDLE_NONE, peer, serve))
        count++;
    return count;
}

static void close_all(struct admission *a, unsigned count)
{
    while (count--)
        sem_post(&hang_up);
    while (!admission_is_idle(a))
        sched_yield();
}

static void test_one_address_leaves_connections_for_others(void)
{
    static struct admission a = ADMISSION("test", "connections", CONNECTION_BYTES, 100, 100);
    world->memory_bytes = 16ull * CONNECTION_BYTES;
    CHECK_EQUAL(connect_all(&a, 1), 14);
    CHECK_EQUAL(connect_all(&a, 2), 2);
    CHECK_EQUAL(connect_all(&a, 3), 0);
    close_all(&a, 16);
    fault_arm(1, false);
    CHECK(!admission_serve(&a, HANDLE_NONE, 1, serve) && fault_disarm() && admission_is_idle(&a));
}

static sem_t answered;
static uint32_t next_user;
static bool was_assigned;

static void serve_user(handle_t socket, struct ticket *ticket)
{
    const bool stays = was_assigned = admission_assign(ticket, next_user);
    sem_post(&answered);
    if (stays)
        serve(socket, ticket);
}

/* Each connection comes from another address. */
static unsigned log_in(struct admission *a, uint32_t user, unsigned most)
{
    static uint32_t peer;
    unsigned count = 0;
    next_user = user;
    while (count < most && admission_serve(a, HANDLE_NONE, ++peer, serve_user) && !sem_wait(&answered) && was_assigned)
        count++;
    return count;
}

static void test_one_account_leaves_connections_for_others(void)
{
    static struct admission a = ADMISSION("test", "connections", CONNECTION_BYTES, 100, 100);
    world->memory_bytes = 64ull * CONNECTION_BYTES;
    CHECK_EQUAL(sem_init(&answered, 0, 0), 0);
    CHECK_EQUAL(log_in(&a, OWNER_ACCOUNT_FIRST, 64), 52);
    CHECK_EQUAL(log_in(&a, OWNER_ACCOUNT_LAST, 64), 7);
    CHECK_EQUAL(log_in(&a, OWNER_ADMIN, 3), 3);
    close_all(&a, 62);
    CHECK(!a.assigned);
}

static void lend_ticket(handle_t socket, struct ticket *ticket)
{
    request_ticket = ticket;
    sem_post(&answered);
    serve(socket, ticket);
}

static void test_requests_beyond_a_share_get_429(void)
{
    static struct admission a = ADMISSION("test", "connections", CONNECTION_BYTES, 100, 100);
    char hers[DIGEST_TEXT_BYTES], his[DIGEST_TEXT_BYTES];
    world_reset();
    world->memory_bytes = 64ull * CONNECTION_BYTES;
    token_add("alice", "account", hers);
    token_add("bob", "account", his);
    CHECK_EQUAL(request(hers, "GET /v1/jobs", ""), 200);
    const unsigned taken = log_in(&a, world->caller, 64);
    CHECK(admission_serve(&a, HANDLE_NONE, 1, lend_ticket) && !sem_wait(&answered));
    CHECK_EQUAL(request(hers, "GET /v1/jobs", ""), 429);
    CHECK(strstr(response.body, "your share of this node's HTTPS connections"));
    CHECK_EQUAL(request(his, "GET /v1/jobs", ""), 200);
    CHECK_EQUAL(request(ADMIN_TOKEN, "GET /v1/jobs", ""), 200);
    request_ticket = NULL;
    close_all(&a, taken + 1);
}

static void test_arrivals_are_limited_by_address_and_in_all(void)
{
    static struct admission a = ADMISSION("test", "connections", CONNECTION_BYTES, 1, 3);
    CHECK_EQUAL(connect_all(&a, 1), 3);
    CHECK_EQUAL(connect_all(&a, 2), 3);
    for (uint32_t peer = 3; peer < 3 * CONNECTIONS_MAX; peer++) /* more addresses than the table has places */
        CHECK_EQUAL(connect_all(&a, peer), 0);
    the_kernel.now_ns += 1000000000;
    CHECK_EQUAL(connect_all(&a, 1), 1);
    close_all(&a, 7);
}

static void test_a_proxy_has_only_the_limits_of_all(void)
{
    static struct admission a = ADMISSION("test", "connections", CONNECTION_BYTES, 10, 10);
    setenv("trusted_proxies", "0.0.0.1", 1);
    a.is_proxy = proxy_is_trusted;
    world->memory_bytes = 16ull * CONNECTION_BYTES;
    CHECK_EQUAL(connect_all(&a, 1), 16);
    close_all(&a, 16);
    CHECK_EQUAL(connect_all(&a, 1), 4);
    close_all(&a, 4);
}

static void test_an_owner_gets_half_of_the_helpers_and_admins_their_own(void)
{
    static struct exchange requests[4][17];
    static const struct identity owners[] = {{.role = ROLE_USER},
                                             {.role = ROLE_ACCOUNT, .account = OWNER_ACCOUNT_FIRST},
                                             {.role = ROLE_ACCOUNT, .account = OWNER_ACCOUNT_LAST},
                                             {.role = ROLE_ADMIN}};
    static const unsigned granted[] = {8, 8, 0, 16};
    for (unsigned owner = 0; owner < 4; owner++) {
        for (unsigned i = 0; i <= granted[owner]; i++) {
            requests[owner][i].who = owners[owner];
            CHECK_EQUAL(helper_reserve(&requests[owner][i]), i < granted[owner]);
        }
        CHECK_EQUAL(requests[owner][granted[owner]].status, 429);
    }
    helper_release(&requests[0][0]);
    CHECK(helper_reserve(&requests[2][0]));
}

static uint64_t paused_us;
static unsigned accepts;

static void stay_connected(void)
{
    CHECK_EQUAL(sem_wait(&hang_up), 0);
}

int usleep(useconds_t us)
{
    paused_us += us;
    return 0;
}

bool tls_configure(void)
{
    return true;
}

err_t socket_accept(handle_t socket, uint64_t deadline, handle_t *connection_out, uint32_t *ipv4_out,
                    uint32_t *port_out)
{
    return ++accepts > 10 ? E_GONE : E_NO_MEMORY;
}

/* The server does not exit while it has a connection. That one stays open, so this test is the last. */
static void test_a_failing_accept_is_not_repeated_at_once(void)
{
    world->memory_bytes = 1u << 30;
    before_last_part = stay_connected;
    CHECK_EQUAL(https_main(0, NULL), 0);
    CHECK_EQUAL(accepts, 11);
    CHECK(paused_us >= 10 * 10000);
}

int main(void)
{
    world_reset();
    sem_init(&hang_up, 0, 0);
    RUN(test_one_address_leaves_connections_for_others);
    RUN(test_one_account_leaves_connections_for_others);
    RUN(test_requests_beyond_a_share_get_429);
    RUN(test_arrivals_are_limited_by_address_and_in_all);
    RUN(test_a_proxy_has_only_the_limits_of_all);
    RUN(test_an_owner_gets_half_of_the_helpers_and_admins_their_own);
    RUN(test_a_failing_accept_is_not_repeated_at_once);
    return 0;
}
