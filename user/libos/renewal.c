/* A process under a lock or lease keeps its remote descendants running by renewing them. When it is frozen or cut off,
 * the renewals stop and their nodes freeze them.
 *
 * Each node has its own thread, since a call to a silent node blocks. The thread ends with the node's last tree.
 * `lock` guards the list of the nodes and the adding of trees. Only a node's thread removes them. */
#include <abi/paging.h>
#include <abi/posix.h>
#include <base/try.h>
#include <idl/control.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>

#include "private.h"

#define PERIOD_MS      (TREE_RENEWAL_MS / 4)
#define STACK_BYTES    16384u
#define TREES_PER_PAGE 1000u

struct trees {
    struct trees *more;                /* of the same node */
    handle_t controls[TREES_PER_PAGE]; /* HANDLE_NONE: free */
};

/* It stays for the next tree on that node. */
struct renewer {
    struct renewer *next;
    uint32_t node;
    uint32_t count; /* of its trees. It has a thread while this is not 0 */
    struct trees trees;
};
static_assert(sizeof(struct renewer) <= PAGE_BYTES, "it takes one page");

static struct os_mutex lock;
static struct renewer *renewers;
static uint64_t renewing_process; /* differs after fork, which leaves the threads behind */

/* Returns how many have ended. */
static uint32_t renew(struct trees *trees)
{
    uint32_t ended = 0;
    for (uint32_t i = 0; i < TREES_PER_PAGE; i++) {
        const handle_t control = __atomic_load_n(&trees->controls[i], __ATOMIC_ACQUIRE);
        if (!control)
            continue;
        const err_t err = control_renew(control, os_deadline_ms(PERIOD_MS));
        if (err == E_BAD_HANDLE || err == E_GONE || err == E_BAD_SYSCALL) {
            __atomic_store_n(&trees->controls[i], HANDLE_NONE, __ATOMIC_RELEASE);
            ended++;
        }
    }
    return ended;
}

static void renew_node(void *renewer)
{
    struct renewer *r = renewer;
    uint32_t never_woken = 0, ended;
    os_control(os_self()->handle, OP_THREAD_MASK, 0, UINT64_MAX, 0, 0);
    uint64_t due = os_deadline_ms(PERIOD_MS);
    do {
        os_futex_wait(&never_woken, 0, due);
        due = os_deadline_ms(PERIOD_MS);
        ended = 0;
        for (struct trees *trees = &r->trees; trees; trees = __atomic_load_n(&trees->more, __ATOMIC_ACQUIRE))
            ended += renew(trees);
    } while (__atomic_sub_fetch(&r->count, ended, __ATOMIC_ACQ_REL));
}

static err_t find_renewer(uint32_t node, struct renewer **renewer_out)
{
    struct renewer *r = renewers;
    while (r && r->node != node)
        r = r->next;
    if (!r) {
        TRY(os_pages(PAGE_BYTES, (void **)&r));
        r->node = node;
        r->next = renewers;
        renewers = r;
    }
    *renewer_out = r;
    return E_OK;
}

static err_t find_free_place(struct trees *trees, handle_t **place_out)
{
    for (;; trees = trees->more) {
        for (uint32_t i = 0; i < TREES_PER_PAGE; i++) {
            *place_out = &trees->controls[i];
            if (!__atomic_load_n(*place_out, __ATOMIC_ACQUIRE))
                return E_OK;
        }
        if (!trees->more) {
            struct trees *more;
            TRY(os_pages(PAGE_BYTES, (void **)&more));
            __atomic_store_n(&trees->more, more, __ATOMIC_RELEASE);
        }
    }
}

static err_t insert(uint32_t node, handle_t control)
{
    struct renewer *r;
    handle_t *place;
    TRY(find_renewer(node, &r));
    TRY(find_free_place(&r->trees, &place));
    if (__atomic_fetch_add(&r->count, 1, __ATOMIC_ACQ_REL) == 0) {
        struct os_thread *thread;
        const err_t err = os_thread_create(renew_node, r, STACK_BYTES, PRIORITY_NORMAL, &thread);
        if (err) {
            r->count = 0;
            return err;
        }
        os_thread_detach(thread);
    }
    __atomic_store_n(place, control, __ATOMIC_RELEASE);
    return E_OK;
}

err_t renewal_add(uint32_t node, handle_t control)
{
    os_mutex_lock(&lock);
    if (renewing_process != os_startup()->process_id)
        renewers = NULL;
    renewing_process = os_startup()->process_id;
    const err_t err = insert(node, control);
    os_mutex_unlock(&lock);
    return err;
}

bool renewal_is_used(uint32_t node)
{
    os_mutex_lock(&lock);
    const struct renewer *r = renewing_process == os_startup()->process_id ? renewers : NULL;
    while (r && r->node != node)
        r = r->next;
    os_mutex_unlock(&lock);
    return r != NULL;
}
