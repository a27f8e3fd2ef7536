/* Thins out the events of a trouble that lasts, so that they do not displace all others. The pause after each event is
 * twice the previous one, up to a month. A trouble that has been absent for a day starts anew. Pure. */
#pragma once

#include <abi/types.h>

#define REPEATS_MAX 64u

/* It begins as zeros. */
struct repeats {
    struct repeat {
        uint32_t text_hash;
        uint64_t seen_s, quiet_until_s, pause_s;
    } troubles[REPEATS_MAX];
};

/* Notes that the trouble with this text has occurred, and returns whether to record an event. */
bool repeat_is_due(struct repeats *all, const char *text, uint64_t now_s);
