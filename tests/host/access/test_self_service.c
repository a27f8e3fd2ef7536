/* What an account can do with its own credentials, and what the server refuses. */
#include "credentials/holdings.h"
#include "credentials/self_service.h"
#include "world.h"

#include <base/levels.h>
#include <os/startup.h>

#define ADD       "POST /v1/credentials"
#define KEY(text) "{\"key\": \"ssh-ed25519 " text "\"}"
#define REVOKE    "DELETE /v1/credentials?credential="

static char alice[DIGEST_TEXT_BYTES], bob[DIGEST_TEXT_BYTES];
static struct self_answer answer;

static void begin(void)
{
    world_reset();
    token_add("alice", "account", alice);
    token_add("bob", "account", bob);
}

/* As a program that is already running, which needs no credential. */
static err_t as_alice(enum self_action action, const char *argument)
{
    struct self_request r = {.action = action, .role = ROLE_ACCOUNT, .name = "alice"};
    strlcpy(r.argument, argument, sizeof r.argument);
    self_service_answer(os_startup_handle(STARTUP_CLUSTER), OWNER_ACCOUNT_FIRST, &r, &answer);
    return answer.err;
}

static int listed(const char *token)
{
    CHECK_EQUAL(request(token, "GET /v1/credentials", ""), 200);
    return (int)yyjson_arr_size(response.json);
}

static void test_an_account_adds_only_for_itself(void)
{
    begin();
    CHECK_EQUAL(request(alice, ADD, "{\"role\": \"admin\"}"), 403);
    CHECK_EQUAL(request(alice, ADD, "{\"role\": \"user\"}"), 403);
    CHECK_EQUAL(request(alice, ADD, "{\"name\": \"bob\"}"), 403);
    CHECK_EQUAL(request(alice, ADD, "{\"key\": \"ssh-rsa AAAA\"}"), 400);
    CHECK_EQUAL(as_alice(SELF_ACTIONS, ""), E_INVALID);
    CHECK_EQUAL(request(alice, ADD, "{}"), 201);
    CHECK_EQUAL(identity_of_token(field("token")).account, OWNER_ACCOUNT_FIRST);
    world->level = LEVEL_PREVIOUS_RELEASE - 1;
    CHECK_EQUAL(request(alice, ADD, "{}"), 409);
    CHECK_EQUAL(listed(alice), 2);
}

static void test_the_keys_of_others_are_out_of_reach(void)
{
    begin();
    CHECK_EQUAL(request(bob, ADD, KEY("B+B")), 201);
    CHECK_EQUAL(request(ADMIN_TOKEN, ADD, "{\"name\": \"alice\", \"role\": \"admin\", \"key\": \"ssh-ed25519 R\"}"),
                201);
    CHECK_EQUAL(listed(alice), 1);
    CHECK_EQUAL(request(alice, ADD, KEY("R")), 409);
    CHECK(!strstr(response.body, "admin"));
    CHECK_EQUAL(request(alice, REVOKE "B+B", ""), 404);
    CHECK_EQUAL(request(alice, REVOKE "R", ""), 404);
    setenv("ssh_key", "ssh-ed25519 C", 1);
    CHECK_EQUAL(request(alice, ADD, KEY("C")), 409);
    unsetenv("ssh_key");
    CHECK_EQUAL(request(ADMIN_TOKEN, REVOKE "B+B", ""), 200);
    CHECK_EQUAL(listed(bob), 1);
}

static uint32_t account_of_login(const char *name)
{
    return identity_of_ssh_key((ssh_key) "A", name).account;
}

static void test_a_claim_on_a_colleagues_key_has_no_effect(void)
{
    begin();
    CHECK_EQUAL(request(bob, ADD, KEY("A")), 201);
    CHECK(!account_of_login("alice") && !account_of_login("root") && !account_of_login("rescue") &&
          !account_of_login(""));
    CHECK_EQUAL(request(alice, ADD, KEY("A")), 201);
    CHECK_EQUAL(account_of_login("alice"), OWNER_ACCOUNT_FIRST);
    CHECK_EQUAL(account_of_login("bob+rescue"), OWNER_ACCOUNT_FIRST + 1);
    CHECK(login_is_rescue("bob+rescue") && login_is_rescue("rescue") && !login_is_rescue("bob"));
    CHECK_EQUAL(request(ADMIN_TOKEN, ADD, "{\"name\": \"carol\", \"key\": \"ssh-ed25519 A\"}"), 201);
    CHECK_EQUAL(identity_of_ssh_key((ssh_key) "A", "bob").role, ROLE_USER);
    CHECK_EQUAL(request(ADMIN_TOKEN, REVOKE "A", ""), 200);
    CHECK_EQUAL(identity_of_ssh_key((ssh_key) "A", "bob").role, ROLE_NONE);
    CHECK(!account_of_login("alice"));
}

static void test_a_key_that_an_admin_added_again_is_one_key(void)
{
    begin();
    CHECK_EQUAL(request(alice, ADD, KEY("A")), 201);
    CHECK_EQUAL(request(ADMIN_TOKEN, ADD, "{\"name\": \"alice\", \"role\": \"account\", \"key\": \"ssh-ed25519 A\"}"),
                201);
    CHECK_EQUAL(request(alice, REVOKE "A", ""), 409);
    CHECK_EQUAL(request(alice, ADD, KEY("B")), 201);
    CHECK_EQUAL(request(alice, REVOKE "A", ""), 200);
    CHECK(!account_of_login("alice"));
}

