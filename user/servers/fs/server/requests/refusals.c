/* Paces the calls of a user that fail for a quota, since each makes the stores count. The first one returns at once.
 * Those that follow closely return one at a time, and occupy no worker while they wait. So programs that keep trying
 * take a small part of the server's time, however many they are. */
#include "files/accounts/usage.h"
#include "server/server.h"

#include <os/shortages.h>

#define READINGS_IN_A_GAP 40u /* a refusal takes two */
#define GAP_MIN           (5 * NS_PER_MS)
#define GAP_MAX           (200 * NS_PER_MS)
#define QUEUE_TIME        (5 * NS_PER_S) /* a longer queue gets shorter gaps */

struct refused_user {
    struct hash_link link; /* its hash is the user */
    struct array replies;  /* handle_t, the newest first */
};

static struct hash_table users;
static struct shortages shortages;

void refusal_note(const struct request *r, err_t err)
{
    if (err == E_FULL)
        shortages_note(&shortages, r->reply, SHORTAGE_DATA);
}

uint32_t refusal_of(uint64_t share)
{
    return shortages_of(&shortages, share);
}

static void answer_task(void *user)
{
    struct refused_user *u = user;
    for (;;) {
        const uint64_t gap = smaller(larger(READINGS_IN_A_GAP * the_fs.accounts->reading_time, GAP_MIN), GAP_MAX);
        pause_for(smaller(gap, QUEUE_TIME / (1 + u->replies.bytes / sizeof(handle_t))));
        if (!u->replies.bytes)
            break;
        u->replies.bytes -= sizeof(handle_t);
        (void)reply_send(((handle_t *)u->replies.at)[u->replies.bytes / sizeof(handle_t)], E_QUOTA, NULL);
    }
    hash_remove(&users, &u->link);
    array_free(&u->replies);
    release(u);
}

err_t refuse_for_quota(struct request *r, uint32_t user)
{
    shortages_note(&shortages, r->reply, the_fs.accounts->last_refuser == user ? SHORTAGE_QUOTA : SHORTAGE_OTHER_QUOTA);
    if (user == OWNER_ADMIN) /* a job server, for which other accounts wait too */
        return E_QUOTA;
    struct refused_user *u = HASH_ITEM(hash_find(&users, user), struct refused_user, link);
    if (u) {
        const handle_t reply = request_keep(r);
        array_insert(&u->replies, 0, SLICE_OF(reply));
        return REPLY_LATER;
    }
    u = allocate(sizeof *u);
    if (task_start(answer_task, u) == E_OK)
        hash_add(&users, &u->link, user);
    else
        release(u);
    return E_QUOTA;
}
