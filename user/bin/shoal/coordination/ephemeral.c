/* Runs a program for as long as an ephemeral key exists. Its process tree is frozen while this node's lease is
 * uncertain, and killed once the key is gone. */
#include "../shoal.h"

#include <idl/control.h>
#include <pthread.h>
#include <shoal/watch.h>
#include <signal.h>
#include <string.h>

static struct {
    const char *key, *program;
    struct spawned process;
    _Atomic bool ended;
} guarded;

/* E_NOT_FOUND: the key is gone. After any other result, the watch must start again. */
static err_t await_removal(void)
{
    struct shoal_watch watch;
    struct shoal_change change;
    char value[SHOAL_VALUE_MAX];
    size_t bytes;
    err_t err = shoal_watch_begin(&watch, shoal_cluster(), SHOAL_NEVER, SHOAL_WATCH_KEYS, guarded.key, 0);
    if (!err)
        err = shoal_get(shoal_cluster(), SHOAL_NEVER, guarded.key, value, sizeof value, &bytes, NULL);
    while (!err || err == E_TOO_LONG) {
        err = shoal_watch_next(&watch, SHOAL_NEVER, &change);
        if (!err && change.kind == CLUSTER_CHANGE_DELETE && strcmp(change.name, guarded.key) == 0)
            return E_NOT_FOUND;
    }
    return err;
}

static void *guard_thread(void *unused)
{
    err_t err;
    for (err = await_removal(); err != E_NOT_FOUND && err != E_NO_RIGHT; err = await_removal())
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    if (err == E_NO_RIGHT || guarded.ended)
        return NULL;
    fail("%s is gone: this node's lease ended or the key was deleted; killing %s", guarded.key, guarded.program);
    control_kill(guarded.process.control, DEADLINE_NEVER, SIGKILL);
    return NULL;
}

int run_while_key_exists(const char *key, char **words)
{
    struct spawn_end end = {0};
    pthread_t thread;
    handle_t service;
    guarded.key = strdup(key);
    guarded.program = words[0];
    start_options.leased = true;
    err_t err = E_NO_MEMORY;
    if (guarded.key)
        err = os_spawn_service(soon(), &service);
    if (!err)
        err = start_program(service, words, HANDLE_NONE, &guarded.process);
    if (err)
        return tell_start("", words[0], err);
    if (pthread_create(&thread, NULL, guard_thread, NULL) != 0) {
        fail("out of memory");
        control_kill(guarded.process.control, DEADLINE_NEVER, SIGKILL);
    }
    err = os_spawn_wait(&guarded.process, DEADLINE_NEVER, &end);
    guarded.ended = true;
    return tell_end("", words[0], err, &end);
}
