/* Waits for a time of the real-time clock. */
#include <abi/futex_date.h>
#include <os/syscall.h>

err_t os_futex_wait_date(const uint32_t *word, uint32_t expected, uint64_t date_ns)
{
    for (;;) {
        err_t err = os_syscall(SYS_futex, FUTEX_OP_WAIT_DATE, (uint64_t)word, expected, date_ns, 0, 0).err;
        const uint64_t today_ns = err == E_INVALID || err == E_TIMED_OUT ? os_clock(CLOCK_ID_REALTIME_NS) : 0;
        const uint64_t left_ns = date_ns > today_ns ? date_ns - today_ns : 0;
        if (err == E_INVALID) /* the task has moved to a node of release 0.7 */
            return os_futex_wait(word, expected, os_clock(CLOCK_ID_MONOTONIC_NS) + left_ns);
        if (err != E_TIMED_OUT || !left_ns)
            return err;
    }
}
