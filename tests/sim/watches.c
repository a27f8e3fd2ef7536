/* Those who watch keys: each is told every change of them once, in order, from the revision on at which it began; also
 * when it asks another node from one answer to the next, a node that is behind, or one that has just restarted or taken
 * a snapshot. It asks as the kernel's service does (kernel/cluster/service/service_watch.c). What really changed is
 * told by the model, not by the history that watchers are served from. */
#include <base/crc32c.h>

#include "sim.h"

#define EVERY    64u  /* steps */
#define KEYS_MAX 256u /* so many can change with one entry */
#define NAME_MAX 48u

/* ---- what really changed ---- */

struct changed {
    uint64_t revision;
    uint32_t part; /* as whoever was told first was told it; all ones: nobody was */
    uint32_t kind, sum;
    char name[NAME_MAX];
};
static struct changed *changes;
static size_t change_count, change_room;

static void copy_name(char to[NAME_MAX], const char *name, uint32_t bytes)
{
    snprintf(to, NAME_MAX, "%.*s", (int)bytes, name);
}

void watches_changed(uint64_t revision, uint32_t kind, const char *name, const void *value, uint32_t bytes)
{
    if (change_count == change_room) {
        change_room = change_room ? 2 * change_room : 1024;
        changes = realloc(changes, change_room * sizeof(*changes));
    }
    struct changed *c = &changes[change_count++];
    *c = (struct changed){.revision = revision, .part = UINT32_MAX, .kind = kind, .sum = crc32c(0, value, bytes)};
    copy_name(c->name, name, NAME_MAX);
}

/* ---- watchers ---- */

struct watcher {
    const char *prefix;
    uint32_t seldom; /* it asks in one turn of so many */
    uint32_t node;   /* that it asks */
    bool begun;
    struct tables_position next;
    size_t at;           /* all changes before are told; those of one entry come in the order of its own */
    bool told[KEYS_MAX]; /* and of the entry there, these */
};
static struct watcher watchers[] = {{.prefix = "", .seldom = 2},
                                    {.prefix = "m", .seldom = 2},
                                    {.prefix = "s", .seldom = 2},
                                    {.prefix = "reg1", .seldom = 2},
                                    {.prefix = "", .seldom = 300}};
static uint64_t steps;

static bool is_wanted(const struct watcher *watcher, const struct changed *c)
{
    return strncmp(c->name, watcher->prefix, strlen(watcher->prefix)) == 0;
}

/* The next change that it must be told; NULL: there is none. */
static struct changed *owed(struct watcher *watcher)
{
    size_t at = watcher->at;
    while (at < change_count && (!is_wanted(watcher, &changes[at]) || watcher->told[at - watcher->at])) {
        at++;
        if (at == change_count || changes[at].revision != changes[watcher->at].revision) {
            watcher->at = at;
            memset(watcher->told, 0, sizeof(watcher->told));
        }
    }
    return at < change_count ? &changes[at] : NULL;
}

static void take_change(struct watcher *watcher, const struct tables_change *told)
{
    const struct changed *first = owed(watcher);
    char name[NAME_MAX];
    size_t at = watcher->at;
    copy_name(name, told->name.at, told->name.bytes);
    MUST(first != NULL && first->revision == told->position.revision,
         "who watches \"%s\" is told of %s at %llu, and has to be told of %s at %llu", watcher->prefix, name,
         (ull)told->position.revision, first != NULL ? first->name : "nothing",
         first != NULL ? (ull)first->revision : 0);
    while (at < change_count && changes[at].revision == first->revision &&
           (strcmp(changes[at].name, name) != 0 || watcher->told[at - watcher->at]))
        at++;
    MUST(at < change_count && changes[at].revision == first->revision,
         "who watches \"%s\" is told again of %s at %llu, or that never changed", watcher->prefix, name,
         (ull)told->position.revision);
    struct changed *c = &changes[at];
    MUST(c->kind == told->kind && c->sum == crc32c(0, told->value.at, told->value.bytes),
         "who watches \"%s\" is told of another change of %s at %llu", watcher->prefix, name, (ull)c->revision);
    MUST(c->part == UINT32_MAX || c->part == told->position.part,
         "%s at %llu is change %u of its entry here, and elsewhere %u", name, (ull)c->revision, told->position.part,
         c->part);
    c->part = told->position.part;
    watcher->told[at - watcher->at] = true;
    w.s.watched++;
}

static void begin(struct watcher *watcher, const struct tables *t)
{
    uint64_t applied = tables_applied_index(t);
    watcher->begun = true;
    watcher->next = (struct tables_position){applied + 1, 0};
    memset(watcher->told, 0, sizeof(watcher->told));
    watcher->at = change_count;
    while (watcher->at > 0 && changes[watcher->at - 1].revision > applied)
        watcher->at--;
}

static bool is_over(struct tables_position asked, struct tables_position begins)
{
    return asked.revision < begins.revision || (asked.revision == begins.revision && asked.part < begins.part);
}

/* One call: so many changes as its answer has room for. */
static void ask(struct watcher *watcher, const struct tables *t, uint64_t room)
{
    struct tables_text prefix = {.at = watcher->prefix, .bytes = (uint32_t)strlen(watcher->prefix)};
    struct tables_change change;
    if (is_over(watcher->next, tables_history_begin(t))) {
        w.s.watches_anew++;
        watcher->begun = false; /* it was too slow, and is told so */
        return;
    }
    for (; room > 0 && tables_change_next(t, TABLES_WATCH_KEYS, prefix, &watcher->next, &change); room--)
        take_change(watcher, &change);
    const struct changed *left = owed(watcher);
    MUST(room == 0 || left == NULL || left->revision > tables_applied_index(t),
         "who watches \"%s\" is not told of %s at %llu", watcher->prefix, left->name, (ull)left->revision);
}

/* Not of the stream that the seed's other events are drawn from: looking changes nothing. */
static uint64_t draw(uint32_t watcher)
{
    uint64_t x = (w.seed ^ (steps * 8 + watcher)) * 0x9e3779b97f4a7c15ull;
    return (x ^ x >> 29) * 0xbf58476d1ce4e5b9ull >> 20;
}

void watches_step(void)
{
    if (++steps % EVERY != 0)
        return;
    for (uint32_t i = 0; i < sizeof(watchers) / sizeof(watchers[0]); i++) {
        struct watcher *watcher = &watchers[i];
        uint64_t x = draw(i);
        if (watcher->node == 0 || x % 16 == 0 || !w.nodes[watcher->node].up)
            watcher->node = (uint32_t)(1 + (x >> 8) % w.p.nodes);
        const struct machine *n = &w.nodes[watcher->node];
        if (!n->up || n->paused_until_ns > w.now_ns || (x >> 24) % watcher->seldom != 0)
            continue;
        if (!watcher->begun)
            begin(watcher, n->tables);
        ask(watcher, n->tables, 1 + (x >> 16) % (4 * watcher->seldom));
    }
}
