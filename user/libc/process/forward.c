/* A local process stands in for remote programs in job control: it forwards signals to them and stops with them. */
#include <idl/control.h>
#include <os/service.h>
#include <shoal/spawn.h>
#include <stdlib.h>

#include "process.h"

#define SEND_MS     3000u
#define STACK_BYTES 65536u

static const int forwarded[] = {SIGHUP,   SIGINT,  SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2,
                                SIGWINCH, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT};

/* Entries are never removed: a closed control handle is just invalid. */
static struct remote {
    handle_t control;
    struct remote *next;
} *remotes;
static handle_t stops;

static void act_by_default(int number)
{
    struct sigaction before;
    sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, &before);
    raise(number);
    signals_mask(SIGNAL_BIT(number), 0);
    sigaction(number, &before, NULL);
}

/* If a node cannot be reached, the signal acts on this process instead, so that Ctrl-C always works. It also
 * does if there are several programs, or this process would go on starting more. */
static void forward(int number)
{
    bool sent = false, failed = false;
    uint64_t deadline = os_deadline_ms(SEND_MS);
    for (const struct remote *r = __atomic_load_n(&remotes, __ATOMIC_ACQUIRE); r; r = r->next) {
        err_t err = control_signal(r->control, deadline, (uint32_t)number);
        sent |= err == E_OK;
        failed |= err != E_OK && err != E_BAD_HANDLE;
    }
    if (!sent || failed || remotes->next || number == SIGTSTP || number == SIGTTIN || number == SIGTTOU)
        act_by_default(number);
}

/* This thread also runs the handlers, since the others wait in calls that signals do not interrupt. */
static void follow_stops(void *unused)
{
    for (;;) {
        uint64_t bits;
        if (os_wait(stops, UINT64_MAX, DEADLINE_NEVER, &bits) == E_OK)
            raise(__builtin_ctzll(bits));
    }
}

static void start_forwarding(void)
{
    struct os_thread *thread;
    struct sigaction action = {.sa_handler = forward, .sa_flags = SA_RESTART};
    uint64_t ignored = process_own_state().ignored;
    if (os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &stops) ||
        os_thread_create(follow_stops, NULL, STACK_BYTES, PRIORITY_NORMAL, &thread))
        return;
    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < sizeof forwarded / sizeof forwarded[0]; i++)
        if (!(ignored & SIGNAL_BIT(forwarded[i])))
            sigaction(forwarded[i], &action, NULL);
}

void shoal_spawn_forward(const struct spawned *spawned)
{
    static struct os_mutex lock;
    struct handle_info info;
    struct remote *r = os_handle_info(spawned->control, &info) == E_OK && info.remote ? malloc(sizeof *r) : NULL;
    if (!r)
        return;
    os_mutex_lock(&lock);
    *r = (struct remote){spawned->control, remotes};
    __atomic_store_n(&remotes, r, __ATOMIC_RELEASE);
    if (!stops)
        start_forwarding();
    os_mutex_unlock(&lock);
    (void)control_stops(spawned->control, os_deadline_ms(SEND_MS), stops);
}
