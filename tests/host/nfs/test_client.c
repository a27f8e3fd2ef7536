/* Mounting, caches, names, and calls that are sent twice. */
#include "world.h"

static uint32_t calls(void)
{
    uint32_t all = 0;
    for (size_t i = 0; i < sizeof stub.calls / sizeof *stub.calls; i++)
        all += stub.calls[i];
    return all;
}

static bool has_left(const struct caller *caller)
{
    return false;
}

static void test_a_refused_mount_fails_and_is_tried_again(void)
{
    CHECK_EQUAL(mount_await(), E_ACCESS);
    CHECK_EQUAL(reported_state, NET_MOUNT_REFUSED);
    CHECK_STRING(reported_reason, "the server has no export /x, or does not admit this node");
    stub.has_no_export = false;
    pass_seconds(1);
    CHECK_EQUAL(mount_await(), E_OK);
    CHECK_EQUAL(reported_state, NET_MOUNT_UP);
}

static void test_an_open_sees_what_another_client_has_closed(void)
{
    struct file_attributes a;
    stub_put("shared", "first", 0644);
    struct opened *early = must_open(alice, "shared", OPEN_READ);
    CHECK_STRING(text_of(early), "first");
    const uint32_t before = calls();
    opened_release(must_open(alice, "shared", OPEN_READ));
    CHECK_STRING(text_of(early), "first");
    CHECK_EQUAL(calls(), before + 1);

    stub_put("shared", "second", 0644);
    struct opened *late = must_open(alice, "shared", OPEN_READ);
    CHECK_STRING(text_of(late), "second");
    stub_put("shared", "the third", 0644);
    CHECK_STRING(text_of(late), "second");
    pass_seconds(3);
    CHECK(!try_stat(alice, "shared", &a) && a.bytes == 9);
    CHECK_STRING(text_of(early), "the third");

    stub_find("shared")->name[0] = 0;
    stub_put("shared", "replaced", 0644);
    pass_seconds(3);
    CHECK(!try_stat(alice, "shared", &a) && a.bytes == 8);
    CHECK_EQUAL(opened_read(early, 0, &a, 1, &(uint32_t){0}), E_STALE);
    opened_release(early);
    opened_release(late);
}

static void test_a_missing_name_is_trusted_only_briefly(void)
{
    struct file_attributes a;
    CHECK_EQUAL(try_stat(alice, "later", &a), E_NO_ENTRY);
    CHECK_EQUAL(try_stat(alice, "later", &a), E_NO_ENTRY);
    const uint32_t before = calls();
    stub_put("later", "", 0644);
    CHECK_EQUAL(try_stat(alice, "later", &a), E_NO_ENTRY);
    CHECK_EQUAL(calls(), before);
    pass_seconds(1);
    CHECK_EQUAL(try_stat(alice, "later", &a), E_OK);
}

static void test_a_name_that_another_client_has_moved_is_looked_up_again(void)
{
    struct file_attributes a;
    stub_put("run", "old", 0644);
    CHECK(!try_stat(alice, "run", &a) && a.bytes == 3);
    strcpy(stub_find("run")->name, "run.old");
    stub_put("run", "newer", 0644);
    pass_seconds(1);
    CHECK(!try_stat(alice, "run", &a) && a.bytes == 5);
}

static void test_the_caches_serve_only_whom_the_server_admits(void)
{
    struct file_attributes a;
    struct opened *file;
    stub_put("private", "secret", 0600);
    CHECK_STRING(text_of(file = must_open(alice, "private", OPEN_READ)), "secret");
    opened_release(file);
    CHECK_EQUAL(try_open(bob, "private", OPEN_READ, &file), E_ACCESS);
    stub_put("/", "", 0700);
    pass_seconds(60);
    CHECK_EQUAL(try_stat(alice, "private", &a), E_OK);
    CHECK_EQUAL(try_stat(alice, "absent", &a), E_NO_ENTRY);
    CHECK_EQUAL(try_stat(bob, "private", &a), E_ACCESS);
    CHECK_EQUAL(try_stat(bob, "absent", &a), E_ACCESS);
    stub_put("/", "", 0777);
    CHECK_EQUAL(try_stat(bob, "private", &a), E_OK);
}

static void test_the_files_group_is_among_the_sixteen(void)
{
    uint32_t groups[20];
    for (uint32_t i = 0; i < 20; i++)
        groups[i] = 81 + i;
    opened_release(must_open(identity_find(&(struct identity){5, 5, 20, groups}), "later", OPEN_READ));
    CHECK(stub.groups[0] == 81 && stub.groups[15] == 100);
}

