/* Limits the processes that requests start. Admins have a pool of their own, and no other owner gets more than half of
 * the other. A pool points into the holders' exchanges, so each must release its place before it ends. */
#include "http.h"

#include <base/assert.h>
#include <pthread.h>

enum { POOL = 16 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static const struct identity *holders[2][POOL];

bool helper_reserve(struct exchange *x)
{
    const bool is_admin = x->who.role == ROLE_ADMIN;
    const struct identity **pool = holders[is_admin], **unused = NULL;
    uint32_t own = 0, most = is_admin ? POOL : POOL / 2;
    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < POOL; i++) {
        ASSERT(pool[i] != &x->who);
        if (!pool[i])
            unused = &pool[i];
        if (pool[i] && pool[i]->account == x->who.account)
            own++;
    }
    bool granted = unused && own < most;
    if (granted)
        *unused = &x->who;
    pthread_mutex_unlock(&lock);
    return granted || refuse(x, 429, "too many requests for jobs, logs, files and commands at once");
}

void helper_release(const struct exchange *x)
{
    const struct identity **pool = holders[x->who.role == ROLE_ADMIN];
    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < POOL; i++)
        if (pool[i] == &x->who)
            pool[i] = NULL;
    pthread_mutex_unlock(&lock);
}
