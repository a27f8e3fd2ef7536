#include "repeats.h"

#include <base/compare.h>
#include <base/crc32c.h>
#include <base/time_units.h>
#include <string.h>

#define FIRST_PAUSE_S 600u
#define LAST_PAUSE_S  (30u * S_PER_DAY)

/* Its entry, or else the one that was seen least recently. */
static struct repeat *place_of(struct repeats *all, uint32_t text_hash)
{
    struct repeat *oldest = all->troubles;
    for (struct repeat *r = all->troubles; r < all->troubles + REPEATS_MAX; r++) {
        if (r->text_hash == text_hash)
            return r;
        if (!r->pause_s || r->seen_s < oldest->seen_s)
            oldest = r;
    }
    return oldest;
}

bool repeat_is_due(struct repeats *all, const char *text, uint64_t now_s)
{
    const uint32_t text_hash = crc32c(0, text, strlen(text));
    struct repeat *r = place_of(all, text_hash);
    if (r->text_hash != text_hash || now_s - r->seen_s > S_PER_DAY)
        *r = (struct repeat){.text_hash = text_hash};
    r->seen_s = now_s;
    if (now_s < r->quiet_until_s)
        return false;
    r->pause_s = r->pause_s ? smaller(2 * r->pause_s, LAST_PAUSE_S) : FIRST_PAUSE_S;
    r->quiet_until_s = now_s + r->pause_s;
    return true;
}
