/* The API's handlers: what they pass on, what they answer, and what they do when any one step fails. */
#include "access.h"
#include "world.h"

#include <sys/stat.h>
#include <unistd.h>

#define FILES "/v1/files/proc/self/cwd" /* a temporary directory */

static const struct example {
    const char *line, *body;
    int status;
    const char *call; /* of services.c */
} examples[] = {
    {"GET /healthz", "", 200, "check"},
    {"GET /v1/status", "", 200, ""},
    {"GET /v1/nodes", "", 200, "nodes"},
    {"GET /v1/nodes?nodes=1000,2-3", "", 200, "1000,2-3 nodes 1000"},
    {"GET /v1/disks?nodes=node1000", "", 200, "node1000 disks 1000"},
    {"POST /v1/nodes/" AWKWARD_URL "/drain", "", 200, "drain " AWKWARD},
    {"POST /v1/nodes/2/labels", "{\"rack\": \"a b\", \"gpu\": null}", 200, "label 2 rack=a b gpu- capacity"},
    {"POST /v1/nodes/2/labels", "{\"a=b\": \"c\"}", 400, ""},
    {"GET /v1/nodes/2/log?process=fs", "", 200, "log 2 fs"},
    {"GET /v1/processes?all=true", "", 200, "processes 1"},
    {"POST /v1/processes/17/kill", "", 200, "signal 17 15"},
    {"POST /v1/processes/17/kill?signal=" AWKWARD_URL, "", 400, ""},
    {"POST /v1/commands", "{\"command\": [\"true\"]}", 200, ""},
    {"POST /v1/commands", "{\"command\": [1]}", 400, ""},
    {"GET /v1/backup?local=1", "", 200, "backup 1 write"},
    {"GET /v1/upgrade", "", 200, "versions"},
    {"POST /v1/upgrade/finalize", "", 200, "finalize"},
    {"GET /v1/credentials", "", 200, ""},
    {"POST /v1/credentials", "{\"name\": \"bob\", \"role\": \"account\"}", 201, "versions"},
    {"GET /v1/images", "", 200, "images"},
    {"GET /v1/jobs?text=a+b%26&last=3", "", 200, "jobs - a b& 3"},
    {"GET /v1/jobs/web", "", 200, "web show"},
    {"GET /v1/jobs/web/logs?rank=2&tail_bytes=9", "", 200, "web logs 2"},
    {"GET /v1/jobs/web/why", "", 200, "web fit"},
    {"GET /v1/jobs/web/wait?wait_ms=250", "", 200, "web wait 250 refresh"},
    {"GET /v1/jobs/web/samples?rank=1", "", 200, "web samples 1"},
    {"GET /v1/jobs/web/attempts?rank=1", "", 200, "web attempts 1"},
    {"POST /v1/jobs/web/exec?rank=1", "{\"command\": [\"true\"]}", 200, "web"},
    {"POST /v1/jobs/web/retry", "", 200, "web retry"},
    {"POST /v1/jobs/web/stop", "", 200, "web stop"},
    {"POST /v1/jobs/web/stop?rank=0", "", 200, "web stop 0"},
    {"POST /v1/jobs/web/scale?count=0", "", 200, "web scale 0"},
    {"POST /v1/jobs/web/scale", "", 400, ""},
    {"POST /v1/jobs/web/move?node=n2&rank=1&force=true", "", 200, "web move n2 1 1"},
    {"POST /v1/jobs/web/suspend", "", 200, "web suspend 0"},
    {"POST /v1/jobs/web/resume", "", 200, "web resume"},
    {"DELETE /v1/jobs/web", "", 200, "web remove"},
    {"GET /v1/keys", "", 200, ""},
    {"GET /v1/keys/old", "", 200, ""},
    {"GET /v1/keys/absent", "", 404, ""},
    {"PUT /v1/keys/old?if_revision=0", "new", 412, ""},
    {"PUT /v1/keys/old?lock=l&fence=5", "new", 200, ""},
    {"PUT /v1/keys/old?lock=l&fence=4", "new", 412, ""},
    {"DELETE /v1/keys/old", "", 200, ""},
    {"GET /v1/watch?revision=1", "", 200, ""},
    {"GET /v1/locks", "", 200, "waits"},
    {"POST /v1/locks/a/b?ttl_ms=2000", "", 200, "acquire a/b 2000"},
    {"POST /v1/locks/.shoal/scheduler", "", 403, ""},
    {"PUT /v1/leases/known", "", 200, "renew"},
    {"DELETE /v1/leases/known", "", 200, "release"},
    {"PUT /v1/leases/expired", "", 404, ""},
    {"GET /v1/fs", "", 200, " storage"},
    {"GET /v1/fs/usage", "", 200, " space"},
    {"GET /v1/fs/group-usage", "", 200, " space of groups"},
    {"POST " FILES "/a/b", "", 200, ""},
    {"GET " FILES "/a", "", 200, ""},
    {"PATCH " FILES "/a/b?mode=750", "", 200, ""},
    {"DELETE " FILES "/a", "", 409, ""},
};

