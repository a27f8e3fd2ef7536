/* Changes of the cluster key, with a power cut at every write. The admin follows the manual, and keeps only the key
 * that was printed last, and the previous one until the change has ended. That must always bring back every node with
 * its log and its data. Histories of three nodes take much longer, and most of them run only with --all. */
#include "site.h"

#include "node_state.h"

#include <sys/wait.h>
#include <unistd.h>

enum { SECOND_KEY = 6, THIRD_KEY = 7, PATIENCE_STEPS = 160 };

static bool runs_all;
static uint8_t newest, previous; /* the admin's keys; 0: none */

static struct node *node_of(uint32_t machine)
{
    return lab.machines[machine].n;
}

static uint32_t everybody(void)
{
    return (1u << site.count) - 1;
}

/* ---- the admin's commands ---- */

static err_t enter(uint32_t machine, uint8_t byte)
{
    uint8_t key[NODE_KEY_BYTES];
    memset(key, byte, sizeof key);
    return node_keys_enter(node_of(machine), key);
}

static void begin_change(uint8_t byte, bool is_leaked)
{
    uint8_t key[NODE_KEY_BYTES];
    uint64_t id;
    previous = newest;
    newest = byte;
    memset(key, byte, sizeof key);
    CHECK_EQUAL(node_keys_offer(node_of(0), key, &id), E_OK);
    struct tables_op op = {.kind = TABLES_CLUSTER_KEY,
                           .cluster_key = {TABLES_KEY_BEGIN, id, node_keys_now(node_of(0)), is_leaked}};
    CHECK_EQUAL(node_propose(node_of(0), ++lab.next_token, &op), E_OK);
}

static bool have_only_newest(uint32_t mask)
{
    for (uint32_t i = 0; i < site.count; i++)
        if (mask >> i & 1 &&
            (!site_node_is_whole(i) || node_of(i)->keys.count != 1 || !node_keys_has(node_of(i), site_key_id(newest))))
            return false;
    return true;
}

static void wait_s(uint32_t seconds)
{
    for (uint32_t steps = 0; steps < 4 * seconds && !site.has_failed; steps++)
        site_step();
}

/* Returns early if the power fails. */
static void await_change(uint32_t mask, bool is_typed)
{
    for (uint32_t steps = 0; !site.has_failed && !have_only_newest(mask); steps++) {
        CHECK(steps < PATIENCE_STEPS);
        for (uint32_t i = 0; is_typed && i < site.count; i++)
            if (mask >> i & 1)
                (void)enter(i, newest);
        site_step();
    }
    if (site.has_failed)
        return;
    previous = 0;
    node_keys_offer_decided(node_of(0));
    wait_s(2); /* for the headers */
}

static void rotate(uint8_t byte)
{
    begin_change(byte, false);
    await_change(everybody(), false);
}

static void replace_leaked_key(uint8_t byte)
{
    begin_change(byte, true);
    await_change(everybody(), true);
}

static void update_boot_sources(uint32_t mask)
{
    for (uint32_t i = 0; i < site.count; i++)
        if (mask >> i & 1)
            lab.machines[i].key_byte = newest;
}

/* The last machine misses it, and stays off. */
static void rotate_past_a_node(uint8_t byte)
{
    struct tables_op drop;
    struct tables_result result;
    lab_power_cut(site.count - 1);
    wait_s(8);
    begin_change(byte, false);
    wait_s(6);
    CHECK(node_keys_drop_now(node_of(0), &drop));
    CHECK_EQUAL(lab_propose(0, drop, &result), E_OK);
    await_change(everybody() >> 1, false);
}

/* ---- after the power cut ---- */

static uint32_t whole_nodes(void)
{
    uint32_t mask = 0;
    for (uint32_t i = 0; i < site.count; i++)
        if (site_node_is_whole(i))
            mask |= 1u << i;
    return mask;
}

