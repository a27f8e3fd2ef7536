/* `access import` and `access site`, each in a process of its own, and the translation of the ids that they store. */
#include "access.h"
#include "accounts/group_records.h"
#include "credentials/enrolment.h"
#include "world.h"

#include <base/levels.h>
#include <mounts/record.h>
#include <os/account.h>
#include <os/account_site_map.h>
#include <sanitizer/lsan_interface.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define SYSTEM                                                                                                         \
    "root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534::/:/bin/sh\nsvc:x:1500:1500::/:/usr/sbin/nologin\n"
#define ALICE  "alice:x:1001:1001:Alice:/home/a/alice:/bin/bash\n"
#define BOB    "bob:*:4000000000:2000::/home/bob:/bin/sh\n"
#define CAROL  "carol:x:40000:100::/srv/carol:\n"
#define GROUPS "users:x:100:\nalice:x:1001:\nlab:x:2000:alice,stranger\nempty:x:2001:\nlab:x:2000:carol\n"
#define END    "# end\n"
#define ALL    "--passwd passwd --group group --keys keys"

enum { ALICE_ID = OWNER_ACCOUNT_FIRST, BOB_ID, CAROL_ID, SKIPPED = 3 };

static char output[16384];
static struct site_map map;

static void write_bytes(const char *path, const char *bytes, size_t count)
{
    FILE *file = fopen(path, "w");
    CHECK(file && fwrite(bytes, 1, count, file) == count && fclose(file) == 0);
}

static void write_file(const char *path, const char *text)
{
    write_bytes(path, text, strlen(text));
}

static int run(int (*command)(int, char **), const char *line)
{
    char text[256], *words[24] = {"access", "verb"}, *rest = text;
    int count = 2, status;
    FILE *log = tmpfile();
    strlcpy(text, line, sizeof text);
    while (rest)
        words[count++] = strsep(&rest, " ");
    fflush(NULL);
    const pid_t child = fork();
    if (!child) {
        dup2(fileno(log), STDOUT_FILENO);
        dup2(fileno(log), STDERR_FILENO);
        exit(command(count - 2, words + 2));
    }
    CHECK(waitpid(child, &status, 0) == child);
    rewind(log);
    output[fread(output, 1, sizeof output - 1, log)] = 0;
    fclose(log);
    if (!WIFEXITED(status) || strstr(output, "Sanitizer") || strstr(output, "runtime error"))
        CHECK_STRING(output, "");
    the_kernel.now_ns += GROUP_CACHE_MS * 1000000ull;
    return WEXITSTATUS(status);
}

/* The commands free nothing. */
int __lsan_is_turned_off(void)
{
    return 1;
}

#define IMPORT(line)     run(import_main, line)
#define SITE(line)       run(site_main, line)
#define CHECK_SAYS(text) CHECK_STRING(strstr(output, text) ? (text) : output, text)

static void begin(void)
{
    world_reset();
    map = (struct site_map){.cluster = shoal_cluster()};
    write_file("passwd", SYSTEM ALICE BOB CAROL END);
    write_file("group", GROUPS END);
    write_file("keys/alice", "ssh-ed25519 A1\nssh-ed25519 A2\n" END);
    write_file("keys/bob", "ssh-ed25519 B1 bob@laptop");
}

static void begin_imported(void)
{
    begin();
    CHECK_EQUAL(IMPORT(ALL " --apply"), 0);
}

static uint32_t login(const char *name, const char *key)
{
    return identity_of_ssh_key((ssh_key)key, name).account;
}

static const char *caller(uint32_t user)
{
    static char text[128];
    const struct site_caller *found;
    CHECK_EQUAL(site_map_caller(&map, user, &found), E_OK);
    int used = sprintf(text, "%u:%u", found->uid, found->gid);
    for (uint32_t i = 0; i < found->group_count; i++)
        used += sprintf(text + used, " %u", found->groups[i]);
    return text;
}

static uint32_t group_id(const char *name)
{
    uint32_t id;
    (void)os_group_id(shoal_cluster(), name, &id);
    return id;
}

