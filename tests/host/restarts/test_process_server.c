/* Nobody waits for a process server that cannot come, and one that has come is offered to the other nodes. */
#include "process/offers.c" // NOLINT(bugprone-suspicious-include): offer is static

#include <idl/names.h>
#include <os/account.h>
#include <os/spawn.h>
#include <test/check.h>
#include <test/fake_kernel.h>

typeof(server_state) server_state;
static uint32_t lookups, failing_offers, offers;
static err_t offer_error;

/* The supervisor first hands out nothing usable, and then knows that the server is not configured. */
err_t os_lookup(const char *name, uint64_t deadline, handle_t *endpoint_out)
{
    CHECK(++lookups < 100);
    return lookups == 1 ? E_GONE : E_NOT_FOUND;
}

err_t cluster_node_offer(handle_t service, uint64_t deadline, const char *name, handle_t endpoint)
{
    if (strcmp(name, "process") != 0)
        return E_OK;
    if (!failing_offers) {
        offers++;
        return E_OK;
    }
    failing_offers--;
    return offer_error;
}

// clang-format off
err_t names_open(handle_t s, uint64_t d, uint32_t flags, uint32_t mode, const char *path, handle_t *file, uint32_t *kind, uint64_t *bytes) { abort(); }
err_t cluster_status(handle_t s, uint64_t d, void *status, uint32_t room, uint32_t *length) { abort(); }
err_t os_node_processes(handle_t cluster, uint64_t d, uint32_t node, handle_t *out) { abort(); }
err_t process_introduce(handle_t s, uint64_t d, uint32_t pid, handle_t process, handle_t *self) { abort(); }
// clang-format on

static void a_wait_ends_if_the_server_cannot_come(void)
{
    handle_t service;
    CHECK_EQUAL(os_spawn_service(DEADLINE_NEVER, &service), E_NOT_SUPPORTED);
    CHECK_EQUAL(lookups, 2);
}

static void an_offer_outlasts_a_shortage_of_memory(void)
{
    const uint64_t began_ns = the_kernel.now_ns;
    offer_error = E_NO_MEMORY;
    failing_offers = 3;
    offer(NULL);
    CHECK_EQUAL(offers, 1);
    CHECK_EQUAL(the_kernel.now_ns - began_ns, 3 * AGAIN_MS * MS_NS);
}

static void a_refused_offer_is_not_repeated(void)
{
    offer_error = E_NO_RIGHT;
    failing_offers = 2;
    offer(NULL);
    CHECK_EQUAL(failing_offers, 1);
    CHECK(has_logged("other nodes cannot start processes here"));
}

int main(void)
{
    CHECK_EQUAL(os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, &server_state.endpoint), E_OK);
    os_startup_set(STARTUP_SUPERVISOR, server_state.endpoint);
    RUN(a_wait_ends_if_the_server_cannot_come);
    RUN(an_offer_outlasts_a_shortage_of_memory);
    RUN(a_refused_offer_is_not_repeated);
    return 0;
}
