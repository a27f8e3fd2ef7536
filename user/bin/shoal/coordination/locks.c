/* Locks, semaphores and barriers: holding one while a program runs. */
#include "../shoal.h"

#include <os/service.h>
#include <os/syscall.h>
#include <shoal/barrier.h>
#include <shoal/lock.h>
#include <shoal/semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MAX_S 86400u

/* A call that its deadline ended may have run: the lock that it might have got is let go of by the kernel. */
int tell_lock(const char *name, err_t err)
{
    return fail("%s: %s", name,
                err == E_TIMED_OUT    ? "timed out"
                : err == E_BUSY       ? "held by another process"
                : err == E_WRONG_TYPE ? "the name is in use for another kind of lock"
                : err == E_CONFLICT   ? "the current holders use a different count"
                                      : words_for_limit(err, "the lock table is full, or too many locks have a delay"));
}

int run_under(const struct shoal_hold *hold, char **words)
{
    char text[32];
    snprintf(text, sizeof text, "%llu", (unsigned long long)hold->fence);
    setenv("FENCE", text, 1);
    return run_here(words, hold->handle);
}

int let_go(struct shoal_hold *hold, int status)
{
    err_t err = shoal_release(hold, shoal_in_ms(30000));
    if (err && err != E_NOT_FOUND)
        fail("%s: could not be released: %s", hold->name, words_for(err));
    return status;
}

/* ---- lock ---- */

struct wanted {
    struct shoal_lock_options options;
    uint64_t wait_seconds; /* 0: for ever */
    const char *name;
    char **program;
    bool list, waits, as_json;
};

static bool parse_lock(char **argv, struct wanted *w)
{
    uint64_t delay_seconds = 0;
    const struct cli_option lock_options[] = {
        CLI_FLAG("shared", 0, &w->options.shared),
        CLI_FLAG("try", 0, &w->options.try_only),
        CLI_NUMBER("wait", 0, &w->wait_seconds, 1, WAIT_MAX_S),
        CLI_NUMBER("delay", 0, &delay_seconds, 0, SHOAL_LOCK_DELAY_MAX_MS / 1000),
        CLI_FLAG("list", 0, &w->list),
        CLI_FLAG("waits", 0, &w->waits),
        CLI_FLAG("json", 0, &w->as_json),
        CLI_END,
    };
    if (!parse_words(argv + 1, lock_options, CLI_OPTIONS_FIRST, 0, CLI_ANY))
        return false;
    const bool locks = parsed.count || w->options.shared || w->options.try_only || w->wait_seconds || delay_seconds;
    if (w->list || w->waits)
        return !locks && w->list != w->waits;
    if (w->as_json || parsed.count < 3 || strcmp(parsed.operands[1], "--") != 0)
        return false;
    w->options.delay_ms = delay_seconds * 1000;
    w->name = parsed.operands[0];
    w->program = parsed.operands + 2;
    return true;
}

int lock_run(int argc, char **argv)
{
    struct wanted wanted = {0};
    struct shoal_hold hold;
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    if (!parse_lock(argv, &wanted))
        return usage();
    if (wanted.list)
        return list_locks(cluster, wanted.as_json);
    if (wanted.waits)
        return list_waits(cluster, wanted.as_json);
    uint64_t deadline = wanted.wait_seconds ? shoal_in_ms(wanted.wait_seconds * 1000) : SHOAL_NEVER;
    warn_without_quorum();
    err_t err = shoal_lock(cluster, deadline, wanted.name, &wanted.options, &hold);
    return err ? tell_lock(wanted.name, err) : let_go(&hold, run_under(&hold, wanted.program));
}

/* ---- semaphores, barriers ---- */

bool read_deadline(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    uint64_t seconds, *deadline = option->context;
    if (!cli_number(p, p->option, value, 1, WAIT_MAX_S, &seconds))
        return false;
    *deadline = shoal_in_ms(seconds * 1000);
    p->rules |= CLI_DASH_OPERANDS; /* since release 0.1, the name after this option may begin with a dash */
    return true;
}

int sem_run(int argc, char **argv)
{
    struct shoal_hold hold;
    uint64_t permits, deadline = SHOAL_NEVER;
    const struct cli_option sem_options[] = {CLI_CALL("wait", 0, CLI_VALUE, read_deadline, &deadline), CLI_END};
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    if (!parse_words(argv + 1, sem_options, CLI_OPTIONS_FIRST, 4, CLI_ANY))
        return usage();
    char **words = parsed.operands;
    if (strcmp(words[2], "--") != 0 || !cli_number(&parsed, "PERMITS", words[1], 1, SHOAL_PERMITS_MAX, &permits))
        return usage();
    warn_without_quorum();
    err_t err = shoal_semaphore(cluster, deadline, words[0], (uint32_t)permits, &hold);
    return err ? tell_lock(words[0], err) : let_go(&hold, run_under(&hold, words + 3));
}

int barrier_run(int argc, char **argv)
{
    uint64_t parties, deadline = SHOAL_NEVER;
    const struct cli_option barrier_options[] = {CLI_CALL("wait", 0, CLI_VALUE, read_deadline, &deadline), CLI_END};
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    if (!parse_words(argv + 1, barrier_options, 0, 2, 2) ||
        !cli_number(&parsed, "COUNT", parsed.operands[1], 1, SHOAL_PARTIES_MAX, &parties))
        return usage();
    warn_without_quorum();
    err_t err = shoal_barrier(cluster, deadline, parsed.operands[0], (uint32_t)parties);
    return err ? tell_lock(parsed.operands[0], err) : 0;
}
