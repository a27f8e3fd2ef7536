/* Waits for a time of the real-time clock. */
#include <abi/futex_date.h>
#include <os/syscall.h>

err_t os_futex_wait_date(const uint32_t *word, uint32_t expected, uint64_t date_ns)
{
    for (;;) {
        err_t err = os_syscall(SYS_futex, FUTEX_OP_WAIT_DATE, (uint64_t)word, expected, date_ns, 0, 0).err;
        if (err != E_TIMED_OUT || os_clock(CLOCK_ID_REALTIME_NS) >= date_ns)
            return err;
    }
}
