/* A process under a lock or lease keeps its remote descendants running by renewing them. When it is frozen or cut off,
 * the renewals stop and their nodes freeze them. */
#include <abi/posix.h>
#include <idl/control.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>

#include "private.h"

#define TREES_MAX   4096u
#define PERIOD_MS   (TREE_RENEWAL_MS / 4)
#define STACK_BYTES 16384u

static struct os_mutex lock;
static handle_t *controls; /* HANDLE_NONE: free */
static uint32_t end;
static uint64_t renewing_process; /* differs after fork, which leaves the thread behind */

static void renew_forever(void *unused)
{
    uint32_t never_woken = 0;
    os_control(os_self()->handle, OP_THREAD_MASK, 0, UINT64_MAX, 0, 0);
    for (;;) {
        os_futex_wait(&never_woken, 0, os_deadline_ms(PERIOD_MS));
        for (uint32_t i = 0; i < __atomic_load_n(&end, __ATOMIC_ACQUIRE); i++) {
            handle_t control = __atomic_load_n(&controls[i], __ATOMIC_ACQUIRE);
            err_t err = E_OK;
            if (control)
                err = control_renew(control, os_deadline_ms(PERIOD_MS));
            if (err == E_BAD_HANDLE || err == E_GONE || err == E_BAD_SYSCALL)
                __atomic_store_n(&controls[i], HANDLE_NONE, __ATOMIC_RELEASE);
        }
    }
}

static err_t start_thread(void)
{
    struct os_thread *thread;
    err_t err = E_OK;
    if (!controls)
        err = os_pages(TREES_MAX * sizeof *controls, (void **)&controls);
    end = 0;
    if (!err)
        err = os_thread_create(renew_forever, NULL, STACK_BYTES, PRIORITY_NORMAL, &thread);
    if (!err)
        renewing_process = os_startup()->process_id;
    return err;
}

static err_t insert(handle_t control)
{
    uint32_t i = 0;
    while (i < end && __atomic_load_n(&controls[i], __ATOMIC_ACQUIRE))
        i++;
    if (i == TREES_MAX)
        return E_FULL;
    __atomic_store_n(&controls[i], control, __ATOMIC_RELEASE);
    if (i == end)
        __atomic_store_n(&end, i + 1, __ATOMIC_RELEASE);
    return E_OK;
}

err_t renewal_add(handle_t control)
{
    os_mutex_lock(&lock);
    err_t err = E_OK;
    if (renewing_process != os_startup()->process_id)
        err = start_thread();
    if (!err)
        err = insert(control);
    os_mutex_unlock(&lock);
    return err;
}
