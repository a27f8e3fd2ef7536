/* Runs seeds, each in a process of its own. The seed also selects the scenario.
 *
 *     fs [--seed FIRST] [--seeds COUNT] [--scenario NAME] [--trace] [--stop] [--fixture FILE|-] [--keep-format-1]
 *        [--files COUNT] [--numbers plain|sparse|large] [--nodes COUNT] [--lend] [--encrypt] [--messages]
 *
 * The seed also selects the nodes' numbers, unless --numbers does. With `large`, they work as in a large cluster.
 * --encrypt suits the scenarios that do not search the images of disks.
 * --messages prints each message between servers.
 * With --lend, programs read and look up paths under grants wherever they can.
 * With --nodes, it selects among the scenarios that run on any number of nodes. */
#include "oracles/oracles.h"

#include <sqlite3.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#define NOT_CORRECT    129 /* as tools/check/mutants.py expects */
#define CYCLE          150u
#define DIRECTED_MAX   89u /* the first seeds of a cycle; rules.mk runs more than these */
#define SNAPSHOT_SEEDS 20u /* of each cycle */
#define BACKUP_SEEDS   5u
#define LINK_SEEDS     12u

struct scenario {
    const char *name;
    void (*run)(void);
};

static uint64_t seed = 1;

static const struct scenario directed[] = {{"fencing", scenario_fencing},
                                           {"collection", scenario_collection},
                                           {"corruption", scenario_corruption},
                                           {"membership", scenario_membership},
                                           {"memory", scenario_memory},
                                           {"full disk", scenario_full_disk},
                                           {"large", scenario_large},
                                           {"locks", scenario_locks},
                                           {"succession", scenario_succession},
                                           {"departure", scenario_departure},
                                           {"crowded departure", scenario_crowded_departure},
                                           {"names", scenario_names},
                                           {"bad-sectors", scenario_bad_sectors},
                                           {"read errors", scenario_read_errors},
                                           {"forgetting", scenario_forgetting},
                                           {"lost pages", scenario_lost_pages},
                                           {"leaving", scenario_leaving},
                                           {"last copy", scenario_last_copy},
                                           {"late erasing", scenario_late_erasing},
                                           {"small writes", scenario_small_writes},
                                           {"power cuts", scenario_power_cuts},
                                           {"missed deletion", scenario_missed_deletion},
                                           {"space", scenario_space},
                                           {"conversion", scenario_conversion},
                                           {"repair cost", scenario_repair_cost},
                                           {"births", scenario_births},
                                           {"doubt during eviction", scenario_doubt_during_eviction},
                                           {"interrupted renames", scenario_interrupted_renames},
                                           {"fill", scenario_fill},
                                           {"conversion in turn", scenario_conversion_in_turn},
                                           {"tails", scenario_tails},
                                           {"silent sectors", scenario_silent_sectors},
                                           {"erased spare", scenario_erased_spare},
                                           {"snapshots", scenario_snapshots},
                                           {"snapshot-cut", scenario_snapshot_cut},
                                           {"snapshot space", scenario_snapshot_space},
                                           {"snapshot faults", scenario_snapshot_faults},
                                           {"reserve", scenario_reserve},
                                           {"quotas", scenario_quotas},
                                           {"quota cost", scenario_quota_cost},
                                           {"quota-faults", scenario_quota_faults},
                                           {"backup", scenario_backup},
                                           {"backup with holes", scenario_backup_with_holes},
                                           {"allocation", scenario_allocation},
                                           {"quota features", scenario_quota_features},
                                           {"group quota", scenario_group_quota},
                                           {"paged bitmap", scenario_paged_bitmap},
                                           {"large mount", scenario_large_mount},
                                           {"streamed repair", scenario_streamed_repair},
                                           {"cut repair", scenario_cut_repair},
                                           {"long scrub", scenario_long_scrub},
                                           {"disk and node", scenario_disk_and_node},
                                           {"stalled disk", scenario_stalled_disk},
                                           {"drained disk", scenario_drained_disk},
                                           {"few nodes", scenario_few_nodes},
                                           {"moved disks", scenario_moved_disks},
                                           {"largest roster", scenario_largest_roster},
                                           {"disk-faults", scenario_disk_faults},
                                           {"deep queue", scenario_deep_queue},
                                           {"large transfers", scenario_large_transfers},
                                           {"long absence", scenario_long_absence},
                                           {"cut formatting", scenario_cut_formatting},
                                           {"read leases", scenario_read_leases},
                                           {"mappings", scenario_mappings},
                                           {"kept-states", scenario_kept_states},
                                           {"scratch", scenario_scratch},
                                           {"scratch and repair", scenario_scratch_and_repair},
                                           {"repair spares scratch", scenario_repair_spares_scratch},
                                           {"shortage", scenario_shortage},
                                           {"mirrored disks", scenario_mirrored_disks},
                                           {"mirror-choice", scenario_mirror_choice},
                                           {"scratch disks", scenario_scratch_disks},
                                           {"discards", scenario_discards},
                                           {"mixed", scenario_mixed},
                                           {"staged-renames", scenario_staged_renames},
                                           {"check-across-epochs", scenario_check_across_epochs},
                                           {"open-files", scenario_open_files},
                                           {"shared-writes", scenario_shared_writes},
                                           {"joint-commits", scenario_joint_commits},
                                           {"joint-faults", scenario_joint_faults},
                                           {"write-order", scenario_write_order},
                                           {"lock-shares", scenario_lock_shares},
                                           {"space-shares", scenario_space_shares},
                                           {"long-count", scenario_long_count},
                                           {"wrong-dates", scenario_wrong_dates},
                                           {"long-repair", scenario_long_repair},
                                           {"former-marks", scenario_former_marks},
                                           {"space-after-upgrade", scenario_space_after_upgrade},
                                           {"everyday-work", scenario_everyday_work}};
