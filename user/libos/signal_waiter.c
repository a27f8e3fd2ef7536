#include <os/syscall.h>
#include <os/watch.h>

bool watch_signal(handle_t notification, uint64_t bits)
{
    const struct sys_result result = os_syscall(SYS_signal, notification, bits, 0, 0, 0, 0);
    return result.err == E_OK && result.value;
}