/* A node that boots with a dropped key looks whole until it has heard of the drop. */
static bool settle(uint32_t steps_max)
{
    for (uint32_t steps = 0, whole_steps = 0; steps < steps_max; steps++) {
        site_step();
        whole_steps = whole_nodes() == everybody() ? whole_steps + 1 : 0;
        if (whole_steps == 8)
            return true;
    }
    return false;
}

/* As `key show` on a member, or else the admin's own. */
static uint8_t key_to_enter(uint8_t own)
{
    uint8_t key[NODE_KEY_BYTES];
    for (uint32_t i = 0; i < site.count; i++)
        if (site_node_is_whole(i) && node_keys_newest(node_of(i), key))
            return key[0];
    return own;
}

static bool enter_where_needed(uint8_t own)
{
    const uint8_t key = key_to_enter(own);
    const uint32_t whole = whole_nodes();
    for (uint32_t i = 0; i < site.count; i++)
        if (!(whole >> i & 1))
            (void)enter(i, key);
    return settle(PATIENCE_STEPS / 2);
}

static bool boot_where_needed(uint8_t own)
{
    const uint8_t key = key_to_enter(own);
    for (uint32_t i = 0; i < site.count; i++) {
        if (!site_node_is_whole(i)) {
            lab.machines[i].key_byte = key;
            site_power_on(i);
        }
    }
    return settle(PATIENCE_STEPS);
}

/* By what `key` says on a node whose boot source has not changed. */
static bool promises_to_boot_alone(uint32_t machine)
{
    char text[2000];
    struct cluster_key_change change;
    struct node *n = node_of(machine);
    if (!n || n->keys.boot_id != site_key_id(lab.machines[machine].key_byte))
        return false;
    text[node_keys_text(n, text, sizeof text - 1, &change)] = 0;
    return !strstr(text, "in memory only") && !strstr(text, "no key");
}

static void recover(bool is_unattended)
{
    site.has_failed = false;
    site.fails_at = 0;
    for (uint32_t i = 0; i < site.count; i++)
        if (!node_of(i))
            site_power_on(i);
    if (is_unattended)
        CHECK(settle(PATIENCE_STEPS));
    else if (!settle(PATIENCE_STEPS / 4) && !enter_where_needed(newest))
        CHECK(boot_where_needed(previous ? previous : newest));
    CHECK(lab_has(site.count - 1, "kept", "yes"));
}

/* ---- histories ---- */

struct history {
    const char *name;
    void (*prepare)(void);
    void (*change)(void); /* the power fails during this */
    bool is_unattended;   /* the nodes return without the admin */
    uint32_t nodes_min;
};

static void nothing(void) {}

static void rotate_once(void)
{
    rotate(SECOND_KEY);
}

static void rotate_again(void)
{
    rotate(THIRD_KEY);
}

static void rotate_and_update_sources(void)
{
    rotate(SECOND_KEY);
    update_boot_sources(everybody());
}

static void rotate_and_update_one_source(void)
{
    rotate(SECOND_KEY);
    update_boot_sources(1);
}

static void leak(void)
{
    replace_leaked_key(SECOND_KEY);
}

static void leak_and_update_sources(void)
{
    leak();
    update_boot_sources(everybody());
}

static void miss_a_rotation(void)
{
    rotate_past_a_node(SECOND_KEY);
}

static void return_with_the_entered_key(void)
{
    site_power_on(site.count - 1);
    await_change(everybody(), true);
}

static void miss_a_rotation_and_enter(void)
{
    miss_a_rotation();
    return_with_the_entered_key();
}

static void return_with_a_new_source(void)
{
    update_boot_sources(everybody());
    site_power_on(site.count - 1);
    await_change(everybody(), false);
}

