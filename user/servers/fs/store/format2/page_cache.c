/* The pages of the trees that stay in memory. A page's checksum selects a *set* of CACHE_WAYS entries, which is ordered
 * by last use. A page that a merge replaces leaves at once, so that it displaces no page that is still in a tree. */
#include "store/format2/format2.h"

static struct cached_page *set_of(const struct format2 *v2, const struct child *child)
{
    return &v2->cache[child->checksum % (v2->cache_pages / CACHE_WAYS) * CACHE_WAYS];
}

/* Removes the page from its set, which then has an empty last entry. Returns its reference, or NULL. */
static struct buffer *take_out(struct cached_page *set, const struct child *child)
{
    for (size_t way = 0; way < CACHE_WAYS; way++) {
        struct buffer *page = set[way].page;
        if (page && set[way].block == child->blocks[0] && set[way].checksum == child->checksum) {
            memmove(&set[way], &set[way + 1], (CACHE_WAYS - 1 - way) * sizeof *set);
            set[CACHE_WAYS - 1] = (struct cached_page){0};
            return page;
        }
    }
    return NULL;
}

static void put_first(struct cached_page *set, const struct child *child, struct buffer *page)
{
    buffer_drop(set[CACHE_WAYS - 1].page);
    memmove(&set[1], &set[0], (CACHE_WAYS - 1) * sizeof *set);
    set[0] = (struct cached_page){child->blocks[0], child->checksum, page};
}

struct buffer *page_cache_get(struct format2 *v2, const struct child *child)
{
    struct cached_page *set = set_of(v2, child);
    struct buffer *page = take_out(set, child);
    if (page)
        put_first(set, child, page);
    return buffer_hold(page);
}

void page_cache_forget(struct format2 *v2, const struct child *child)
{
    buffer_drop(take_out(set_of(v2, child), child));
}

void page_cache_put(struct format2 *v2, const struct child *child, struct buffer *page)
{
    page_cache_forget(v2, child);
    put_first(set_of(v2, child), child, buffer_hold(page));
}