/* These have no seed among the first of a cycle. */
static const struct scenario named[] = {{"faults", scenario_faults},
                                        {"model", scenario_model},
                                        {"relays", scenario_relays},
                                        {"retries", scenario_retries},
                                        {"accepted-writes", scenario_accepted_writes},
                                        {"shared-flocks", scenario_shared_flocks},
                                        {"thousand-flocks", scenario_thousand_flocks},
                                        {"terms", scenario_terms},
                                        {"values", scenario_values},
                                        {"lending", scenario_lending},
                                        {"bad-links", scenario_bad_links},
                                        {"laggards", scenario_laggards},
                                        {"many-rivals", scenario_many_rivals},
                                        {"many-writers", scenario_many_writers},
                                        {"many-writers-on-a-small-node", scenario_many_writers_on_a_small_node},
                                        {"many-writers-on-small-disks", scenario_many_writers_on_small_disks},
                                        {"unmirror-full-disk", scenario_unmirror_full_disk},
                                        {"full-roster", scenario_full_roster},
                                        {"clients", scenario_clients},
                                        {"thousand-nodes", scenario_thousand_nodes},
                                        {"crowd-of-readers", scenario_crowd_of_readers},
                                        {"crowd-on-slow-disks", scenario_crowd_on_slow_disks},
                                        {"crowd-on-slow-network", scenario_crowd_on_slow_network}};
_Static_assert(sizeof directed / sizeof *directed <= DIRECTED_MAX, "the other seeds are for random faults");
static const char *const of_any_size[] = {"bad-links", "faults", "laggards", "joint-faults", "snapshot faults"};
static const char *only; /* the name of the scenario for all seeds */
static const char *numbering;

static struct scenario scenario_named(const char *name)
{
    for (size_t i = 0; i < sizeof directed / sizeof *directed; i++)
        if (!strcmp(name, directed[i].name))
            return directed[i];
    for (size_t i = 0; i < sizeof named / sizeof *named; i++)
        if (!strcmp(name, named[i].name))
            return named[i];
    fail("there is no scenario '%s'", name);
}

static struct scenario scenario_of_seed(void)
{
    uint64_t index = (seed - 1) % CYCLE;
    if (world.files)
        return (struct scenario){"scale", scenario_scale};
    if (world.fixture)
        return (struct scenario){"fixture", strcmp(world.fixture, "-") ? fixture_check : fixture_write};
    if (only)
        return scenario_named(only);
    if (world.wanted_count)
        return scenario_named(of_any_size[seed % (sizeof of_any_size / sizeof *of_any_size)]);
    if (index < sizeof directed / sizeof *directed)
        return directed[index];
    if (index >= CYCLE - SNAPSHOT_SEEDS)
        return scenario_named("snapshot faults");
    if (index >= CYCLE - SNAPSHOT_SEEDS - BACKUP_SEEDS)
        return scenario_named("backup");
    if (index >= CYCLE - SNAPSHOT_SEEDS - BACKUP_SEEDS - LINK_SEEDS)
        return scenario_named("bad-links");
    return scenario_named(seed % 4 ? "faults" : "model");
}