static char user[DIGEST_TEXT_BYTES];

static int send_example(const struct example *e, unsigned failing_step, bool lasting)
{
    static struct key keys[COUNT_OF(world->keys)];
    static uint64_t revision;
    if (!revision) {
        memcpy(keys, world->keys, sizeof keys);
        revision = world->revision;
    }
    memcpy(world->keys, keys, sizeof keys);
    world->revision = revision;
    fault_arm(failing_step, lasting);
    return request(ADMIN_TOKEN, e->line, e->body);
}

/* A failed step gives the right answer all the same, or an error that does not blame the request. */
static void check_failures(const struct example *e, bool lasting)
{
    static char right[sizeof response.body];
    /* Random ids, the time, and how a command's output is split into lines of JSON. */
    const bool varies =
        e->status == 201 || strstr(e->line, "/locks/") || strstr(e->line, "/status") || strstr(e->line, "/exec");
    send_example(e, 0, false);
    strcpy(right, response.body);
    for (unsigned step = 1; step == 1 || request_met_fault; step++) {
        const int status = send_example(e, step, lasting);
        if (status == e->status)
            CHECK(varies || status >= 400 || strcmp(response.body, right) == 0);
        else if (status && strcmp(e->line, "GET /healthz") != 0)
            CHECK(status > 400 && status != 404 && yyjson_obj_get(response.json, "error"));
    }
}

static void test_every_example_with_every_failure(void)
{
    world->fence = 5;
    CHECK_EQUAL(request(user, "PUT /v1/keys/old", "value"), 200);
    for (const struct example *e = examples; e < examples + COUNT_OF(examples); e++) {
        printf("  %s\n", e->line);
        fflush(stdout);
        CHECK_EQUAL(send_example(e, 0, false), e->status);
        CHECK_STRING(world->call, e->call);
        check_failures(e, false);
        check_failures(e, true);
    }
}

static void test_keys_and_locks_keep_any_text(void)
{
    CHECK_EQUAL(request(user, "PUT /v1/keys/k" AWKWARD_URL, AWKWARD), 200);
    CHECK_EQUAL(request(user, "GET /v1/keys/k" AWKWARD_URL, ""), 200);
    CHECK_STRING(field("key"), "k" AWKWARD_PARSED);
    CHECK_STRING(field("value"), AWKWARD_PARSED);
    CHECK_STRING(field("value_base64"), "IlwKDQkBPC8lcz7Dqf8=");
    CHECK_EQUAL(request(user, "GET /v1/watch?prefix=k&revision=1", ""), 200);
    CHECK_STRING(field_of(yyjson_arr_get_first(yyjson_obj_get(response.json, "changes")), "value"), AWKWARD_PARSED);
    CHECK_EQUAL(request(user, "GET /v1/keys?limit=1", ""), 200); /* the credentials come first, and are left out */
    CHECK_STRING(field_of(yyjson_arr_get_first(yyjson_obj_get(response.json, "keys")), "key"), "k" AWKWARD_PARSED);
    CHECK(strstr(response.body, "\"more\":true"));
    CHECK_EQUAL(request(user, "GET /v1/locks", ""), 200);
    CHECK_EQUAL(yyjson_arr_size(response.json), 1);
    CHECK_STRING(field_of(yyjson_arr_get_first(response.json), "name"), AWKWARD_PARSED);
    CHECK(strstr(response.body, "\"fence\":\"18446744073709551615\"}],\"waiters\":[{"));
}