static void test_a_call_whose_reply_was_lost_takes_effect_once(void)
{
    struct opened *file;
    clock_runs = true;
    stub.procedure = NFS3_CREATE;
    stub.restarts_before_reply = true;
    opened_release(must_open(alice, "new", OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE));
    CHECK_EQUAL(stub_find("new")->attributes.mode, 0644);
    CHECK_EQUAL(try_open(alice, "new", OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, &file), E_EXISTS);
    stub.procedure = NFS3_RENAME;
    stub.restarts_before_reply = true;
    CHECK_EQUAL(try_rename("new", "newer"), E_OK);
    stub.procedure = NFS3_REMOVE;
    stub.restarts_before_reply = true;
    CHECK_EQUAL(try_remove("newer"), E_OK);
    CHECK(stub.repeated_xids == 3 && !stub_find("new") && !stub_find("newer"));
    CHECK_EQUAL(try_remove("newer"), E_NO_ENTRY);
}

static void test_a_call_that_is_put_off_is_repeated(void)
{
    stub.procedure = NFS3_LOOKUP;
    stub.error = NFS3ERR_JUKEBOX;
    opened_release(must_open(alice, "later", OPEN_READ));
    CHECK_EQUAL(stub.error, NFS3_OK);
}

static void test_a_caller_can_leave_while_the_server_is_silent(void)
{
    struct opened *file;
    stub.is_down = true;
    client_work_for(&(struct caller){.is_waiting = has_left});
    CHECK_EQUAL(try_open(alice, "later", OPEN_READ, &file), E_INTERRUPTED);
    client_work_for(NULL);
    CHECK_STRING(reported_reason, "stub does not answer");
    stub.is_down = false;
    opened_release(must_open(alice, "later", OPEN_READ));
    CHECK_EQUAL(reported_state, NET_MOUNT_UP);
}

static uint32_t count_names(const char *prefix)
{
    uint32_t count = 0;
    for (const struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        if (f->name[0] && !strncmp(f->name, prefix, strlen(prefix)))
            count++;
    return count;
}

static void test_an_open_file_outlasts_its_name(void)
{
    stub_put("a", "removed", 0644);
    stub_put("b", "replaced", 0644);
    stub_put("c", "", 0644);
    struct opened *a = must_open(alice, "a", OPEN_READ), *b = must_open(alice, "b", OPEN_READ);
    CHECK(!try_remove("a") && !try_rename("c", "b") && !stub_find("a"));
    CHECK_EQUAL(count_names(".nfs"), 2);
    CHECK_STRING(text_of(a), "removed");
    CHECK_STRING(text_of(b), "replaced");
    CHECK_EQUAL(try_remove(a->inode->name), E_BUSY);
    opened_release(a);
    opened_release(b);
    AWAIT(!count_names(".nfs"));
}

static err_t list(uint32_t *total)
{
    struct listing l = {0};
    const struct listed *entries;
    uint32_t count;
    err_t err;
    for (uint64_t at = 0;; ++*total) {
        err = listing_read(&l, the_mount.root, alice, at, &entries, &count);
        if (err || !count)
            break;
        at = *total < 100 ? entries->cookie : FILES;
    }
    listing_clear(&l);
    return err;
}

static void test_a_listing_has_each_name_once(void)
{
    uint32_t total = 0;
    CHECK_EQUAL(list(&total), E_OK);
    CHECK_EQUAL(total, count_names("") - 1);
}

/* The sanitizers and the assertions are the check. */
static void test_damaged_replies_harm_no_memory(void)
{
    static char bytes[20000];
    stub.damage_rate = 4;
    for (int round = 0; round < 600; round++) {
        struct opened *file;
        struct file_attributes a;
        for (int i = 1; i < FILES; i++)
            stub.files[i].name[0] = 0;
        if (try_open(alice, "x", OPEN_READ | OPEN_WRITE | OPEN_CREATE | (below(2) ? OPEN_EXCLUSIVE : 0), &file))
            continue;
        (void)opened_write(file, below(50000), bytes, below(sizeof bytes), &(uint32_t){0});
        (void)opened_read(file, below(50000), bytes, sizeof bytes, &(uint32_t){0});
        (void)opened_sync(file);
        (void)list(&(uint32_t){0});
        (void)try_rename("x", "y");
        (void)try_stat(bob, "y", &a);
        (void)try_remove("y");
        opened_release(file);
    }
    stub.damage_rate = 0;
    pass_seconds(60);
    stub_put("after", "whole", 0644);
    CHECK_STRING(text_of(must_open(alice, "after", OPEN_READ)), "whole");
}

int main(void)
{
    world_start();
    stub.has_no_export = true;
    RUN(test_a_refused_mount_fails_and_is_tried_again);
    RUN(test_an_open_sees_what_another_client_has_closed);
    RUN(test_a_missing_name_is_trusted_only_briefly);
    RUN(test_a_name_that_another_client_has_moved_is_looked_up_again);
    RUN(test_the_caches_serve_only_whom_the_server_admits);
    RUN(test_the_files_group_is_among_the_sixteen);
    RUN(test_a_call_whose_reply_was_lost_takes_effect_once);
    RUN(test_a_call_that_is_put_off_is_repeated);
    RUN(test_a_caller_can_leave_while_the_server_is_silent);
    RUN(test_an_open_file_outlasts_its_name);
    RUN(test_a_listing_has_each_name_once);
    RUN(test_damaged_replies_harm_no_memory);
    return 0;
}
