/* Futexes. */
#include "process_probes.h"

#ifndef SDK
#include <linux/futex.h>

GROUP(linux_futexes)
{
    uint32_t word = 1, other = 0;
    EACH (operation, FUTEX_WAIT, FUTEX_WAKE, FUTEX_FD, FUTEX_REQUEUE, FUTEX_CMP_REQUEUE, FUTEX_WAKE_OP, FUTEX_UNLOCK_PI,
          FUTEX_WAIT_BITSET, FUTEX_WAKE_BITSET, 99) {
        P(RAW(futex, &word, operation, 0, 0, &other, 1));
        P(RAW(futex, &word, operation | FUTEX_CLOCK_REALTIME, 0, 0, &other, 1));
        P(RAW(futex, bad, operation, 0, 0, &other, 1));
        P(RAW(futex, bad, operation | FUTEX_PRIVATE_FLAG, 0, 0, &other, 1));
        P(RAW(futex, &word, operation, 0, 0, (char *)&other + 1, 1));
        P(RAW(futex, &word, operation, 0, 0, &other, 0));
    }
    P(RAW(futex, (char *)&word + 1, FUTEX_WAKE, 1));
    P(RAW(futex, &word, FUTEX_WAIT, 1, SPAN(0, 1000)));
    P(RAW(futex, &word, FUTEX_WAIT, 1, SPAN(0, -1)));
    P(RAW(futex, &word, FUTEX_WAIT, 1, bad));
    P(RAW(futex, &word, FUTEX_WAIT_BITSET, 1, SPAN(0, 0), 0, 1));
    P(RAW(futex, &word, FUTEX_CMP_REQUEUE, -1, 0, &other, 0));
    EACH (change, FUTEX_OP_SET, FUTEX_OP_ADD, FUTEX_OP_XOR, FUTEX_OP_OR | 8, FUTEX_OP_ANDN, 7) {
        P(RAW(futex, &word, FUTEX_WAKE_OP, 1, 1, &other, FUTEX_OP(change, 5, 0, 0)));
        P(other);
    }
    other = 0;
    P(RAW(futex, &other, FUTEX_LOCK_PI, 0, 0));
    P(other == gettid());
    P(RAW(futex, &other, FUTEX_TRYLOCK_PI));
    P(RAW(futex, &other, FUTEX_UNLOCK_PI));
    interrupt_often();
    P(RAW(futex, &word, FUTEX_WAIT, 1, SPAN(1000, 0)));
}

GROUP(linux_robust_lists)
{
    void *head;
    size_t bytes;
    P(RAW(set_robust_list, &head, 1));
    P(RAW(get_robust_list, 0, bad, &bytes));
    P(RAW(get_robust_list, 0, &head, bad));
    EACH (thread, 0, sleeping_thread(), NO_PID) {
        P(head = NULL, RAW(get_robust_list, thread, &head, &bytes));
        P(head != NULL);
    }
}
#endif
