/* Threads and waiting.
 *
 * - One mutex guards all of the client's state. A thread releases it only to wait or to use a socket.
 * - A function that "blocks" may release it, so anything can have changed afterwards.
 * - A wait fails with E_INTERRUPTED within a second after the thread's caller has left. There is no other timeout. */
#pragma once

#include <abi/types.h>
#include <base/try.h>
#include <pthread.h>

#define MILLISECOND 1000000ull
#define SECOND      1000000000ull

/* For whom a thread works. */
struct caller {
    bool (*is_waiting)(const struct caller *caller);
};

/* A lock that is held while its owner blocks. */
struct gate {
    bool is_closed;
    pthread_cond_t opened;
};

void client_enter(void);
void client_leave(void);

/* The action runs once, with the mutex, before this thread next blocks. NULL cancels it. */
void client_before_blocking(void (*action)(void));
void client_will_block(void); /* other than in a wait of this file */

/* Returns the thread's previous caller. Without one, its waits cannot fail. */
const struct caller *client_work_for(const struct caller *caller);

/* Both block, and may return without cause. */
err_t client_wait(pthread_cond_t *event);
err_t client_pause(pthread_cond_t *event, uint64_t ns);

void gate_init(struct gate *g);
err_t gate_enter(struct gate *g); /* blocks */
void gate_leave(struct gate *g);
