/* membarrier, among the threads of one process. */
#include <abi/address_space.h>
#include <sys/mman.h>

#include "../linux.h"

enum { QUERY = 0, PRIVATE_EXPEDITED = 8, REGISTER_PRIVATE_EXPEDITED = 16 };

static void *page = MAP_FAILED; /* under the runtime's lock */

/* To take a page away, the kernel interrupts every CPU that runs the process, and waits for it. */
static long interrupt_threads(void)
{
    if (page == MAP_FAILED)
        return -EPERM;
    if (mprotect(page, PAGE_BYTES, PROT_READ | PROT_WRITE))
        return -errno;
    __atomic_add_fetch((uint32_t *)page, 1, __ATOMIC_SEQ_CST);
    return result(mprotect(page, PAGE_BYTES, PROT_NONE));
}

static long map_page(void)
{
    if (page == MAP_FAILED)
        page = mmap((void *)OWN_MAPS_VA, PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return page == MAP_FAILED ? -ENOMEM : 0;
}

LINUX_CALL(membarrier, int command, unsigned flags)
{
    if (flags)
        return -EINVAL;
    if (command == QUERY)
        return PRIVATE_EXPEDITED | REGISTER_PRIVATE_EXPEDITED;
    if (command != PRIVATE_EXPEDITED && command != REGISTER_PRIVATE_EXPEDITED)
        return unsupported(EINVAL, "command", (unsigned)command);
    runtime_lock();
    long error;
    if (command == PRIVATE_EXPEDITED)
        error = interrupt_threads();
    else
        error = map_page();
    runtime_unlock();
    return error;
}