static void check_imported(void)
{
    CHECK_STRING(caller(login("alice", "A1")), "1001:1001 2000");
    CHECK_STRING(caller(login("bob", "B1")), "4000000000:2000");
    CHECK_STRING(caller(CAROL_ID), "40000:100 2000");
    CHECK_EQUAL(login("alice", "A2"), ALICE_ID);
    CHECK(os_group_has_member(shoal_cluster(), group_id("lab"), BOB_ID));
    CHECK_EQUAL(site_map_shown_group(&map, 1001), ALICE_ID);
}

static void test_it_shows_its_changes_first_and_can_be_repeated(void)
{
    begin();
    CHECK_EQUAL(IMPORT(ALL " --homes /home=/net/home/"), 0);
    CHECK_STRING(output, "create account alice: uid 1001, gid 1001, home /net/home/a/alice\n"
                         "create account bob: uid 4000000000, gid 2000, home /net/home/bob\n"
                         "create account carol: uid 40000, gid 100, home /data/home/carol\n"
                         "create group alice: gid 1001\ncreate group lab: gid 2000\n"
                         "add alice to group lab\nadd bob to group lab\nadd carol to group lab\n"
                         "add key A1 to alice\nadd key A2 to alice\nadd key B1 to bob\n"
                         "Nothing was changed. Add --apply to make these changes.\n");
    CHECK_EQUAL(world->revision, 0);
    CHECK_EQUAL(IMPORT(ALL " --homes /home=/net/home --apply"), 0);
    check_imported();
    const uint64_t revision = world->revision;
    CHECK_EQUAL(IMPORT(ALL " --apply --prune"), 0);
    CHECK_STRING(output, "There is nothing to change.\n");
    CHECK_EQUAL(world->revision, revision);
    char home[ACCOUNT_HOME_BYTES];
    os_account_home(shoal_cluster(), ALICE_ID, "alice", home);
    CHECK_STRING(home, "/net/home/a/alice");
    CHECK_EQUAL(IMPORT(ALL " --homes /data/home --apply"), 0);
    os_account_home(shoal_cluster(), ALICE_ID, "alice", home);
    CHECK_STRING(home, "/data/home/alice");
}

static void test_a_site_id_is_never_taken_for_one_of_shoal(void)
{
    uint32_t id;
    begin_imported();
    CHECK_EQUAL(site_map_shown_user(&map, 40000), CAROL_ID);
    CHECK_EQUAL(site_map_shown_user(&map, 4000000000), BOB_ID);
    CHECK_EQUAL(site_map_shown_group(&map, 2000), group_id("lab"));
    const uint32_t unmapped[] = {0, BOB_ID, SITE_NOBODY, group_id("lab"), 1001 + SITE_OWNER_SLOTS};
    for (size_t i = 0; i < COUNT_OF(unmapped); i++) {
        CHECK_EQUAL(site_map_shown_user(&map, unmapped[i]), OWNER_UNMAPPED);
        CHECK_EQUAL(site_map_shown_group(&map, unmapped[i]), OWNER_UNMAPPED);
    }
    CHECK_STRING(caller(OWNER_ADMIN), "65534:65534");
    CHECK_STRING(caller(OWNER_USER_ROLE), "65534:65534");
    CHECK_STRING(caller(ALICE_ID + SITE_CALLER_SLOTS), "65534:65534");
    CHECK(site_map_uid(&map, BOB_ID, &id) == E_OK && id == 4000000000);
    CHECK(site_map_gid(&map, CAROL_ID, &id) == E_OK && id == 100);
    CHECK(site_map_gid(&map, group_id("lab"), &id) == E_OK && id == 2000);
    CHECK_EQUAL(site_map_uid(&map, OWNER_UNMAPPED, &id), E_NOT_FOUND);
    CHECK(!site_user_parse("", &(struct site_user){0}) && !site_user_parse("4294967296 1 1 ", &(struct site_user){0}));
}

