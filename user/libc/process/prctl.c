/* prctl. Timer slack allows lateness, and large pages change no result. Both settings are hints that are only kept. */
#define _GNU_SOURCE
#include <pthread.h>
#include <shoal/core.h>
#include <shoal/runtime.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

#define DEFAULT_TIMER_SLACK_NS 50000
#define NAME_BYTES             16

static long set_option(enum process_option option, int value)
{
    return shoal_process_option(option, &value) < 0 ? -errno : 0;
}

static long get_option(enum process_option option, int *to)
{
    const int value = shoal_process_option(option, NULL);
    if (value < 0)
        return -errno;
    *to = value;
    return 0;
}

long shoal_prctl(int option, uint64_t argument, uint64_t third, uint64_t rest)
{
    static bool dumpable = true;
    struct inherited_more *kept = shoal_inherited_more();
    switch (option) {
    case PR_SET_PDEATHSIG:
        if (argument >= SIGNAL_COUNT)
            return -EINVAL;
        return set_option(OPTION_ORPHAN_SIGNAL, (int)argument);
    case PR_GET_PDEATHSIG:
        return get_option(OPTION_ORPHAN_SIGNAL, (int *)argument);
    case PR_SET_CHILD_SUBREAPER:
        return set_option(OPTION_SUBREAPER, argument != 0);
    case PR_GET_CHILD_SUBREAPER:
        return get_option(OPTION_SUBREAPER, (int *)argument);
    case PR_GET_DUMPABLE:
        return dumpable;
    case PR_SET_DUMPABLE:
        if (argument > 1)
            return -EINVAL;
        shoal_core_set_dumpable(dumpable = argument);
        return 0;
    case PR_GET_SECCOMP:
    case PR_GET_TIMING:
        return 0;
    case PR_SET_TIMING:
        return argument == PR_TIMING_STATISTICAL ? 0 : -EINVAL;
    case PR_GET_TSC:
        *(int *)argument = PR_TSC_ENABLE;
        return 0;
    case PR_SET_TIMERSLACK:
        kept->timer_slack_ns = (int64_t)argument > 0 ? argument : 0;
        return 0;
    case PR_GET_TIMERSLACK:
        return kept->timer_slack_ns ? (long)kept->timer_slack_ns : DEFAULT_TIMER_SLACK_NS;
    case PR_SET_THP_DISABLE:
        if (third || rest)
            return -EINVAL;
        kept->no_large_pages = argument != 0;
        return 0;
    case PR_GET_THP_DISABLE:
        return argument || third || rest ? -EINVAL : (long)kept->no_large_pages;
    default:
        libc_lock();
        const long value = capabilities_control(option, argument, third, rest);
        libc_unlock();
        return value;
    }
}

static int set_name(const char *wanted)
{
    char name[NAME_BYTES] = "";
    memcpy(name, wanted, strnlen(wanted, sizeof name - 1));
    if (gettid() == getpid())
        os_control(os_process(), OP_PROCESS_NAME, (uint64_t)name, strlen(name), 0, 0);
    return pthread_setname_np(pthread_self(), name);
}

static int get_name(char *name)
{
    if (pthread_getname_np(pthread_self(), name, NAME_BYTES) || !*name)
        strlcpy(name, getprogname(), NAME_BYTES);
    return 0;
}

int prctl(int option, ...)
{
    uint64_t words[4];
    va_list arguments;
    va_start(arguments, option);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        words[i] = va_arg(arguments, uint64_t); /* without one, it is a register that is not used */
    va_end(arguments);
    if (option == PR_SET_NAME || option == PR_GET_NAME) {
        if (option == PR_SET_NAME)
            return set_name((char *)words[0]);
        return get_name((char *)words[0]);
    }
    const long value = shoal_prctl(option, words[0], words[1], words[2] | words[3]);
    if (value < 0)
        return libc_fail(value == -ENOSYS ? EINVAL : (int)-value);
    return (int)value;
}
