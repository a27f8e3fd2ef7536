/* Operations on names: their flushes, who may make them while others rename, and their largest inode. */
#include "quorum/handover.h"
#include "sim.h"

#define USER    65534u
#define COUNTER 100u /* a register that no file has */

static bool racing;

static void swap_names(struct fs *fs)
{
    const struct caller user = {.user = USER};
    while (racing) {
        (path_create)(fs, &user, "f", FILE_REGULAR, 0600, NO_BYTES, NULL);
        pause_for(below(20 * NS_PER_MS));
        path_rename(fs, "secret", "f");
        pause_for(below(20 * NS_PER_MS));
        path_rename(fs, "f", "secret");
    }
}

static void open_during_renames(void)
{
    const struct caller user = {.user = USER};
    uint32_t opened = 0, refused = 0;
    OK(write_file(on(1), "secret", 0, pattern(1, 100)));
    OK(path_change(on(1), ADMIN, "secret", CHANGE_MODE, &(struct file_attributes){.mode = 0600}));
    racing = true;
    spawn(on(1), swap_names);
    for (uint32_t i = 0; i < 300; i++) {
        struct opener o;
        pause_for(below(2 * NS_PER_MS)); /* a leased lookup takes no time */
        err_t err = (opener_open)(on(1 + i % 2), &user, "f", OPEN_READ, 0, NO_FENCE, &o);
        if (err == E_ACCESS)
            refused++;
        if (err)
            continue;
        EXPECT(o.file->inode.fields.user == USER);
        opener_close(&o);
        opened++;
    }
    racing = false;
    pause_for(NS_PER_S);
    EXPECT(opened && refused);
}

/* The user removes, renames and truncates "f", which is at times the admin's file. */
static void change_during_renames(void)
{
    const struct caller user = {.user = USER};
    uint32_t changed = 0, refused = 0;
    racing = true;
    spawn(on(1), swap_names);
    for (uint32_t i = 0; i < 300; i++) {
        struct opener o;
        struct fs *fs = on(1 + i % 2);
        uint32_t flags = OPEN_WRITE | OPEN_CREATE | OPEN_TRUNCATE;
        err_t err;
        pause_for(below(2 * NS_PER_MS)); /* a refusal takes no time either */
        if (i % 3 == 0)
            err = (path_remove)(fs, &user, "f", false);
        else if (i % 3 == 1)
            err = (path_rename)(fs, &user, "f", "taken");
        else
            err = (opener_open)(fs, &user, "f", flags, 0600, NO_FENCE, &o);
        if (!err && i % 3 == 2)
            opener_close(&o);
        if (!err)
            changed++;
        if (err == E_ACCESS)
            refused++;
    }
    racing = false;
    pause_for(5 * NS_PER_S);
    EXPECT(changed && refused);
    expect_file(on(3), "secret", pattern(1, 100));
}

static void rename_the_largest_inode(void)
{
    struct opener o;
    struct name name;
    struct file_attributes attributes;
    OK(write_file(on(1), "0", 0, pattern(1, INLINE_BYTES_MAX)));
    OK(opener_open(on(1), "0", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &o));
    for (uint64_t range = 0; range < 256; range++)
        OK(lock_range(&o, FILE_LOCK_EXCLUSIVE, 2 * range, 2 * range));
    for (uint32_t links = 1; links < 1000; links++) {
        snprintf(name.text, sizeof name.text, "%u", links);
        OK(path_link(on(1), "0", name.text));
    }
    OK(path_rename(on(2), "0", "renamed"));
    OK(path_describe(on(3), "renamed", &attributes));
    EXPECT(attributes.links == 1000);
    EXPECT_ERROR(path_describe(on(3), "0", &attributes), E_NO_ENTRY);
    OK(opener_close(&o));
}

static double flushes_each(uint32_t count)
{
    pause_for(2 * NS_PER_S); /* for the reaper */
    double each = (double)world.flushes / world.count / count;
    world.flushes = 0;
    return each;
}

/* As the tasks of an array create their output files. */
static void count_flushes_in_turn(void)
{
    enum { FILES = 60 };
    struct name name;
    OK(make_directory(on(1), "turns"));
    flushes_each(1);
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(name.text, sizeof name.text, "turns/%u", i);
        OK(write_file(on(1 + i % 3), name.text, 0, NO_BYTES));
    }
    const double each = flushes_each(FILES);
    host_log(on(1), "%.2f flushes for a file that nodes create in turn", each);
    EXPECT(each < 1.4);
}

