/* Sets up what the modules share, and runs their timer. */
#include "names.h"

#include <abi/sizes.h>
#include <base/compare.h>
#include <os/inodes.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>

#define RAM_BYTES_PER_PIPE ((1u << 20) / 5)
#define PIPES_MIN          4096u
#define OTHERS_MIN         5120u /* of waiters, locks and mapped files; an account that is alone gets 4,096 */
#define FILES_PER_PIPE     4u
/* Unless a node is very small, an account's share lets a process fill its usual 16,384 descriptors with pipes. */
#define PIPES_ASSURED              (8192u + 2048u)
#define RAM_BYTES_PER_ASSURED_PIPE (16u << 10)

struct names names;
uint8_t names_bulk[IPC_LENT_MAX];
static uint64_t alarm_ns = DEADLINE_NEVER;

/* A waiter and a mapped file each take one of the server's handles. */
static void size_tables(uint64_t ram_bytes)
{
    const uint64_t pipes = larger(ram_bytes / RAM_BYTES_PER_PIPE, PIPES_MIN);
    const uint64_t assured = smaller(ram_bytes / RAM_BYTES_PER_ASSURED_PIPE, PIPES_ASSURED);
    const uint64_t others = larger(pipes, OTHERS_MIN);
    names.ram_bytes = ram_bytes;
    names.files_max = (uint32_t)larger(FILES_PER_PIPE * pipes, 2 * assured);
    names.pipes_max = (uint32_t)larger(pipes, assured);
    names.waiters_max = (uint32_t)smaller(others, HANDLES_BOUND / 2);
    names.locks_max = (uint32_t)smaller(others, HANDLES_BOUND / 8);
    names.memories_max = (uint32_t)smaller(others, HANDLES_BOUND / 4);
}

void names_init(void)
{
    struct system_info system;
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err)
        os_panic("names: cannot read the size of memory");
    size_tables(system.usable_bytes);
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &names.endpoint) != E_OK ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &names.notification) != E_OK)
        os_panic("names: no endpoint");
}

uint64_t names_new_inode(void)
{
    static uint64_t count;
    static_assert(PORTABLE_INODE == 1ull << OS_INODE_BITS);
    return PORTABLE_INODE | os_inode_next(&count);
}

void names_alarm_by(uint64_t deadline_ns)
{
    if (deadline_ns >= alarm_ns)
        return;
    alarm_ns = deadline_ns;
    os_control(names.notification, OP_NOTIFICATION_TIMER, alarm_ns, BIT_TIMERS, 0, 0);
}

void names_alarm_fired(void)
{
    alarm_ns = DEADLINE_NEVER;
}