void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "seed %lu at %.3f s: ", seed, (double)true_now() / NS_PER_S);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(NOT_CORRECT);
}

void expect_error(err_t actual, err_t expected, const char *file, int line)
{
    if (actual != expected)
        fail("%s:%d: error %u instead of %u", file, line, actual, expected);
}

void base_assert_failed(const char *condition, const char *file, int line)
{
    fail("%s:%d: invariant broken: %s", file, line, condition);
}

/* The sparse numbers collide if they are cut to six or eight bits. The others share a forwarder. */
static void choose_numbers(void)
{
    static const uint32_t sparse[][FEW_MACHINES] = {{1, 65, 256, 257, 513, 1000}, {232, 488, 744, 936, 999, 1000}};
    static const uint32_t adjacent[FEW_MACHINES] = {995, 996, 997, 998, 999, 1000};
    static const char *const choices[] = {"plain", "sparse", "sparse", "large"};
    const uint64_t drawn = checksum(SLICE_OF(seed), 0);
    const char *choice = numbering ? numbering : choices[drawn % 4];
    if (world.fixture || world.files || world.wanted_count > FEW_MACHINES || !strcmp(choice, "plain"))
        return;
    world.seems_large = !strcmp(choice, "large");
    if (!world.seems_large && strcmp(choice, "sparse") != 0)
        fail("there are no numbers '%s'", choice);
    world.numbers = world.seems_large ? adjacent : sparse[drawn / 4 % 2];
}

static void scenario_task(struct fs *unused)
{
    choose_numbers();
    oracles_begin();
    scenario_of_seed().run();
    exit(0);
}

static bool run_seed(void)
{
    int status = -1;
    pid_t child = fork();
    if (child == 0)
        run_tasks(seed, scenario_task);
    waitpid(child, &status, 0);
    if (status)
        printf("FAILED seed %lu: %s (status %d)%s; replay with --seed %lu --trace\n", seed, scenario_of_seed().name,
               WEXITSTATUS(status), WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "", seed);
    return status == 0;
}

int main(int argc, char **argv)
{
    uint64_t seeds = 1, passed = 0, failed = 0;
    bool stop = false;
    for (int i = 1; i < argc; i++) {
        world.trace |= !strcmp(argv[i], "--trace");
        world.traces_messages |= !strcmp(argv[i], "--messages");
        world.lends |= !strcmp(argv[i], "--lend");
        world.encrypts |= !strcmp(argv[i], "--encrypt");
        world.keeps_format1 |= !strcmp(argv[i], "--keep-format-1");
        stop |= !strcmp(argv[i], "--stop");
        if (!strcmp(argv[i - 1], "--seed"))
            seed = strtoull(argv[i], NULL, 10);
        if (!strcmp(argv[i - 1], "--scenario"))
            only = argv[i];
        if (!strcmp(argv[i - 1], "--numbers"))
            numbering = argv[i];
        if (!strcmp(argv[i - 1], "--nodes"))
            world.wanted_count = (uint32_t)strtoul(argv[i], NULL, 10);
        if (!strcmp(argv[i - 1], "--files"))
            world.files = strtoull(argv[i], NULL, 10);
        if (!strcmp(argv[i - 1], "--fixture"))
            world.fixture = argv[i];
        if (!strcmp(argv[i - 1], "--seeds"))
            seeds = strtoull(argv[i], NULL, 10);
    }
    if (world.wanted_count && (world.wanted_count < 3 || world.wanted_count > MACHINES_MAX))
        fail("--nodes takes a number from 3 to %u", MACHINES_MAX);
    setlinebuf(stdout);
    sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    if (world.fixture && !strcmp(world.fixture, "-"))
        run_tasks(1000, scenario_task);
    for (; passed + failed < seeds && !(stop && failed); seed++)
        *(run_seed() ? &passed : &failed) += 1;
    printf("%lu passed, %lu failed\n", passed, failed);
    return failed != 0;
}
