/* prctl. */
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/process_state.h>
#include <string.h>
#include <unistd.h>

#include "../ptrace/peek.h"

#define PR_GET_TID_ADDRESS 40
#define PR_SET_PTRACER     0x59616d61

static long set_name(const char *name)
{
    size_t length = 0;
    for (; length < sizeof task.name - 1 && *IN(name + length); length++)
        task.name[length] = name[length];
    task.name[length] = 0;
    if (task.id == getpid())
        os_control(os_process(), OP_PROCESS_NAME, (uint64_t)task.name, length, 0, 0);
    return 0;
}

LINUX_CALL(prctl, int option, uint64_t argument, uint64_t third, uint64_t fourth, uint64_t fifth)
{
    companion_refuse();
    switch (option) {
    case PR_SET_PTRACER: /* as on a Linux without Yama, where a tracer needs no invitation */
        return -EINVAL;
    case PR_SET_NAME:
        return set_name((const char *)argument);
    case PR_GET_NAME:
        memcpy(writable((void *)argument, sizeof task.name), task.name, sizeof task.name);
        return 0;
    case PR_GET_TID_ADDRESS:
        *OUT((uint32_t **)argument) = task.clear_id;
        return 0;
    case PR_SET_PDEATHSIG:
        if (argument < SIGNAL_COUNT)
            argument = (uint64_t)signal_from_linux((int)argument);
        break;
    case PR_GET_PDEATHSIG:
    case PR_GET_CHILD_SUBREAPER:
    case PR_GET_TSC:
        OUT((int *)argument);
        break;
    default:
        break;
    }
    const long value = shoal_prctl(option, argument, third, fourth | fifth);
    if (!value && option == PR_SET_DUMPABLE)
        OUT(SHOWN_PROGRAM)->is_secret = !argument;
    if (!value && option == PR_GET_PDEATHSIG)
        *(int *)argument = signal_to_linux(*(int *)argument);
    return value == -ENOSYS ? unsupported(EINVAL, "option", (unsigned)option) : value;
}
