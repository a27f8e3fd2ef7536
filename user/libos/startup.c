/* From the first instruction to os_main. */
#include <abi/address_space.h>
#include <abi/paging.h>
#include <abi/version.h>
#include <os/log.h>
#include <os/own_maps.h>
#include <os/stamp.h>
#include <os/startup.h>
#include <os/syscall.h>

#include "private.h"

__attribute__((section(".stamp"), used)) static const struct program_stamp stamp = {
    STAMP_MAGIC, SHOAL_ABI_VERSION, "built for Shoal " SHOAL_RELEASE_TEXT "; rebuild it"};

static const struct startup *the_startup;

const struct startup *os_startup(void)
{
    return the_startup;
}

handle_t os_startup_handle(enum startup_handle slot)
{
    return (uint32_t)slot < STARTUP_HANDLES ? the_startup->handles[slot] : HANDLE_NONE;
}

void os_startup_set(enum startup_handle slot, handle_t handle)
{
    OS_ASSERT((uint32_t)slot < STARTUP_HANDLES);
    ((struct startup *)the_startup)->handles[slot] = handle;
}

const struct inherited *os_inherited(void)
{
    const char *block = (const char *)the_startup;
    uint64_t at = (the_startup->cwd_offset + __builtin_strlen(block + the_startup->cwd_offset) + 8) & ~7ull;
    bool directory_is_last = the_startup->cwd_offset >= the_startup->envv_offset; /* not so for the first process */
    return directory_is_last && at < the_startup->bytes ? (const struct inherited *)(block + at) : NULL;
}

uint32_t os_level(void)
{
    return the_startup->level;
}

static err_t map_first_high_region(void)
{
    uint64_t at;
    return os_vm_map(os_process(), HANDLE_NONE, 0, PAGE_BYTES, HIGH_MAPS_VA, VM_PRIVATE | VM_CHANGEABLE | VM_FIXED,
                     &at);
}

_Noreturn void os_start(const struct startup *startup)
{
    if (startup->magic != STARTUP_MAGIC)
        os_exit(1, 127); /* nothing to report it with: whoever made this process got the contract wrong */
    the_startup = startup;
    if (os_maps_high && map_first_high_region() != E_OK)
        os_exit(1, 127);
    thread_first(startup);
    os_main(startup);
}
