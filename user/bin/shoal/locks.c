/* Locks, semaphores and barriers: holding one while a program runs. */
#include "shoal.h"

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
                : err == E_FULL       ? "the lock table is full, or too many locks have a delay"
                                      : words_for(err));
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
};

static bool parse_lock(int argc, char **argv, struct wanted *w)
{
    uint64_t seconds;
    int i = 1;
    for (; i < argc && argv[i][0] == '-'; i++) {
        if (strcmp(argv[i], "--shared") == 0)
            w->options.shared = true;
        else if (strcmp(argv[i], "--try") == 0)
            w->options.try_only = true;
        else if (strcmp(argv[i], "--wait") == 0 && i + 1 < argc && parse_number(argv[i + 1], 1, WAIT_MAX_S, &seconds))
            w->wait_seconds = seconds, i++;
        else if (strcmp(argv[i], "--delay") == 0 && i + 1 < argc &&
                 parse_number(argv[i + 1], 0, SHOAL_LOCK_DELAY_MAX_MS / 1000, &seconds))
            w->options.delay_ms = seconds * 1000, i++;
        else
            return false;
    }
    w->name = argv[i];
    w->program = argv + i + 2;
    return i + 2 < argc && strcmp(argv[i + 1], "--") == 0;
}

int lock_run(int argc, char **argv)
{
    struct wanted wanted = {0};
    struct shoal_hold hold;
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    bool as_json = argc == 3 && strcmp(argv[2], "--json") == 0;
    if (argc == 2 + as_json && strcmp(argv[1], "--list") == 0)
        return list_locks(cluster, as_json);
    if (argc == 2 + as_json && strcmp(argv[1], "--waits") == 0)
        return list_waits(cluster, as_json);
    if (!parse_lock(argc, argv, &wanted))
        return usage();
    uint64_t deadline = wanted.wait_seconds ? shoal_in_ms(wanted.wait_seconds * 1000) : SHOAL_NEVER;
    warn_without_quorum();
    err_t err = shoal_lock(cluster, deadline, wanted.name, &wanted.options, &hold);
    return err ? tell_lock(wanted.name, err) : let_go(&hold, run_under(&hold, wanted.program));
}

/* ---- semaphores, barriers ---- */

bool take_wait(int *argc, char ***argv, uint64_t *deadline_out)
{
    uint64_t seconds;
    *deadline_out = SHOAL_NEVER;
    if (*argc < 2 || (*argv)[1][0] != '-')
        return true;
    if (*argc < 3 || strcmp((*argv)[1], "--wait") != 0 || !parse_number((*argv)[2], 1, WAIT_MAX_S, &seconds))
        return false;
    *deadline_out = shoal_in_ms(seconds * 1000);
    *argc -= 2;
    *argv += 2;
    return true;
}

int sem_run(int argc, char **argv)
{
    struct shoal_hold hold;
    uint64_t permits, deadline;
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    if (!take_wait(&argc, &argv, &deadline) || argc < 5 || !parse_number(argv[2], 1, SHOAL_PERMITS_MAX, &permits) ||
        strcmp(argv[3], "--") != 0)
        return usage();
    warn_without_quorum();
    err_t err = shoal_semaphore(cluster, deadline, argv[1], (uint32_t)permits, &hold);
    return err ? tell_lock(argv[1], err) : let_go(&hold, run_under(&hold, argv + 4));
}

int barrier_run(int argc, char **argv)
{
    uint64_t parties, deadline;
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    if (!take_wait(&argc, &argv, &deadline) || argc != 3 || !parse_number(argv[2], 1, SHOAL_PARTIES_MAX, &parties))
        return usage();
    warn_without_quorum();
    err_t err = shoal_barrier(cluster, deadline, argv[1], (uint32_t)parties);
    return err ? tell_lock(argv[1], err) : 0;
}