static void test_the_map_follows_changes_and_never_guesses(void)
{
    const struct site_caller *found;
    begin_imported();
    check_imported();
    CHECK_EQUAL(site_map_shown_user(&map, 1001), ALICE_ID);
    fault_arm(1, true);
    CHECK_STRING(caller(ALICE_ID), "1001:1001 2000");
    CHECK(!fault_disarm());
    the_kernel.now_ns += GROUP_CACHE_MS * 1000000ull;
    fault_arm(1, true);
    CHECK_STRING(caller(ALICE_ID), "1001:1001 2000");
    CHECK_EQUAL(site_map_shown_user(&map, 1001), ALICE_ID);
    CHECK_EQUAL(site_map_caller(&map, ALICE_ID + SITE_CALLER_SLOTS, &found), E_NOT_DELIVERED);
    CHECK(fault_disarm());
    CHECK_EQUAL(SITE("set alice 7 8"), 0);
    CHECK_STRING(caller(ALICE_ID), "7:8 1001 2000");
    CHECK_EQUAL(site_map_shown_user(&map, 1001), OWNER_UNMAPPED);
    CHECK_EQUAL(SITE("clear alice"), 0);
    CHECK_STRING(caller(ALICE_ID), "65534:65534");
    CHECK_EQUAL(site_map_shown_group(&map, 1001), OWNER_UNMAPPED);
}

static void take_uid_5(void)
{
    CHECK_EQUAL(shoal_put(shoal_cluster(), 0, SITE_UID_KEYS "5", "40002", 5, SHOAL_ABSENT, NULL), E_OK);
}

static void test_ids_are_not_shared_and_root_is_explicit(void)
{
    struct control c;
    begin_imported();
    CHECK_EQUAL(SITE("set bob 1001 5"), 1);
    CHECK_SAYS("the site uid 1001 belongs to alice");
    world->before_commit = take_uid_5;
    CHECK_EQUAL(SITE("set bob 5 5"), 1);
    CHECK_EQUAL(SITE("set lab 1001"), 1);
    const char *const refused[] = {"set bob 0 5",  "set bob 6 0", "set lab 0",   "set bob 65534 5",
                                   "set bob -1 5", "set bob 6",   "set lab 6 6", "set bob 4294967295 5"};
    for (size_t i = 0; i < COUNT_OF(refused); i++)
        CHECK_EQUAL(SITE(refused[i]), 2);
    CHECK_EQUAL(IMPORT(ALL " --min-id 0"), 2);
    check_imported();
    CHECK_EQUAL(SITE("set root 0 0 --allow-root"), 0);
    CHECK_STRING(caller(OWNER_ADMIN), "0:0");
    CHECK_EQUAL(request(ADMIN_TOKEN, "GET /v1/site-ids", ""), 200);
    CHECK(strstr(response.body, "4000000000") && yyjson_arr_size(yyjson_obj_get(response.json, "accounts")) == 4);
    control_open(&c, shoal_cluster(), DEADLINE_NEVER);
    CHECK_EQUAL(group_delete(&c, "lab"), E_OK);
    CHECK_EQUAL(os_site_holder(shoal_cluster(), SITE_GID_KEYS, 2000, &(uint32_t){0}), E_NOT_FOUND);
}

static void test_nothing_is_stored_before_the_upgrade_is_finalized(void)
{
    begin();
    world->level = LEVEL_PREVIOUS_RELEASE - 1;
    CHECK_EQUAL(IMPORT(ALL), 0);
    CHECK_EQUAL(IMPORT(ALL " --apply"), 1);
    CHECK_SAYS("upgrade finalize");
    CHECK_EQUAL(SITE("set root 5 5"), 1);
    CHECK_EQUAL(world->revision, 0);
}

