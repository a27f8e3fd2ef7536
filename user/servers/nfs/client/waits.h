/* Threads and waiting.
 *
 * - One global mutex guards all of the client's state. A thread releases it only to wait or to use a socket.
 * - A function that "blocks" may release it, so anything can have changed afterwards.
 * - A wait fails with E_INTERRUPTED within a second after the thread's caller has left. There is no other timeout. */
#pragma once

#include <abi/types.h>
#include <base/time_units.h>
#include <base/try.h>
#include <pthread.h>

/* For whom a thread works. */
struct caller {
    bool (*is_waiting)(const struct caller *caller);
    err_t (*announce_change)(const struct caller *caller, bool is_guess); /* may be NULL */
};

/* A lock that is held while its owner blocks. */
struct mutex {
    bool is_locked;
    pthread_cond_t unlocked;
};

void client_enter(void);
void client_leave(void);

/* The action runs once, with the global mutex, before this thread next blocks. NULL cancels it. */
void client_before_blocking(void (*action)(void));
void client_will_block(void); /* other than in a wait of this file */

/* Returns the thread's previous caller. Without one, its waits cannot fail. */
const struct caller *client_work_for(const struct caller *caller);

/* Blocks. Before the thread changes anything at the server for its caller. After an error it must not. `is_guess`: the
 * change may turn out to be none, and after E_AGAIN the thread finds that out first. */
err_t client_announce_change(bool is_guess);

/* Both block, and may return without cause. */
err_t client_wait(pthread_cond_t *event);
err_t client_pause(pthread_cond_t *event, uint64_t ns);

void mutex_init(struct mutex *m);
err_t mutex_lock(struct mutex *m); /* blocks */
void mutex_unlock(struct mutex *m);
