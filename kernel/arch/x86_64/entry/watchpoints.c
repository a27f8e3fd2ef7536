/* The debug registers (abi/traced.h). They are enabled only while a guest runs in user mode: each entry to the kernel
 * unloads them, and the return to the guest loads them again. A switch between threads therefore never meets them.
 * Interrupts are off, and no lock is needed. */
#include <abi/traced.h>

#include "../cpu/machine.h"
#include "guest.h"

#define WRITE_REGISTER(number, value) __asm__ volatile("movq %0, %%dr" #number : : "r"((uint64_t)(value)) : "memory")

/* Other threads can write the address meanwhile, so it is read once. */
static uint64_t user_address(uint64_t address)
{
    return address < USER_END ? address : 0;
}

void watchpoints_load(struct thread *t)
{
    const volatile struct watchpoints *w = watchpoints_of(t->ipc);
    WRITE_REGISTER(0, user_address(w->addresses[0]));
    WRITE_REGISTER(1, user_address(w->addresses[1]));
    WRITE_REGISTER(2, user_address(w->addresses[2]));
    WRITE_REGISTER(3, user_address(w->addresses[3]));
    WRITE_REGISTER(6, WATCH_STATUS_IDLE);
    WRITE_REGISTER(7, w->control & WATCH_CONTROL_BITS);
    machine_this()->has_watchpoints = true;
}

void watchpoints_unload(struct thread *t)
{
    uint64_t status;
    __asm__ volatile("movq %%dr6, %0" : "=r"(status));
    WRITE_REGISTER(7, 0);
    watchpoints_of(t->ipc)->status |= status ^ WATCH_STATUS_IDLE;
    machine_this()->has_watchpoints = false;
}