enum { ELEMENTS = 150 };
static uint32_t begun_elements, ended_elements;

/* Each element first looks at its working directory, which leases it. */
static void run_elements(struct fs *fs)
{
    for (; begun_elements < ELEMENTS; ended_elements++) {
        struct name name;
        struct file_attributes attributes;
        snprintf(name.text, sizeof name.text, "array/slurm-1_%u.out", begun_elements++);
        OK(path_describe(fs, "array", &attributes));
        pause_for(below(NS_PER_S / 5));
        OK(write_file(fs, name.text, OPEN_APPEND, pattern(1, 10)));
    }
}

static void count_flushes_of_array(void)
{
    struct array names = {0};
    OK(make_directory(on(1), "array"));
    flushes_each(1);
    for (uint32_t node = 1; node <= world.count; node++)
        spawn(on(node), run_elements);
    while (ended_elements < ELEMENTS)
        pause_for(NS_PER_S);
    const double each = flushes_each(ELEMENTS);
    host_log(on(1), "%.2f flushes for an element of an array", each);
    EXPECT(each < 2.6 && list_names(on(1), "array", &names) == ELEMENTS);
}

/* The calls of rsync -a, at the pace of a slow link. The directory splits on the way. */
static void count_flushes_of_rsync(void)
{
    enum { FILES = 200 };
    struct name from, to;
    OK(make_directory(on(1), "copy"));
    flushes_each(1);
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(from.text, sizeof from.text, "copy/.file%u.random", i);
        snprintf(to.text, sizeof to.text, "copy/file%u", i);
        OK(write_file(on(1), from.text, 0, pattern(i, 2000)));
        OK(path_change(on(1), ADMIN, from.text, CHANGE_MODIFIED, &(struct file_attributes){.modified_ns = 1}));
        OK(path_change(on(1), ADMIN, from.text, CHANGE_MODE, &(struct file_attributes){.mode = 0444}));
        OK(path_rename(on(1), from.text, to.text));
        pause_for(NS_PER_S / 20);
    }
    const double each = flushes_each(FILES);
    host_log(on(1), "%.2f flushes for a file of rsync", each);
    EXPECT(each < 5.7);
}

static void count_flushes(void)
{
    enum { FILES = 60 };
    struct name from, to;
    OK(make_directory(on(1), "from"));
    OK(make_directory(on(1), "to"));
    await_health(on(1));
    flushes_each(1);
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(from.text, sizeof from.text, "from/%u", i);
        OK(write_file(on(1), from.text, 0, pattern(i, i % 2 ? 1000 : 8192)));
    }
    double create = flushes_each(FILES);
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(from.text, sizeof from.text, "from/%u", i);
        snprintf(to.text, sizeof to.text, "to/%u", i);
        OK(path_rename(on(1), from.text, to.text));
    }
    double rename = flushes_each(FILES);
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(to.text, sizeof to.text, "to/%u", i);
        OK(path_remove(on(1), to.text, false));
    }
    double unlink = flushes_each(FILES);
    host_log(on(1), "flushes on each replica: create %.2f, rename %.2f, unlink %.2f", create, rename, unlink);
    EXPECT(create < 2.5 && rename < 3 && unlink < 1.5);
}

static struct value *read_counter(uint32_t node)
{
    struct value *value;
    OK(register_read(on(node), COUNTER, &value));
    return value;
}

static err_t set_counter(uint32_t node, const struct value *expected)
{
    const uint8_t record[] = {RECORD_VERSION, RECORD_COUNTER, (uint8_t)node};
    return register_swap(on(node), expected, SLICE_OF(record), HOUSEKEEPING, NULL);
}

/* Only one node gets node 1's promise, and a prepare phase still overtakes it. */
static void hand_over_once(void)
{
    OK(set_counter(2, read_counter(2)));
    OK(set_counter(1, read_counter(1)));
    const struct value *first = read_counter(1), *second = read_counter(2), *third = read_counter(3);
    OK(handover_request(on(2), second));
    EXPECT_ERROR(handover_request(on(3), third), E_BUSY);
    EXPECT_ERROR(handover_request(on(1), first), E_BUSY);
    EXPECT(!first->promised && second->promised && !third->promised);
    OK(set_counter(3, third));
    EXPECT_ERROR(set_counter(2, second), E_CONFLICT);
    EXPECT_ERROR(set_counter(1, first), E_CONFLICT);
}

