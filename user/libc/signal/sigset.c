/* Signal sets: signal N is SIGNAL_BIT(N). */
#include <signal.h>

#include "process/process.h"

static int check(int number)
{
    return libc_result(signal_is_valid(number) ? E_OK : E_INVALID);
}

int sigemptyset(sigset_t *set)
{
    *set = 0;
    return 0;
}

int sigfillset(sigset_t *set)
{
    *set = USER_SIGNALS;
    return 0;
}

int sigaddset(sigset_t *set, int number)
{
    if (check(number))
        return -1;
    *set |= SIGNAL_BIT(number);
    return 0;
}

int sigdelset(sigset_t *set, int number)
{
    if (check(number))
        return -1;
    *set &= ~SIGNAL_BIT(number);
    return 0;
}

int sigismember(const sigset_t *set, int number)
{
    if (number == SIGNAL_CANCEL)
        return 0;
    return check(number) ? -1 : (*set & SIGNAL_BIT(number)) != 0;
}

int sigisemptyset(const sigset_t *set)
{
    return *set == 0;
}
