/* Sealed sessions simulated: the same lib/link and lib/seal as Shoal runs, on machines whose clocks differ, that stand
 * still, restart and lack memory, over a wire that belongs to an enemy, while the cluster's key is changed again and
 * again. A seed is a minute of that, and then a while in which the enemy only adds frames. At last the wire's latency
 * jumps. docs/internals/links.md lists the promises. The first seed that breaks one ends the run; its words and exit
 * statuses are those of the simulator of consensus (1: too little happened). */
#include <signal.h>
#include <stdarg.h>
#include <time.h>
#include <unistd.h>

#include <base/assert.h>

#include "sim.h"

#define HARM_MS 60000u
#define HEAL_MS 20000u /* until all have found each other */
#define WORK_MS 2000u
#define CALM_MS 10000u /* until all has arrived */

#define FAR_MS    10000u /* with each latency */
#define LATENCIES 2u
#define BEAT_MS   100u

struct tally total;

static struct {
    bool trace, running;
    uint64_t seed;
    uint64_t found_ms; /* the longest that it took */
} run;

/* ---- words ---- */

static double seconds(void)
{
    return (double)net.now_ns / 1e9;
}

void say(const char *format, ...)
{
    va_list arguments;
    if (!run.trace)
        return;
    printf("%10.6f  ", seconds());
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}

void fail(enum status status, const char *format, ...)
{
    static const char *const meanings[] = {"crash", "not live", "not correct"};
    va_list arguments;
    fflush(stdout);
    fprintf(stderr, "seed %" PRIu64 " at %.6f s: ", run.seed, seconds());
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    printf("FAILED seed %" PRIu64 ": %s (status %d); see it with --seed %" PRIu64 " --trace\n", run.seed,
           meanings[status - BROKEN], status, run.seed);
    fflush(stdout);
    _exit(status);
}

void base_assert_failed(const char *condition, const char *file, int line)
{
    fail(BROKEN, "%s:%d: invariant broken: %s", file, line, condition);
}

/* A failed CHECK ends the program wherever it is. */
static void at_exit(void)
{
    if (run.running)
        fail(NOT_CORRECT, "a check of memory, events or deadlines failed");
}

static void at_crash(int signal)
{
    fail(BROKEN, "signal %d", signal);
}

/* ---- a seed ---- */

static void pass(uint32_t ms)
{
    network_run(ms);
    for (uint32_t a = 0; a < net.node_count; a++) {
        if (net.nodes[a].asleep)
            continue;
        network_round(a);
        for (uint32_t b = 0; b < net.node_count; b++) {
            if (!net.nodes[a].session[b])
                continue;
            traffic_check(a, b);
            keys_check(a, b);
            offers_check(a, b);
        }
    }
}

static void begin(void)
{
    network_start(2 + (uint32_t)(run.seed % (NODES - 1)), run.seed);
    net.loss_percent = drawn(30);
    net.double_percent = drawn(30);
    net.delay_ms = drawn(60);
    traffic_begin();
    keys_begin();
    offers_begin();
    machines_begin();
    enemy_begin();
}

/* A harm falls between a frame that came and the round that follows it, too. */
static void harm(void)
{
    uint32_t send_most_ms = 10 + drawn(300), harm_most_ms = 200 + drawn(5000);
    uint64_t end_ns = net.now_ns + HARM_MS * MS, harm_ns = net.now_ns;
    while (net.now_ns < end_ns) {
        traffic_send();
        if (net.now_ns >= harm_ns) {
            network_step(end_ns);
            machines_harm();
            harm_ns = net.now_ns + below(harm_most_ms) * MS;
        }
        pass(below(send_most_ms));
    }
}

static uint32_t count_changes(void)
{
    uint32_t changes = 0;
    for (uint32_t i = 0; i < net.node_count; i++)
        changes += net.nodes[i].ups + net.nodes[i].downs;
    return changes;
}

static void must_hold_for_all(bool (*holds)(uint32_t a, uint32_t b), const char *otherwise)
{
    for (uint32_t a = 0; a < net.node_count; a++)
        for (uint32_t b = 0; b < net.node_count; b++)
            if (a != b && !holds(a, b))
                fail(NOT_LIVE, "in the calm, between nodes %u and %u %s", a, b, otherwise);
}