static void test_json_as_scripts_write_it(void)
{
    static const struct example bodies[] = {
        {.body = "\xef\xbb\xbf{\"a\": \"b\"}\r\n", .status = 200, .call = "label 2 a=b capacity"},
        {.body = "\f{\"a\": \"1\n\t2\"}", .status = 200, .call = "label 2 a=1\n\t2 capacity"},
        {.body = "{\"a\": \"caf\xe9\"}", .status = 200, .call = "label 2 a=caf\xe9 capacity"},
        {.body = "{\"b\": \"1\", \"a\": null, \"b\": \"2\"}", .status = 200, .call = "label 2 b=1 a- b=2 capacity"},
        {.body = "{\"a\": \"\\ud83d\\ude00\\/\"}", .status = 200, .call = "label 2 a=\xf0\x9f\x98\x80/ capacity"},
        {.body = "{\"a\": \"\\\" 007. \\\\u0000\"}", .status = 200, .call = "label 2 a=\" 007. \\u0000 capacity"},
        {.body = "{\"a\": \"\\u0000\"}", .status = 400, .call = ""},
        {.body = "{\"a\": \"b\",}", .status = 400, .call = ""},
        {.body = "{\"a\": \"b\"} {}", .status = 400, .call = ""},
        {.body = "[]", .status = 400, .call = ""},
        {.body = "", .status = 400, .call = ""},
    };
    for (const struct example *e = bodies; e < bodies + COUNT_OF(bodies); e++) {
        CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/nodes/2/labels", e->body), e->status);
        CHECK_STRING(world->call, e->call);
    }
    CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/nodes/2/labels", "{\"a\": b}"), 400);
    CHECK(strstr(field("error"), "invalid JSON at byte 6: unexpected character"));
}

static void test_numbers_as_scripts_write_them(void)
{
    char body[] = "{\"n\":[007,-0010, 00, 00.5, 5., 100, 1.005, 2e-03, 2.0, 1234567890123456789, -9007199254740993,"
                  "0.30000000000000004, 123456789012345678901234,-123456789012345678901234]}";
    char texts[256] = "", buffer[NUMBER_BYTES];
    struct exchange x = {.body = body, .body_bytes = strlen(body)};
    yyjson_val *numbers = yyjson_obj_get(body_json(&x), "n");
    for (size_t i = 0; i < yyjson_arr_size(numbers); i++) {
        strlcat(texts, body_number_text(yyjson_arr_get(numbers, i), buffer), sizeof texts);
        strlcat(texts, " ", sizeof texts);
    }
    CHECK_STRING(texts, "7 -10 0 0.5 5 100 1.005 0.002 2 1234567890123456789 -9007199254740993 "
                        "0.30000000000000004 123456789012345678901234 -123456789012345678901234 ");
    CHECK(!body_number_text(numbers, buffer));
    body_json_free(&x);
}

static void test_metrics_escape_their_labels(void)
{
    CHECK_EQUAL(request(user, "GET /metrics", ""), 200);
    CHECK(strstr(response.body, "\nshoal_node_up{node=\"1\",name=\"a\\\"b\\\\\\n\"} 1\n"));
    CHECK(strstr(response.body, "\nshoal_job_checkpoint_timestamp_seconds{id=\"7\",name=\"sum\"} 1800000060\n"));
    CHECK(strstr(response.body, "\nshoal_job_checkpoint_prevented{id=\"7\",name=\"sum\"} 1\n"));
    CHECK(strstr(response.body, "\nshoal_job_tasks{id=\"7\",name=\"\\\"\\\\\\n"));
    CHECK(strstr(response.body, "\nshoal_collector_success{collector=\"fs\"} 1\n"));
}

static void test_metrics_show_a_bond(void)
{
    CHECK_EQUAL(request(user, "GET /metrics?local=1", ""), 200);
    CHECK(strstr(response.body, "\nshoal_fs_permit_requests_total 12\n"));
    CHECK(strstr(response.body, "\nshoal_bond_links_up 1\n"));
    CHECK(strstr(response.body, "\nshoal_bond_link_up{nic=\"\",mac=\"c2:00:00:00:00:00\"} 0\n"));
    CHECK(strstr(response.body, "\nshoal_bond_link_partner_info{nic=\"igb0\",mac=\"a2:00:00:00:00:00\","
                                "partner=\"b2:00:00:00:00:00\",port=\"7\"} 1\n# HELP"));
}