static void test_doubtful_lines_are_explained_and_change_nothing(void)
{
    static const char *const cases[][2] = {
        {"DOM\\dave:x:1100:100::/h:\n", "letters, digits"},
        {"\x1b[2J:x:1100:100::/h:\n", "skipped '?[2J'"},
        {"admin:x:1100:100::/h:\n", "cannot be root, admin"},
        {"lab:x:1100:100::/h:\n", "a group has this name"},
        {"dave:x:1100:0::/h:\n", "primary gid is 0"},
        {"dave:x:1001:100::/h:\n", "its uid 1001 belongs to alice"},
        {"alice:x:1100:100::/h:\n", "line 1 has the same name"},
        {"dave:x:1100:100::/home/../../data:\n", "`..`"},
        {"dave:x:4294968297:100::/h:\n", "expected NAME"},
        {"dave:x::100::/h:\n", "expected NAME"},
        {"dave:x:1100:10", "may be cut"},
    };
    char text[256];
    begin();
    CHECK_EQUAL(IMPORT(ALL " --homes /home=/net/h --apply"), 0);
    const uint64_t revision = world->revision;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        snprintf(text, sizeof text, ALICE BOB CAROL "%s", cases[i][0]);
        write_file("passwd", text);
        CHECK_EQUAL(IMPORT(ALL " --homes /home=/net/h --rename --apply"), SKIPPED);
        CHECK_SAYS(cases[i][1]);
    }
    write_file("passwd", "alice:x:1100:1001::/h:\n" BOB CAROL END);
    CHECK_EQUAL(IMPORT(ALL " --prune --apply"), SKIPPED);
    CHECK_SAYS("its uid is 1001 here and 1100 in the list");
    CHECK_EQUAL(world->revision, revision);
    write_file("passwd", "zoe:x:1100:100::/h:\ndave:x:1100:100::/h:\n");
    CHECK_EQUAL(IMPORT("--passwd passwd"), SKIPPED);
    CHECK_SAYS("'dave': zoe on line 1 has the same uid");
}

static void check_every_cut(const char *path, const char *whole)
{
    const uint64_t revision = world->revision;
    for (size_t bytes = 0; bytes < strlen(whole); bytes++) {
        write_bytes(path, whole, bytes);
        IMPORT(ALL " --prune --rename --apply");
        if (world->revision != revision)
            CHECK_STRING(output, "");
    }
    write_file(path, whole);
}

static void test_a_cut_list_changes_nothing(void)
{
    begin_imported();
    check_every_cut("passwd", ALICE CAROL BOB END);
    check_every_cut("group", "alice:x:1001:\nlab:x:2000:alice,carol\n" END);
    write_file("keys/alice", "ssh-ed25519 A1\n");
    write_file("passwd", SYSTEM END);
    IMPORT("--passwd passwd --prune --apply");
    CHECK_SAYS("removes nothing, because it is empty");
    write_file("passwd", ALICE BOB CAROL END);
    write_file("group", "users:x:100:\n" END);
    CHECK_EQUAL(IMPORT(ALL " --prune --apply"), SKIPPED);
    CHECK_SAYS("keys/alice: this list removes nothing");
    write_file("keys/alice", "");
    CHECK_EQUAL(IMPORT(ALL " --prune --apply"), SKIPPED);
    check_imported();
}

static void change_lists(void)
{
    write_file("passwd", "asmith:x:1001:1001::/h:\nbob:x:4000000000:2000::/:/bin/false\n" CAROL END);
    write_file("group", "alice:x:1001:\nteam:x:2000:asmith\n" END);
    write_file("keys/asmith", "ssh-ed25519 A1\n" END);
    CHECK(unlink("keys/alice") == 0);
    world->absent_home = ACCOUNT_HOMES "/asmith";
}

static void check_changed(void)
{
    CHECK_EQUAL(login("asmith", "A1"), ALICE_ID);
    CHECK(!login("alice", "A1") && !login("asmith", "A2") && !login("alice", "A2") && !login("bob", "B1"));
    CHECK(os_account_is_removed(shoal_cluster(), BOB_ID) && !group_id("lab"));
    CHECK_STRING(caller(ALICE_ID), "1001:1001 2000");
    CHECK_STRING(caller(CAROL_ID), "40000:100");
    CHECK_EQUAL(site_map_shown_group(&map, 2000), group_id("team"));
}

