/* Adds up the stores' ledgers (store/ledger.c).
 *
 * 1. An inode counts at its first current replica, or at its second if the question names the first as absent.
 * 2. All answers are to one question and of one epoch, so each inode counts once. If a store does not answer, all are
 *    asked again.
 * 3. A replica that has missed changes gives old numbers until it is repaired. */
#include "files/accounts/usage.h"
#include "files/history/versions.h"

#define ANSWER_PATIENCE (2 * NS_PER_S)
#define COUNTING_POLL   (NS_PER_S / 10)
#define ATTEMPTS_MAX    4u

/* The logs and checkpoints of an account's jobs are the admin's, and have the account's group. */
uint32_t payer_of(uint32_t user, uint32_t group)
{
    if (user_is_account(user) || user == OWNER_USER_ROLE)
        return user;
    return user == OWNER_ADMIN && user_is_account(group) ? group : OWNER_ADMIN;
}

struct charge charge_of(const struct inode *inode)
{
    const struct file_attributes a = inode_attributes(inode);
    if (a.kind == RECORD_SHARD)
        return (struct charge){0};
    const uint64_t bytes = inode->xattrs.bytes + (a.kind == FILE_DIRECTORY ? 0 : a.allocated_bytes);
    return (struct charge){payer_of(a.user, a.group), {(int64_t)bytes, 1}};
}

struct ledger_item usage_of_value(struct slice encoded)
{
    struct value value = {0};
    struct inode inode;
    if (!paxos_history_decode(&value.history, encoded.at, encoded.bytes) ||
        !versions_decode(slice_from(encoded, paxos_history_bytes(&value.history)), &value))
        return (struct ledger_item){0};
    value.payload = record_if_committed(&value);
    return inode_decode(&value, &inode) == E_OK ? (struct ledger_item){charge_of(&inode), inode.fields.group}
                                                : (struct ledger_item){0};
}

static bool can_do_without(const struct members *members, struct slice absent)
{
    bool marked[FS_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < members->count; i++)
        marked[i] = ids_contain(absent, members->at[i].store);
    return members_overlap(members, marked) < smaller(members_replicas(members), 2);
}

struct question {
    struct member member;
    struct call call;
};

/* Adds the stores that give no numbers to `absent`. Returns whether all have answered. */
static bool ask(struct fs *fs, struct user_range users, struct array *absent, struct array *charges, bool *is_counting)
{
    ASSERT(
        can_do_without(&fs->roster->current, array_slice(absent))); /* rule 1: each inode has a replica to count it */
    struct buffer *body = buffer_join(SLICE_OF(users), array_slice(absent));
    struct array questions = {0};
    struct event answered = {0};
    const uint64_t deadline = host_now() + ANSWER_PATIENCE;
    bool is_complete = true;
    for (uint32_t i = 0; i < fs->roster->current.count; i++) {
        const struct question q = {.member = fs->roster->current.at[i]};
        if (!q.member.abandoned && !ids_contain(array_slice(absent), q.member.store))
            array_add(&questions, SLICE_OF(q));
    }
    EACH (struct question, q, questions) {
        const struct rpc_header header = {.op = RPC_USAGE, .epoch = fs->roster->epoch, .store = q->member.store};
        rpc_start(fs, &q->call, &answered, q->member.node, header, body);
    }
    charges->bytes = 0;
    EACH (struct question, q, questions) {
        const bool is_suspect = rpc_is_suspect(fs, &q->member);
        const err_t err = rpc_wait(&q->call, is_suspect ? deadline - ANSWER_PATIENCE + HEDGE_DELAY : deadline);
        EACH (const struct charge, charge, err ? NO_BYTES : buffer_slice(q->call.reply)) {
            charges_add(charges, *charge);
        }
        if (err && err != E_STALE_FENCE)
            array_add(absent, SLICE_OF(q->member.store));
        is_complete &= !err;
        *is_counting |= err == E_AGAIN;
        rpc_end(fs, &q->call);
    }
    array_free(&questions);
    buffer_drop(body);
    return is_complete;
}

static err_t try_read(struct fs *fs, struct user_range users, struct array *charges)
{
    struct array absent = {0};
    bool is_complete = false, is_counting = false;
    for (uint32_t i = 0; i < ATTEMPTS_MAX && !is_complete && can_do_without(&fs->roster->current, array_slice(&absent));
         i++)
        is_complete = ask(fs, users, &absent, charges, &is_counting);
    array_free(&absent);
    if (is_complete)
        return E_OK;
    charges->bytes = 0;
    return is_counting ? E_AGAIN : E_IO;
}

err_t usage_read(struct fs *fs, struct user_range users, uint64_t patience, struct array *charges)
{
    const uint64_t deadline = host_now() + patience;
    err_t err;
    for (;;) {
        err = try_read(fs, users, charges);
        if (err != E_AGAIN || host_now() >= deadline)
            break;
        pause_for(COUNTING_POLL);
    }
    return err;
}