static void test_a_commands_words_stay_words(void)
{
    char output[100] = "";
    CHECK_EQUAL(request(user, "POST /v1/commands", "{\"command\": [\"printf\", \"%s\\\\377\", \"$HOME; \\\"*\"]}"),
                200);
    for (size_t i = 0; i + 1 < yyjson_arr_size(response.json); i++)
        strlcat(output, field_of(yyjson_arr_get(response.json, i), "text"), sizeof output);
    CHECK_STRING(output, "$HOME; \"*\xef\xbf\xbd");
    CHECK(world->spawned.as_user && world->spawned.cluster == USER_CLUSTER);
    CHECK_EQUAL(request(user, "POST /v1/commands", "{\"command\": [\"echo >&2; exit 3\"]}"), 200);
    CHECK_STRING(response.body, "{\"stream\":\"stderr\",\"text\":\"\\n\"}\n{\"status\":3}\n");
}

static void test_an_incomplete_response_says_so(void)
{
    CHECK_EQUAL(request(user, "GET /v1/jobs/1/logs?all=1&tail_bytes=5", ""), 206);
    CHECK(strstr(response.head, "\r\nShoal-Missing: \"\\????"
                                "</%s>???\r\n"));
    CHECK_STRING(header("Content-Range"), "bytes 0-4/*");
    CHECK_EQUAL(request(user, "GET /v1/jobs/1/logs?all=1", ""), 206);
    CHECK_EQUAL(response.body_bytes, 0);
    CHECK_STRING(header("Content-Range"), "bytes */0");
    CHECK_EQUAL(request(user, "GET /v1/jobs/1/logs?tail_bytes=300000", ""), 200);
    CHECK_EQUAL(response.body_bytes, 300000);
    CHECK_EQUAL(request(user, "GET /v1/jobs/1/logs?all=1&tail_bytes=300000", ""), 0);
}

static void test_an_upload_replaces_a_file_whole_or_not_at_all(void)
{
    static char content[3 * PART_BYTES];
    struct stat status;
    memset(content, 'n', sizeof content - 1);
    CHECK_EQUAL(request(user, "POST " FILES "/up", ""), 200);
    for (unsigned step = 1, more = true; more; step++) {
        CHECK_EQUAL(request(user, "PUT " FILES "/up/%22%0A%FF?mode=600", "old"), step == 1 ? 201 : 200);
        fault_arm(step, false);
        const int result = request(user, "PUT " FILES "/up/%22%0A%FF", content);
        more = request_met_fault;
        CHECK(stat("up/\"\n\xff", &status) == 0 && (status.st_mode & 0777) == 0600);
        CHECK_EQUAL(request(user, "GET " FILES "/up/%22%0A%FF", ""), 200);
        CHECK_STRING(response.body, result == 200 ? content : "old");
        CHECK_EQUAL(request(user, "GET " FILES "/up", ""), 200);
        CHECK_EQUAL(yyjson_arr_size(response.json), 1);
        CHECK_STRING(field_of(yyjson_arr_get_first(response.json), "name"), "\"\n\xef\xbf\xbd");
    }
    CHECK_EQUAL(request(user, "DELETE " FILES "/up/%22%0A%FF", ""), 200);
}

static void test_a_change_that_may_have_happened_is_not_denied(void)
{
    world->loses_file_answers = true;
    CHECK_EQUAL(request(user, "PUT " FILES "/unsure", "new"), 504);
    CHECK_EQUAL(request(user, "PATCH " FILES "/unsure?mode=600", ""), 504);
    CHECK_EQUAL(request(user, "DELETE " FILES "/unsure", ""), 504);
    world->loses_file_answers = false;
    CHECK(access("unsure", F_OK) != 0);
}

int main(void)
{
    char directory[] = "/tmp/shoal-api-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0);
    world_reset();
    token_add("ulf", "user", user);
    RUN(test_every_example_with_every_failure);
    RUN(test_keys_and_locks_keep_any_text);
    RUN(test_json_as_scripts_write_it);
    RUN(test_numbers_as_scripts_write_them);
    RUN(test_metrics_escape_their_labels);
    RUN(test_metrics_show_a_bond);
    RUN(test_a_commands_words_stay_words);
    RUN(test_an_incomplete_response_says_so);
    RUN(test_an_upload_replaces_a_file_whole_or_not_at_all);
    RUN(test_a_change_that_may_have_happened_is_not_denied);
    CHECK(rmdir("a/b") == 0 && rmdir("a") == 0 && rmdir("up") == 0 && rmdir(directory) == 0);
    return 0;
}