static void test_renames_and_removals_need_their_options(void)
{
    char token[DIGEST_TEXT_BYTES], local[DIGEST_TEXT_BYTES];
    begin_imported();
    token_add("alice", "account", token);
    token_add("local", "account", local);
    CHECK_EQUAL(request(token, "POST /v1/credentials", "{\"key\": \"ssh-ed25519 OWN\"}"), 201);
    change_lists();
    CHECK_EQUAL(IMPORT(ALL " --apply"), SKIPPED);
    CHECK_SAYS("add --rename");
    check_imported();
    CHECK_EQUAL(IMPORT(ALL " --rename --prune --max-removals 2"), SKIPPED);
    CHECK(strstr(output, "--max-removals 3") && !strstr(output, "remove account"));
    CHECK_EQUAL(IMPORT(ALL " --rename --prune --apply"), 0);
    check_changed();
    CHECK_EQUAL(login("asmith", "OWN"), ALICE_ID);
    CHECK_STRING(identity_of_token(token).name, "asmith");
    CHECK_STRING(identity_of_token(local).name, "local");
    CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/credentials", "{\"name\": \"alice\", \"role\": \"account\"}"), 409);
    write_file("passwd", "asmith:x:1001:1001::/h:\nalice:x:1100:100::/h:\n" BOB CAROL END);
    CHECK_EQUAL(IMPORT(ALL " --apply"), SKIPPED);
    CHECK_SAYS("this was the name of asmith");
    CHECK_SAYS("bob was removed");
    CHECK(unlink("keys/asmith") == 0 && !login("bob", "B1"));
}

static void test_key_files_as_people_save_them(void)
{
    static const char utf16[] = "\xff\xfes\0s\0h\0-\0e\0d\0002\0005\0005\0001\0009\0 \0B\0 \0\n\1\r\0\n";
    begin();
    CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/credentials", "{\"name\": \"ada\", \"key\": \"ssh-ed25519 T\"}"), 201);
    write_file("keys/alice",
               "\xef\xbb\xbfssh-ed25519 A1\r\n\r\n  # ssh-ed25519 C\r\n\tssh-ed25519\tA2 a b\rssh-ed25519 A1\n"
               "from=\"a b\",no-pty ssh-ed25519 O\ncert-authority ssh-ed25519 P\nssh-ed25519 T\n"
               "-----BEGIN OPENSSH PRIVATE KEY-----\nsecret\n-----END OPENSSH PRIVATE KEY-----\nssh-ed25519 B");
    write_bytes("keys/bob", utf16, sizeof utf16);
    CHECK_EQUAL(IMPORT(ALL " --apply"), SKIPPED);
    CHECK_SAYS("keys/alice:6: skipped a key with options");
    CHECK_SAYS("keys/alice:7: skipped a key with options");
    CHECK_SAYS("it logs in as ada");
    CHECK_SAYS("keys/alice:9: skipped: this is a private key");
    CHECK(!strstr(output, "secret") && !strstr(output, "alice:10"));
    CHECK(login("alice", "A1") && login("alice", "A2") && !login("bob", "A1"));
    CHECK(!login("alice", "C") && !login("alice", "O") && !login("alice", "P") && !login("alice", "T"));
    CHECK(login("alice", "B") == ALICE_ID && login("bob", "B") == BOB_ID);
    CHECK(chmod("keys", 0777) == 0 && IMPORT(ALL) == 1 && chmod("keys", 0755) == 0);
    CHECK_SAYS("a user can change it");
}

static struct world saved;

static void keep_world(void)
{
    saved = *world;
}

/* Faults begin at a step and last, as when the node is lost. A fault that leaves the same keys as the one before it
 * needs no second import. */
static void check_every_interruption(const char *line, void (*check)(void))
{
    uint64_t revision = saved.revision;
    for (unsigned step = 1;; step += 2) {
        *world = saved;
        fault_arm(step, true);
        const int status = IMPORT(line);
        if (!fault_disarm())
            break;
        if (world->revision == revision && status == 1)
            continue;
        revision = world->revision;
        CHECK_EQUAL(IMPORT(line), 0);
        check();
    }
    CHECK(revision > saved.revision + 5);
}

static void test_an_interrupted_import_can_be_repeated(void)
{
    begin();
    keep_world();
    check_every_interruption(ALL " --apply", check_imported);
    change_lists();
    keep_world();
    check_every_interruption(ALL " --rename --prune --apply", check_changed);
    CHECK(unlink("keys/asmith") == 0);
}

static void check_shared_group(void)
{
    CHECK_STRING(caller(ALICE_ID), "1001:1001 2000");
    CHECK_STRING(caller(BOB_ID), "4000000000:2000 1001");
    CHECK_EQUAL(site_map_shown_group(&map, 1001), group_id("alice.group"));
    CHECK(os_group_has_member(shoal_cluster(), group_id("alice.group"), ALICE_ID));
}

