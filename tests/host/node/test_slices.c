/* No round of a node does work in proportion to the tables. The work is counted as the rows that a round adds or
 * removes.
 */
#include "lab.h"

#include "node_state.h"

#define KEYS      12000u
#define LOCKS     3000u
#define BATCH     100u
#define ROUND_MAX 2600u /* two slices of entries, or one piece of a snapshot */

static struct watched {
    const struct tables *tables;
    uint32_t rows, loaded_rows;
} watched[LAB_NODES];
static uint32_t most_rows, most_loaded;

static uint32_t rows_of(const struct tables *t)
{
    struct tables_counts counts = {0};
    if (t)
        tables_counts(t, &counts);
    return counts.keys + counts.sessions + counts.requests;
}

static void count_work(struct machine *m)
{
    struct watched *before = &watched[m->index];
    const struct node *n = m->n;
    const struct watched now = {n->tables, rows_of(n->tables), rows_of(n->snapshot.loaded)};
    if (now.tables == before->tables)
        most_rows = larger(most_rows, larger(now.rows, before->rows) - smaller(now.rows, before->rows));
    if (n->snapshot.installing && now.loaded_rows > before->loaded_rows)
        most_loaded = larger(most_loaded, now.loaded_rows - before->loaded_rows);
    *before = now;
}

static uint32_t rows_at(uint32_t machine)
{
    return rows_of(node_tables(lab.machines[machine].n));
}

/* Returns a follower. */
static uint32_t begin(void)
{
    lab_start(3, 1);
    lab.window_entries = 4096;
    lab.round_tap = count_work;
    memset(watched, 0, sizeof(watched));
    most_rows = most_loaded = 0;
    for (uint32_t i = 0; i < 3; i++) {
        lab.machines[i].snapshot_memory = 256 << 20;
        lab_power_on(i, true);
    }
    CHECK(lab_until_members(7, 20000));
    lab_run(3000);
    return (lab_leader() + 1) % 3;
}

static void propose_in_batches(uint32_t machine, struct tables_op op, uint32_t i)
{
    if ((i + 1) % BATCH)
        CHECK_EQUAL(node_propose(lab.machines[machine].n, 0, &op), E_OK);
    else
        CHECK_EQUAL(lab_propose(machine, op, &(struct tables_result){0}), E_OK);
}

static void add_keys(uint32_t machine, uint64_t session)
{
    const struct tables_op op = {.kind = TABLES_KEY_PUT,
                                 .key_put = {TABLES_ANY_REVISION, {"k", 1}, {"v", 1}, 1, session, 1}};
    for (uint32_t i = 0; i < KEYS; i++)
        propose_in_batches(machine, op, i);
}

static void add_locks(uint32_t machine)
{
    for (uint32_t i = 0; i < LOCKS; i++) {
        const struct tables_op op = {.kind = TABLES_LOCK,
                                     .lock = {.mode = TABLES_EXCLUSIVE, .process_id = i % 3, .name = {&i, sizeof(i)}}};
        propose_in_batches(machine, op, i);
    }
}

static void test_replacing_a_disk(void)
{
    const uint32_t follower = begin(), leader = lab_leader();
    const uint64_t term = lab_status(leader).term;
    add_keys(leader, 0);
    add_locks(follower);
    lab_power_cut(follower);
    disk_blank(&lab.machines[follower].disk);
    lab_power_on(follower, false);
    CHECK(lab_until_voters(7, 7, 120000) && lab_until_members(7, 20000));
    lab_check_equal(7);
    CHECK_EQUAL(rows_at(follower), KEYS);
    CHECK_EQUAL(lab_status(leader).term, term);
    printf("rows in one round: %u applied, %u loaded\n", most_rows, most_loaded);
    CHECK(most_rows <= ROUND_MAX && most_loaded > 0 && most_loaded <= ROUND_MAX);
    lab_stop();
}

/* The answer comes after the last slice. A follower that was cut off meanwhile gets all slices in one message. */
static void test_closing_a_session(void)
{
    const uint32_t follower = begin(), leader = lab_leader();
    struct tables_result result;
    CHECK_EQUAL(lab_propose(leader, (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {1}}, &result),
                E_OK);
    add_keys(leader, result.value);
    lab_check_equal(7);
    lab.cut[leader][follower] = true;
    const struct tables_op close = {.kind = TABLES_SESSION_CLOSE, .session_close = {result.value, 1}};
    CHECK_EQUAL(lab_propose(leader, close, &result), E_OK);
    CHECK(rows_at(leader) == 0 && rows_at(follower) == KEYS + 1);
    lab.cut[leader][follower] = false;
    lab_check_equal(7);
    printf("rows in one round: %u\n", most_rows);
    CHECK(most_rows <= ROUND_MAX);
    lab_stop();
}

/* No node can join before its rows are released, so a leader that has not joined must release them. */
static void test_all_nodes_lose_power(void)
{
    (void)begin();
    for (uint32_t i = 0; i < 3; i++) {
        for (uint32_t n = 0; n < 6 * BATCH; n++) {
            const uint32_t name[] = {i, n};
            const struct tables_op op = {
                .kind = TABLES_LOCK,
                .lock = {.mode = TABLES_EXCLUSIVE, .process_id = n % 8, .name = {name, sizeof(name)}}};
            propose_in_batches(i, op, n);
        }
    }
    CHECK(rows_at(lab_leader()) > 3 * 2 * TABLES_SLICE_ROWS);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_cut(i);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, false);
    CHECK(lab_until_members(7, 20000));
    lab_check_equal(7);
    CHECK_EQUAL(rows_at(0), 0);
    lab_stop();
}

int main(void)
{
    RUN(test_replacing_a_disk);
    RUN(test_closing_a_session);
    RUN(test_all_nodes_lose_power);
    return 0;
}