static void describe_around_a_commit(void)
{
    struct opener o;
    struct file_attributes first, later, committed;
    OK(opener_open(on(1), "times", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    OK(opener_write(&o, 0, pattern(1, 100), NO_ORIGIN));
    OK(path_describe(on(1), "times", &first));
    pause_for(NS_PER_S / 4);
    OK(path_describe(on(1), "times", &later));
    OK(opener_close(&o));
    OK(path_describe(on(2), "times", &committed));
    EXPECT(first.modified_ns == later.modified_ns && later.modified_ns == committed.modified_ns);
}

/* Setting the mode that the file seems to have must still undo another node's change. */
static void set_a_mode_again(void)
{
    struct opener o;
    struct file_attributes attributes;
    OK(opener_open(on(1), "mode", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    OK(path_change(on(2), ADMIN, "mode", CHANGE_MODE, &(struct file_attributes){.mode = 0600}));
    OK(opener_change(&o, CHANGE_MODE, &(struct file_attributes){.mode = 0644}, (struct writer){0}, NULL));
    OK(opener_close(&o));
    OK(path_describe(on(3), "mode", &attributes));
    EXPECT(attributes.mode == 0644);
}

static uint32_t links_of(const char *path)
{
    struct file_attributes attributes;
    OK(path_describe(on(2), path, &attributes));
    return attributes.links;
}

/* The long names soon split the directory, and then its shards. */
static void count_subdirectories(void)
{
    struct name name;
    uint32_t count = 0;
    OK(make_directory(on(1), "wide"));
    OK(write_file(on(1), "wide/file", 0, NO_BYTES));
    for (; links_of("wide") == 2 + count; count++) {
        snprintf(name.text, sizeof name.text, "wide/%0200u", count);
        OK(make_directory(on(1), name.text));
        if (count == 20) {
            OK(path_rename(on(3), name.text, "moved"));
            EXPECT(links_of("wide") == 2 + count);
            OK(make_directory(on(1), name.text));
        }
    }
    EXPECT(count > 25 && links_of("wide") == 1);
}

static uint64_t time_of_directory(void)
{
    struct file_attributes attributes;
    OK(path_describe(on(2), "timed", &attributes));
    return attributes.modified_ns;
}

/* The last change of a split directory moves its time too, unless a program has set that time since. */
static void time_a_split_directory(void)
{
    struct name name;
    OK(make_directory(on(1), "timed"));
    for (uint32_t i = 0; i < 100; i++) {
        snprintf(name.text, sizeof name.text, "timed/file%u", i);
        OK(write_file(on(1), name.text, 0, NO_BYTES));
    }
    pause_for(3 * NS_PER_S - host_calendar_time() % NS_PER_S);
    OK(write_file(on(1), "timed/first", 0, NO_BYTES));
    const uint64_t listed = time_of_directory();
    OK(write_file(on(1), "timed/second", 0, NO_BYTES));
    pause_for(2 * NS_PER_S);
    EXPECT(time_of_directory() > listed);
    OK(write_file(on(1), "timed/third", 0, NO_BYTES));
    OK(write_file(on(1), "timed/fourth", 0, NO_BYTES));
    OK(path_change(on(1), ADMIN, "timed", CHANGE_MODIFIED, &(struct file_attributes){.modified_ns = NS_PER_S}));
    pause_for(2 * NS_PER_S);
    EXPECT(time_of_directory() == NS_PER_S);
}

void scenario_names(void)
{
    start_cluster(3, 16 << 20, false);
    world.keeps_order = true;
    count_flushes();
    count_flushes_in_turn();
    count_flushes_of_array();
    count_flushes_of_rsync();
    world.keeps_order = false;
    describe_around_a_commit();
    set_a_mode_again();
    count_subdirectories();
    time_a_split_directory();
    open_during_renames();
    change_during_renames();
    rename_the_largest_inode();
    hand_over_once();
}
