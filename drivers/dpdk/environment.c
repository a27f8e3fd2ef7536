/* The small services of DPDK's environment layer, for one process with one logical core. */
#include "adapter.h"

#include <os/log.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <rte_cycles.h>
#include <rte_eal_memconfig.h>
#include <rte_errno.h>
#include <rte_lcore.h>
#include <rte_random.h>
#include <rte_tailq.h>
#include <rte_trace_point.h>
#include <rte_vect.h>
#include <stdlib.h>
#include <sys/random.h>

enum { LINE_BYTES = 200, SHORTEST_SLEEP_US = 50, CALIBRATION_US = 20000 };

/* ---- messages ---- */

static void log_line(enum log_severity severity, const char *format, va_list arguments)
{
    char line[LINE_BYTES];
    vsnprintf(line, sizeof line, format, arguments);
    for (size_t end = strlen(line); end > 0 && line[end - 1] == '\n';)
        line[--end] = 0;
    os_log_at(severity, "%s: %s", dpdk_driver ? dpdk_driver->name : driver_name, line);
}

int rte_log(uint32_t level, uint32_t type, const char *format, ...)
{
    if (level > RTE_LOG_WARNING)
        return 0;
    va_list arguments;
    va_start(arguments, format);
    log_line(log_severity_of_level(level - RTE_LOG_EMERG), format, arguments);
    va_end(arguments);
    return 0;
}

/* All types of message have the same threshold. */
int rte_log_register_type_and_pick_level(const char *name, uint32_t level)
{
    return RTE_LOGTYPE_PMD;
}

void __rte_panic(const char *function, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    log_line(LOG_SEVERITY_ERROR, format, arguments);
    va_end(arguments);
    os_panic("DPDK gave up in %s", function);
}

/* ---- time ---- */

void rte_delay_us_block(unsigned us)
{
    uint64_t end = os_clock(CLOCK_ID_MONOTONIC_NS) + us * NS_PER_US;
    if (us >= SHORTEST_SLEEP_US)
        driver_sleep_us(us);
    while (os_clock(CLOCK_ID_MONOTONIC_NS) < end)
        __builtin_ia32_pause();
}

void rte_delay_us_sleep(unsigned us)
{
    driver_sleep_us(us);
}

void (*rte_delay_us)(unsigned us) = rte_delay_us_block;

/* The first call blocks. */
uint64_t rte_get_tsc_hz(void)
{
    static uint64_t hz;
    if (hz == 0) {
        uint64_t ns = os_clock(CLOCK_ID_MONOTONIC_NS), ticks = rte_rdtsc();
        driver_sleep_us(CALIBRATION_US);
        hz = (rte_rdtsc() - ticks) * 1000000 / ((os_clock(CLOCK_ID_MONOTONIC_NS) - ns) / NS_PER_US);
    }
    return hz;
}

/* ---- the machine ---- */

RTE_DEFINE_PER_LCORE(unsigned, _lcore_id);

enum rte_proc_type_t rte_eal_process_type(void)
{
    return RTE_PROC_PRIMARY;
}

unsigned rte_socket_id(void)
{
    return 0;
}

unsigned rte_lcore_count(void)
{
    return 1;
}

unsigned rte_get_main_lcore(void)
{
    return 0;
}

unsigned rte_get_next_lcore(unsigned lcore, int skip_main, int wrap)
{
    return !skip_main && (wrap || lcore + 1 == 0) ? 0 : RTE_MAX_LCORE;
}

unsigned rte_lcore_to_socket_id(unsigned lcore)
{
    return 0;
}

int rte_lcore_is_enabled(unsigned lcore)
{
    return lcore == 0;
}

int rte_lcore_has_role(unsigned lcore, enum rte_lcore_role_t role)
{
    return lcore == 0 && role == ROLE_RTE;
}

/* The scalar receive and transmit paths have no minimum burst, and every driver supports interrupts with them. */
uint16_t rte_vect_get_max_simd_bitwidth(void)
{
    return RTE_VECT_SIMD_DISABLED;
}

uint64_t rte_rand(void)
{
    uint64_t value;
    if (getentropy(&value, sizeof value) != 0)
        value = rte_rdtsc() * 0x9e3779b97f4a7c15; /* drivers use it for names and hash keys, not for secrets */
    return value;
}

const char *rte_eal_mbuf_user_pool_ops(void)
{
    return NULL;
}

/* ---- lists and their locks ---- */

int rte_eal_tailq_register(struct rte_tailq_elem *list)
{
    list->head = calloc(1, sizeof *list->head);
    if (!list->head)
        return -1;
    TAILQ_INIT(&list->head->tailq_head);
    return 0;
}

#define LOCK(name, mutex)                                                                                              \
    void rte_mcfg_##name##_lock(void)                                                                                  \
    {                                                                                                                  \
        os_mutex_lock(&(mutex));                                                                                       \
    }                                                                                                                  \
    void rte_mcfg_##name##_unlock(void)                                                                                \
    {                                                                                                                  \
        os_mutex_unlock(&(mutex));                                                                                     \
    }

static struct os_mutex lists_lock, pools_lock, timers_lock;
LOCK(tailq_read, lists_lock)
LOCK(tailq_write, lists_lock)
LOCK(mempool_read, pools_lock)
LOCK(mempool_write, pools_lock)
LOCK(timer, timers_lock)