static void test_changes_are_events_up_to_a_daily_limit(void)
{
    begin();
    CHECK_EQUAL(request(alice, ADD, KEY("A")), 201);
    CHECK(strcmp(world->event, "alice alice added its credential A") == 0);
    for (uint32_t i = 1; i < DAILY_EVENTS_MAX; i++)
        CHECK_EQUAL(as_alice(SELF_ADD_TOKEN, ""), E_OK);
    CHECK(strstr(world->event, "token/") && strstr(world->event, "further changes") &&
          !strstr(world->event, answer.texts[0]));
    CHECK_EQUAL(request(bob, ADD, "{}"), 201);
    CHECK_EQUAL(request(alice, ADD, KEY("B")), 201);
    CHECK(strstr(world->event, "bob added"));
    world->date_s += 86400;
    CHECK_EQUAL(request(alice, REVOKE "A", ""), 200);
    CHECK_EQUAL(request(alice, ADD, KEY("B")), 201); /* which changes nothing */
    CHECK(strstr(world->event, "alice revoked its credential A"));
}

static void revoke_second_key(void)
{
    CHECK_EQUAL(as_alice(SELF_REVOKE, "B"), E_OK);
}

static void test_the_last_way_in_stays(void)
{
    begin();
    CHECK_EQUAL(as_alice(SELF_LIST, ""), E_OK);
    CHECK_EQUAL(as_alice(SELF_REVOKE, answer.texts[0]), E_CONFLICT);
    CHECK_EQUAL(request(alice, ADD, KEY("A")), 201);
    CHECK_EQUAL(request(alice, ADD, KEY("B")), 201);
    world->before_commit = revoke_second_key;
    CHECK_EQUAL(request(alice, REVOKE "A", ""), 409);
    CHECK(strstr(field("error"), "last SSH key"));
}

static void add_token(void)
{
    CHECK_EQUAL(as_alice(SELF_ADD_TOKEN, ""), E_OK);
}

static void test_an_account_has_a_limit(void)
{
    begin();
    for (uint32_t held = 1; held < OWN_CREDENTIALS_MAX - 1; held++)
        add_token();
    world->before_commit = add_token;
    CHECK_EQUAL(request(alice, ADD, "{}"), 409);
    for (uint32_t i = 0; i <= LINKS_MAX; i++)
        CHECK_EQUAL(as_alice(SELF_ADD_LINK, ""), E_OK);
    CHECK_EQUAL(listed(alice), OWN_CREDENTIALS_MAX + LINKS_MAX);
    CHECK_EQUAL(request(bob, ADD, "{}"), 201);
}

static void remove_alice(void)
{
    CHECK_EQUAL(request(ADMIN_TOKEN, "DELETE /v1/credentials/alice", ""), 200);
}

static void test_a_removed_account_cannot_return(void)
{
    begin();
    CHECK_EQUAL(as_alice(SELF_ADD_LINK, ""), E_OK);
    world->before_commit = remove_alice;
    CHECK_EQUAL(as_alice(SELF_ADD_TOKEN, ""), E_NO_RIGHT);
    CHECK(as_alice(SELF_LIST, "") == E_OK && answer.count == 0);
    token_add("alice", "account", alice);
    add_token();
}

static void test_a_link_serves_the_dashboard_until_it_expires(void)
{
    const char *link = answer.texts[0];
    begin();
    CHECK_EQUAL(as_alice(SELF_ADD_LINK, ""), E_OK);
    CHECK_EQUAL(request(link, ADD, "{}"), 403);
    CHECK_EQUAL(request(link, "POST /v1/commands", "{}"), 403);
    CHECK_EQUAL(request(link, "POST /v1/jobs", "{}"), 403);
    CHECK_EQUAL(request(link, "POST /v1/jobs/1/update", "{}"), 403);
    CHECK_EQUAL(request(link, "POST /v1/jobs/1/exec", "{}"), 403);
    CHECK_EQUAL(request(link, "GET /v1/files/tmp", ""), 403);
    world->date_s += LINK_HOURS * 3600 - 1;
    CHECK_EQUAL(request(link, "GET /v1/jobs/1/attempts", ""), 200);
    CHECK_EQUAL(world->caller, OWNER_ACCOUNT_FIRST);
    world->date_s++;
    CHECK_EQUAL(request(link, "GET /v1/status", ""), 401);
    CHECK_EQUAL(listed(alice), 1);
}

int main(void)
{
    RUN(test_an_account_adds_only_for_itself);
    RUN(test_the_keys_of_others_are_out_of_reach);
    RUN(test_a_claim_on_a_colleagues_key_has_no_effect);
    RUN(test_a_key_that_an_admin_added_again_is_one_key);
    RUN(test_changes_are_events_up_to_a_daily_limit);
    RUN(test_the_last_way_in_stays);
    RUN(test_an_account_has_a_limit);
    RUN(test_a_removed_account_cannot_return);
    RUN(test_a_link_serves_the_dashboard_until_it_expires);
    return 0;
}