static const struct history histories[] = {
    {"a first rotation", nothing, rotate_once, true, 1},
    {"a second rotation", rotate_once, rotate_again, true, 1},
    {"a rotation after the boot sources have changed", rotate_and_update_sources, rotate_again, false, 1},
    {"a rotation after one boot source has changed", rotate_and_update_one_source, rotate_again, false, 3},
    {"a leak", nothing, leak, false, 1},
    {"a rotation after a leak", leak, rotate_again, false, 1},
    {"a rotation after a leak and new boot sources", leak_and_update_sources, rotate_again, false, 1},
    {"a return by `key enter`", miss_a_rotation, return_with_the_entered_key, false, 3},
    {"a return with a new boot source", miss_a_rotation, return_with_a_new_source, true, 3},
    {"a rotation after `key enter`", miss_a_rotation_and_enter, rotate_again, false, 3},
};

/* Returns whether the power failed before the change had ended. If not, it fails afterwards. */
static bool cut_and_recover(const struct history *history, uint64_t write, uint32_t failing)
{
    site.fails_at = site.writes + write;
    site.failing = failing;
    history->change();
    const bool was_cut = site.has_failed;
    bool is_promised = !was_cut;
    for (uint32_t i = 0; i < site.count; i++) {
        is_promised = is_promised && promises_to_boot_alone(i);
        if (failing >> i & 1)
            lab_power_cut(i);
    }
    recover(history->is_unattended || is_promised);
    return was_cut;
}

/* Each cut runs in a copy of this process, so that the history is prepared once. */
static void cut_at_every_write(const struct history *history, uint32_t count, bool encrypts, uint32_t failing)
{
    enum { WAS_CUT = 100, HAS_ENDED = 101 };
    site_start(count, encrypts, 1000 + count);
    newest = FIRST_KEY;
    previous = 0;
    CHECK_EQUAL(lab_put(0, "kept", "yes"), E_OK);
    history->prepare();
    uint64_t write = 0;
    for (int outcome = WAS_CUT; outcome != HAS_ENDED;) {
        int status;
        write++;
        fflush(stdout);
        const pid_t child = fork();
        if (child == 0)
            _exit(cut_and_recover(history, write, failing) ? WAS_CUT : HAS_ENDED);
        CHECK(waitpid(child, &status, 0) == child && WIFEXITED(status));
        outcome = WEXITSTATUS(status);
        if (outcome != WAS_CUT)
            printf("%s, %u nodes, %s disks, machines %#x: write %llu\n", history->name, count,
                   encrypts ? "encrypted" : "clear", failing, (unsigned long long)write);
        CHECK(outcome == WAS_CUT || outcome == HAS_ENDED);
    }
    site_stop();
}

static void test_a_known_key_brings_every_node_back(void)
{
    for (const struct history *h = histories; h < histories + sizeof histories / sizeof *histories; h++) {
        if (h->nodes_min == 1) {
            cut_at_every_write(h, 1, true, 1);
            cut_at_every_write(h, 1, false, 1);
        }
        if (runs_all || h->change == return_with_a_new_source)
            cut_at_every_write(h, 3, true, 7);
        if (runs_all)
            cut_at_every_write(h, 3, true, 1);
    }
}

/* Whoever has the leaked key and a disk gets neither the partitions' keys nor a later cluster key. */
static void test_a_leaked_key_leads_to_no_later_one(void)
{
    for (uint32_t encrypts = 0; encrypts <= 1; encrypts++) {
        site_start(1, encrypts, 7);
        newest = FIRST_KEY;
        leak();
        rotate_again();
        CHECK(!site_has_slot(0, FIRST_KEY) && site_has_slot(0, THIRD_KEY) == encrypts);
        site_power_on(0);
        wait_s(10);
        CHECK(!node_keys_has(node_of(0), site_key_id(THIRD_KEY)));
        site_stop();
    }
}

int main(int argc, char **argv)
{
    runs_all = argc > 1 && strcmp(argv[1], "--all") == 0;
    RUN(test_a_known_key_brings_every_node_back);
    RUN(test_a_leaked_key_leads_to_no_later_one);
    return 0;
}