static void heal(void)
{
    say("the calm begins");
    net.loss_percent = net.double_percent = 0;
    net.delay_ms /= 10; /* what overtakes is taken for a loss: a minute's backlog would go out four at a time */
    enemy_relent();
    machines_heal();
    keys_finish();
    for (uint32_t ms = 100; ms <= HEAL_MS; ms += 100) {
        uint32_t before = count_changes();
        pass(100);
        if (count_changes() != before && ms > run.found_ms)
            run.found_ms = ms;
    }
    must_hold_for_all(network_linked, "there is no session");
}

static void work_in_peace(void)
{
    uint32_t before = count_changes();
    keys_calm();
    for (uint32_t ms = 0; ms < WORK_MS + CALM_MS; ms += 20) {
        if (ms < WORK_MS)
            traffic_send();
        pass(20);
        if (count_changes() != before)
            fail(NOT_LIVE, "in the calm, a session ends");
    }
    must_hold_for_all(traffic_has_arrived, "something does not arrive");
}

static uint64_t resent_by(uint32_t node)
{
    struct link_statistics s;
    link_statistics(net.nodes[node].l, &s);
    return s.resent;
}

static void beat(uint32_t ms)
{
    const uint32_t before = count_changes();
    for (uint32_t passed = 0; passed < ms; passed += BEAT_MS) {
        traffic_beat(0, 1);
        pass(BEAT_MS);
        if (count_changes() != before)
            fail(NOT_LIVE, "with a latency of %u ms, a session ends", net.latency_ms);
    }
}

/* Whatever the latency was before, heartbeats keep up with the wire. Without loss, each is soon sent only once. */
static void work_at_a_distance(void)
{
    net.latency_ms = below(SILENCE_MS / 4);
    net.loss_percent = happens(500) ? below(6) : 0;
    say("the latency is %u ms, and %u %% are lost", net.latency_ms, net.loss_percent);
    beat(FAR_MS * 4 / 5);
    const uint64_t before = resent_by(0);
    beat(FAR_MS / 5);
    const uint32_t trips = net.loss_percent ? 10 : 1, behind = traffic_beats_in_flight(0, 1);
    if (behind > trips * (net.latency_ms / BEAT_MS + 1) + 1)
        fail(NOT_LIVE, "with a latency of %u ms, %u heartbeats have not arrived", net.latency_ms, behind);
    if (!net.loss_percent && resent_by(0) != before)
        fail(NOT_LIVE, "with a latency of %u ms and no loss, fragments are still sent twice", net.latency_ms);
}

static void run_seed(uint64_t seed)
{
    run.seed = seed;
    run.running = true;
    begin();
    harm();
    heal();
    work_in_peace();
    for (uint32_t i = 0; i < LATENCIES; i++)
        work_at_a_distance();
    machines_end();
    network_stop();
    run.running = false;
}

/* ---- what came out ---- */

static bool is_too_few(const char *words, uint64_t count, uint64_t least)
{
    printf("%-18s %" PRIu64 "%s\n", words, count, count < least ? ": too few to show anything" : "");
    return count < least;
}

static int report(uint64_t seeds, bool minimum)
{
    int failed = 0;
#define ROW(name, words, least) failed |= is_too_few(words, total.name, minimum ? (seeds / 100) * (least) : 0);
    COUNTS(ROW)
    printf("%" PRIu64 " passed, %d failed; all found each other within %" PRIu64 " ms; %.0f times real time\n", seeds,
           failed, run.found_ms,
           (double)seeds * (HARM_MS + HEAL_MS + WORK_MS + CALM_MS + LATENCIES * FAR_MS) / 1000 /
               ((double)clock() / CLOCKS_PER_SEC));
    return failed;
}

int main(int argc, char **argv)
{
    uint64_t seeds = 1, first = 1;
    bool minimum = true;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--trace") == 0)
            run.trace = true;
        else if (strcmp(argv[i], "--no-minimum") == 0)
            minimum = false;
        else if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
            seeds = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc)
            first = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--stop") != 0) /* it always does */
            return fprintf(stderr, "link [--seeds N] [--seed FIRST] [--trace] [--no-minimum]\n"), 2;
    }
    atexit(at_exit);
    signal(SIGABRT, at_crash);
    signal(SIGSEGV, at_crash);
    for (uint64_t seed = first; seed < first + seeds; seed++)
        run_seed(seed);
    return report(seeds, minimum);
}
