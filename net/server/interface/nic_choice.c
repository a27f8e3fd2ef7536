/* Surveys the drivers of class `netdev`. The whole server waits meanwhile, so a driver that was silent last time gets
 * only a moment, except while the node starts. One that runs gets the full time again once a minute. */
#include "nic_choice.h"

#include "../server.h"

#include <idl/netdev.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>

enum { ANSWER_MS = 200, MOMENT_MS = 2, SILENT_MS = 60000, REMEMBERED = 64 };
enum { SETTLE_MS = 8000 /* link negotiation takes seconds */ };
enum { RANK_ANSWERS = 1, RANK_IN_USE = 2, RANK_PREFERRED = 4, RANK_LINK = 8 };

static struct surveyed_nic in_use;
static bool has_started;
static uint32_t nic_count;
static uint64_t settled_ns;
static uint64_t silent_until_ns[REMEMBERED]; /* by index; 0: it answered */

uint64_t nic_preferred_mac(void)
{
    const char *setting = os_setting("nic");
    return setting ? setting_next_mac(&setting) : 0;
}

void nic_end_start(void)
{
    has_started = true;
}

static bool is_starting(void)
{
    if (settled_ns == 0)
        settled_ns = os_deadline_ms(SETTLE_MS);
    return !has_started && os_clock(CLOCK_ID_MONOTONIC_NS) < settled_ns;
}

static uint64_t deadline_for(bool was_silent)
{
    return os_deadline_ms(was_silent && !is_starting() ? MOMENT_MS : ANSWER_MS);
}

static bool waits_for_firmware(const char *driver)
{
    uint32_t left_ms;
    return supervisor_patience(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, driver, &left_ms) == E_OK &&
           left_ms > 0;
}

static err_t probe(struct surveyed_nic *nic, uint64_t *silent_until)
{
    handle_t driver;
    uint32_t up;
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    err_t err = supervisor_find(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, nic->driver, &driver);
    if (err != E_OK && waits_for_firmware(nic->driver)) {
        settled_ns = os_deadline_ms(SETTLE_MS); /* its link comes later still */
        return E_TIMED_OUT;
    }
    if (err != E_OK)
        err = os_lookup(nic->driver, deadline_for(*silent_until != 0), &driver);
    if (err != E_OK) {
        *silent_until = err == E_NOT_FOUND ? 0 : now; /* its successor gets the full time */
        return err;
    }
    err = netdev_probe(driver, deadline_for(now < *silent_until), &nic->mac, &up);
    if (err == E_OK)
        *silent_until = 0;
    else if (now >= *silent_until)
        *silent_until = os_deadline_ms(SILENT_MS);
    os_handle_close(driver);
    if (err == E_OK)
        nic->rank = RANK_ANSWERS | (up ? RANK_LINK : 0) | (nic->mac == nic_preferred_mac() ? RANK_PREFERRED : 0) |
                    (nic->mac == in_use.mac ? RANK_IN_USE : 0);
    return err;
}

bool nic_survey(void (*visit)(const struct surveyed_nic *nic, void *context), void *context)
{
    bool all_answer = true;
    nic_count = 0;
    for (uint32_t n = 0;; n++) {
        struct surveyed_nic nic = {0};
        if (supervisor_driver(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, "netdev", n, nic.driver) != E_OK)
            return !all_answer && is_starting();
        const err_t err = probe(&nic, &silent_until_ns[n % REMEMBERED]);
        if (err == E_NOT_FOUND)
            continue;
        nic_count++;
        if (err == E_OK)
            visit(&nic, context);
        else
            all_answer = false;
    }
}

static void keep_best(const struct surveyed_nic *nic, void *context)
{
    struct surveyed_nic *best = context;
    if (nic->rank > best->rank)
        *best = *nic;
}

static struct surveyed_nic find_best(void)
{
    struct surveyed_nic best = {0};
    (void)nic_survey(keep_best, &best);
    return best;
}

static bool is_ideal(uint32_t rank)
{
    return (rank & RANK_LINK) && ((rank & RANK_PREFERRED) || nic_preferred_mac() == 0);
}

/* The node is known to the cluster by the first MAC that it uses, so the first choice waits for the links. */
static bool is_too_early(const struct surveyed_nic *best)
{
    return is_starting() && nic_count > 1 && !is_ideal(best->rank);
}

err_t nic_choose(handle_t *driver_out)
{
    struct surveyed_nic best = find_best();
    if (nic_count == 0)
        return E_NOT_FOUND;
    if (!best.rank || is_too_early(&best))
        return E_TIMED_OUT;
    if (nic_count > 1 && best.mac != in_use.mac)
        os_log("net: using %s", best.driver);
    in_use = best;
    nic_end_start();
    return os_lookup(best.driver, os_deadline_ms(ANSWER_MS), driver_out);
}

bool nic_should_change(bool link_up)
{
    if (nic_count < 2 || (link_up && is_ideal(in_use.rank | RANK_LINK)))
        return false;
    struct surveyed_nic best = find_best();
    return best.mac != in_use.mac && (link_up ? is_ideal(best.rank) : best.rank & RANK_LINK);
}
