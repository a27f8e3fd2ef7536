/* Behind a trusted proxy, limits and events belong to the client. Nobody else can choose an address. */
#include "access.h"
#include "http/protocol/proxies.h"
#include "world.h"

enum { PROXY = 0x0a000001, VISITOR = 0x0a00000a /* 10.0.0.10 */ };

static void test_the_client_is_the_last_address_that_is_no_proxy(void)
{
    static const struct {
        uint32_t peer;
        const char *forwarded_for, *client;
    } cases[] = {
        {VISITOR, "192.0.2.1", "10.0.0.10"},
        {PROXY, "", "10.0.0.1"},
        {PROXY, "192.0.2.1", "192.0.2.1"},
        {PROXY, "192.0.2.9, 192.0.2.1", "192.0.2.1"},
        {PROXY, "192.0.2.9,192.0.2.1 , 10.0.0.22", "192.0.2.1"},
        {PROXY, "192.0.2.1, 10.0.0.2", "10.0.0.2"},
        {PROXY, "192.0.2.1:50000", "192.0.2.1"},
        {PROXY, "::ffff:192.0.2.1", "192.0.2.1"},
        {PROXY, "192.0.2.9, 2001:db8::1", "2001:db8::1"},
        {PROXY, "[2001:db8::1]:50000", "2001:db8::1"},
        {PROXY, "192.0.2.9, unknown", "10.0.0.1"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct exchange x = {.peer = cases[i].peer};
        char list[80];
        strlcpy(list, cases[i].forwarded_for, sizeof list);
        proxy_find_client(&x, list);
        CHECK_STRING(x.address, cases[i].client);
    }
}

static int ask(const char *token, const char *client)
{
    char line[1024];
    snprintf(line, sizeof line, "X-Forwarded-For: 192.0.2.200\r\nX-Forwarded-For: %s", client);
    return request_with(token, "GET /v1/status", line, "");
}

static void use_up_failures(uint32_t peer, const char *client)
{
    world_reset();
    world->request_gap_ns = 0;
    world->peer = peer;
    for (int i = 0; i < 20; i++)
        CHECK_EQUAL(ask("wrong", client), 401);
    CHECK_EQUAL(ask("wrong", client), 429);
}

static void test_each_client_has_its_own_limit_of_invalid_tokens(void)
{
    use_up_failures(PROXY, "192.0.2.1");
    CHECK_EQUAL(ask("wrong", "192.0.2.2"), 401);
    use_up_failures(PROXY, "2001:db8::1");
    CHECK_EQUAL(ask("wrong", "2001:db8::2"), 429);
    CHECK_EQUAL(ask("wrong", "2001:db8:0:1::1"), 401);
    use_up_failures(VISITOR, "192.0.2.1");
    CHECK_EQUAL(ask("wrong", "192.0.2.2"), 429);
}

static void test_each_client_has_its_own_limit_of_requests(void)
{
    world_reset();
    world->request_gap_ns = 0;
    world->peer = PROXY;
    for (int i = 0; i < 500; i++)
        CHECK_EQUAL(ask(ADMIN_TOKEN, "192.0.2.1"), 200);
    CHECK_EQUAL(ask(ADMIN_TOKEN, "192.0.2.1"), 429);
    CHECK_EQUAL(ask(ADMIN_TOKEN, "192.0.2.2"), 200);
}

static void test_what_a_proxy_sends_must_be_unambiguous(void)
{
    char many[800] = "";
    while (strlen(many) < 600)
        strcat(many, "192.0.2.9, ");
    strcat(many, "192.0.2.1");
    world_reset();
    world->peer = PROXY;
    CHECK_EQUAL(ask(ADMIN_TOKEN, many), 431);
    CHECK_EQUAL(ask(ADMIN_TOKEN, "192.0.2.1\nX-Forwarded-For: 192.0.2.9"), 400);
    world->peer = VISITOR;
    CHECK_EQUAL(ask(ADMIN_TOKEN, many), 200);
}

static void test_a_command_acts_as_the_client(void)
{
    world_reset();
    world->peer = PROXY;
    CHECK_EQUAL(request_with(ADMIN_TOKEN, "POST /v1/commands", "X-Forwarded-For: 2001:db8::1",
                             "{\"command\": [\"printf %s $SHOAL_ACTOR\"]}"),
                200);
    CHECK_STRING(field_of(yyjson_arr_get_first(response.json), "text"), "shoal.conf@2001:db8::1");
}

static void test_a_proxy_is_told_not_to_hold_back_a_stream(void)
{
    world_reset();
    CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/commands", "{\"command\": [\"true\"]}"), 200);
    CHECK_STRING(header("X-Accel-Buffering"), "no");
}

int main(void)
{
    setenv("trusted_proxies", "10.0.0.22, 10.0.0.1", 1);
    RUN(test_the_client_is_the_last_address_that_is_no_proxy);
    RUN(test_each_client_has_its_own_limit_of_invalid_tokens);
    RUN(test_each_client_has_its_own_limit_of_requests);
    RUN(test_what_a_proxy_sends_must_be_unambiguous);
    RUN(test_a_command_acts_as_the_client);
    RUN(test_a_proxy_is_told_not_to_hold_back_a_stream);
    return 0;
}
