/* Signal sets: bit N stands for signal N. */
#include <signal.h>

#include "libc.h"

static int check(int number)
{
    return libc_result(number > 0 && number < NSIG ? E_OK : E_INVALID);
}

int sigemptyset(sigset_t *set)
{
    *set = 0;
    return 0;
}

int sigfillset(sigset_t *set)
{
    *set = (1ul << NSIG) - 2;
    return 0;
}

int sigaddset(sigset_t *set, int number)
{
    if (check(number))
        return -1;
    *set |= 1ul << number;
    return 0;
}

int sigdelset(sigset_t *set, int number)
{
    if (check(number))
        return -1;
    *set &= ~(1ul << number);
    return 0;
}

int sigismember(const sigset_t *set, int number)
{
    return check(number) ? -1 : (int)(*set >> number & 1);
}

int sigisemptyset(const sigset_t *set)
{
    return *set == 0;
}
