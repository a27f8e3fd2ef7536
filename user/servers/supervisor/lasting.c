/* What outlives a server's restart: a Budget, and Memories with the server's notes about them. */
#include "supervisor.h"

#include <abi/paging.h>
#include <abi/sizes.h>
#include <base/compare.h>
#include <base/hash_table.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

#define OTHER_HANDLES      1024u
#define PAIRS_MIN          1536u
#define PAIRS_MAX          ((HANDLES_BOUND - OTHER_HANDLES) / 2)
#define RAM_BYTES_PER_PAIR (64u << 10)

struct pair {
    struct hash_link link;        /* its hash is the key. It also links the free pairs */
    const struct instance *owner; /* NULL: free */
    handle_t memory, notes;
};

static struct pair *pairs;
static uint32_t pairs_limit, pairs_end; /* those from the end on have never been used */
static struct hash_link *first_free;
static struct hash_table by_key;

static bool make_table(void)
{
    struct budget_info root = {0};
    os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&root, 0, 0, 0);
    pairs_limit = (uint32_t)smaller(larger(root.limit_bytes / RAM_BYTES_PER_PAIR, PAIRS_MIN), PAIRS_MAX);
    const size_t buckets = pairs_limit / 4 | 1;
    if (os_pages(pairs_limit * sizeof *pairs + buckets * sizeof(struct hash_link *), (void **)&pairs))
        return false;
    by_key = (struct hash_table){(struct hash_link **)(pairs + pairs_limit), buckets, 0};
    return true;
}

static struct pair *take_free(void)
{
    struct pair *p = HASH_ITEM(first_free, struct pair, link);
    if (p)
        first_free = p->link.next;
    else if ((pairs || make_table()) && pairs_end < pairs_limit)
        p = &pairs[pairs_end++];
    return p;
}

static struct instance *owner_of(const struct request *r)
{
    struct instance *caller = caller_of(r);
    return caller && caller->manifest->lasting ? caller : NULL;
}

static struct pair *find(const struct instance *owner, uint64_t key)
{
    for (struct hash_link *at = hash_find(&by_key, key); at; at = hash_find_next(at))
        if (HASH_ITEM(at, struct pair, link)->owner == owner)
            return HASH_ITEM(at, struct pair, link);
    return NULL;
}

static err_t forget(const struct instance *owner, uint64_t key)
{
    struct pair *p = find(owner, key);
    if (!p)
        return E_NOT_FOUND;
    os_handle_close(p->memory);
    os_handle_close(p->notes);
    hash_remove(&by_key, &p->link);
    *p = (struct pair){.link.next = first_free};
    first_free = &p->link;
    return E_OK;
}

err_t lasting_budget(struct request *r, const struct supervisor_lasting_budget_in *in,
                     struct supervisor_lasting_budget_out *out)
{
    struct instance *owner = owner_of(r);
    err_t err = E_OK;
    if (!owner)
        return E_ACCESS;
    if (!owner->lasting_budget)
        err = os_create(os_budget(), OBJECT_BUDGET, memory_limit(owner->manifest),
                        LABEL_FIRST + INSTANCES_MAX + r->badge, BUDGET_BY_USE, &owner->lasting_budget);
    out->budget = owner->lasting_budget;
    return err;
}

err_t lasting_keep(struct request *r, const struct supervisor_keep_in *in, struct supervisor_keep_out *out)
{
    const struct instance *owner = owner_of(r);
    if (!owner)
        return E_ACCESS;
    (void)forget(owner, in->key);
    struct pair *p = take_free();
    if (!p)
        return E_FULL;
    *p = (struct pair){.owner = owner, .memory = request_take(r, in->memory), .notes = request_take(r, in->notes)};
    hash_insert(&by_key, &p->link, in->key);
    return E_OK;
}

err_t lasting_kept(struct request *r, const struct supervisor_kept_in *in, struct supervisor_kept_out *out)
{
    const struct instance *owner = owner_of(r);
    if (!owner)
        return E_ACCESS;
    for (uint32_t i = in->position; i < pairs_end; i++) {
        if (pairs[i].owner == owner) {
            *out = (struct supervisor_kept_out){.next = i + 1, .memory = pairs[i].memory, .notes = pairs[i].notes};
            return E_OK;
        }
    }
    return E_NOT_FOUND;
}

err_t lasting_forget(struct request *r, const struct supervisor_forget_in *in, struct supervisor_forget_out *out)
{
    if (!owner_of(r))
        return E_ACCESS;
    return forget(owner_of(r), in->key);
}
