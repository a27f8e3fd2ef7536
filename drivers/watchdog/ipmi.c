/* The BMC's watchdog (IPMI 2.0, chapter 27). SET_TIMER configures it, and RESET_TIMER starts or feeds it. A BMC that
 * has restarted rejects RESET_TIMER until the timer is configured again. */
#include "kcs.h"
#include "watchdog.h"

#include <base/format.h>

enum { APPLICATION = 6 << 2, APPLICATION_RESPONSE = 7 << 2 };
enum { RESET_TIMER = 0x22, SET_TIMER = 0x24, GET_TIMER = 0x25 };
enum { USED_BY_OS = 4, KEEP_RUNNING = 0x40, EXPIRED_FOR_OS = 1 << USED_BY_OS, NO_ACTION = 0, HARD_RESET = 1 };
enum { FUNCTION = 0, COMMAND = 1, COMPLETION = 2, HEADER_BYTES = 3, EXPIRATIONS = 6 }; /* offsets in a response */
enum { TICKS_PER_SECOND = 10 };

static uint8_t response[32];

static const char *call(const uint8_t *request, uint32_t request_bytes, uint32_t response_bytes)
{
    static char rejection[64];
    const uint32_t bytes = kcs_send(request, request_bytes) ? kcs_receive(response, sizeof response) : 0;
    if (bytes < HEADER_BYTES || response[FUNCTION] != APPLICATION_RESPONSE || response[COMMAND] != request[COMMAND])
        return "the BMC does not answer";
    if (response[COMPLETION] == 0)
        return bytes < response_bytes ? "the BMC's answer is too short" : NULL;
    base_format(rejection, sizeof rejection, "the BMC rejected command 0x%x with code 0x%x", request[COMMAND],
                response[COMPLETION]);
    return rejection;
}

static const char *feed(void)
{
    const uint8_t reset[] = {APPLICATION, RESET_TIMER};
    return call(reset, sizeof reset, HEADER_BYTES);
}

static const char *start(uint32_t seconds, bool *fired_out)
{
    const uint32_t ticks = seconds * TICKS_PER_SECOND;
    const uint8_t get[] = {APPLICATION, GET_TIMER};
    const uint8_t set[] = {APPLICATION,    SET_TIMER,      USED_BY_OS | KEEP_RUNNING, HARD_RESET, 0,
                           EXPIRED_FOR_OS, (uint8_t)ticks, (uint8_t)(ticks >> 8)};
    kcs_abort();
    const char *fault = call(get, sizeof get, EXPIRATIONS + 1);
    if (fault)
        return fault;
    const bool expired = response[EXPIRATIONS] & EXPIRED_FOR_OS;
    fault = call(set, sizeof set, HEADER_BYTES);
    if (fault)
        return fault;
    *fired_out = expired;
    return feed();
}

static void stop(void)
{
    const uint8_t set[] = {APPLICATION, SET_TIMER, USED_BY_OS, NO_ACTION, 0, 0, UINT8_MAX, UINT8_MAX};
    kcs_abort();
    if (kcs_send(set, sizeof set))
        kcs_skip(HEADER_BYTES);
}

const struct watchdog ipmi_watchdog = {"ipmi", "IPMI KCS", kcs_find, start, feed, stop};