static void test_a_group_with_its_leaders_name_keeps_its_members(void)
{
    for (int was_private = 0; was_private < 2; was_private++) {
        (was_private ? begin_imported : begin)();
        write_file("group", "alice:x:1001:bob\nalice-2:x:2002:\nlab:x:2000:alice,carol\n" END);
        keep_world();
        check_every_interruption(ALL " --prune --apply", check_shared_group);
        CHECK_EQUAL(IMPORT(ALL " --prune --apply"), 0);
        CHECK_STRING(output, "There is nothing to change.\n");
    }
    write_file("group", GROUPS END);
    CHECK_EQUAL(IMPORT(ALL " --prune --apply"), 0);
    CHECK_STRING(output, "remove bob from group alice.group\nMade these changes.\n");
    write_file("group", GROUPS "carol:x:3000:bob\n" END); /* it is not her primary group */
    CHECK_EQUAL(IMPORT(ALL " --apply"), 0);
    CHECK_STRING(output, "create group carol.group: gid 3000\nadd bob to group carol.group\nMade these changes.\n");
    write_file("group", GROUPS "bob:x:3001:alice\nbob.group:x:3002:\n" END);
    CHECK_EQUAL(IMPORT(ALL), SKIPPED);
    CHECK_SAYS("its name belongs to an account, and the lists have bob.group too");
}

static void test_homes_give_their_mount_its_site_path(void)
{
    static const char before[] = "mounts 1\n1 0 rw home h /srv\n";
    char text[128] = "", home[ACCOUNT_HOME_BYTES];
    begin_imported();
    CHECK(!shoal_put(shoal_cluster(), DEADLINE_NEVER, MOUNTS_KEY, before, strlen(before), SHOAL_ANY_REVISION, NULL));
    CHECK_EQUAL(IMPORT(ALL " --homes /home"), 2);
    CHECK(IMPORT(ALL " --homes /data/users=/net/home") == 0 && !strstr(output, "mount"));
    CHECK(IMPORT(ALL " --homes /home=/net/home/people") == 0 && !strstr(output, "mount"));
    CHECK_EQUAL(IMPORT(ALL " --homes /home=/net/home --apply"), 0);
    CHECK_STRING(output, "mount /net/home also at /home\n"
                         "update account alice: uid 1001, gid 1001, home /net/home/a/alice\n"
                         "update account bob: uid 4000000000, gid 2000, home /net/home/bob\n"
                         "Made these changes.\n");
    CHECK(!shoal_get(shoal_cluster(), DEADLINE_NEVER, MOUNTS_KEY, text, sizeof text - 1, NULL, NULL));
    CHECK_STRING(text, "mounts 1\n1 0 rw,at=/home home h /srv\n");
    CHECK_EQUAL(IMPORT(ALL " --homes /home=/home --apply"), 0);
    os_account_home(shoal_cluster(), ALICE_ID, "alice", home);
    CHECK_STRING(home, "/home/a/alice");
}

int main(void)
{
    char folder[] = "/tmp/shoal-import-XXXXXX";
    umask(022);
    CHECK(mkdtemp(folder) && chdir(folder) == 0 && mkdir("keys", 0755) == 0);
    RUN(test_it_shows_its_changes_first_and_can_be_repeated);
    RUN(test_a_site_id_is_never_taken_for_one_of_shoal);
    RUN(test_the_map_follows_changes_and_never_guesses);
    RUN(test_ids_are_not_shared_and_root_is_explicit);
    RUN(test_nothing_is_stored_before_the_upgrade_is_finalized);
    RUN(test_doubtful_lines_are_explained_and_change_nothing);
    RUN(test_a_cut_list_changes_nothing);
    RUN(test_renames_and_removals_need_their_options);
    RUN(test_key_files_as_people_save_them);
    RUN(test_a_group_with_its_leaders_name_keeps_its_members);
    RUN(test_homes_give_their_mount_its_site_path);
    RUN(test_an_interrupted_import_can_be_repeated);
    CHECK(!unlink("keys/bob") && !unlink("passwd") && !unlink("group") && !rmdir("keys") && !rmdir(folder));
    return 0;
}
