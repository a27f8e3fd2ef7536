/* Records what each entry of a table depends on: entry -> link -> condition -> source. All belong to one table.
 *
 * 1. Every entry that a table's pages may hold has a record. A record may outlast its entry.
 * 2. A condition lasts while it has links, and a source while it has conditions.
 * 3. No program has a grant for a table with a doubt, and such a table gets no new entries.
 * 4. One change removes at most REMOVALS_MAX entries from a table. Otherwise the whole table is discarded. */
#include <base/compare.h>
#include <string.h>
#include <vfs/lookups.h>

#define TABLES_MAX      64u
#define REMOVALS_MAX    64u
#define RECHECKS_MAX    512u        /* of conditions, for one doubt */
#define BYTES_PER_ENTRY (16u << 10) /* of the server's memory */
#define ENTRIES_MAX     32768u
#define SEEN_SLOTS      8191u

struct table {
    struct list by_use, entries, doubts;
    struct lookup_table table;
    uint32_t user;
    uint16_t seen[SEEN_SLOTS]; /* a part of the hash of a path that was asked for */
};

struct source {
    struct hash_link by_id; /* its hash is the id */
    struct table *table;
    struct list conditions, in_doubts;
    uint32_t links, named_links;
};

struct condition {
    struct hash_link by_name;
    struct source *source;
    struct list in_source, links;
    uint64_t digest;
    bool has_name;
    uint32_t name_bytes;
    char name[];
};

struct link {
    struct list in_condition;
    struct condition *condition;
    struct entry *entry;
};

struct entry {
    struct hash_link by_path;
    struct list by_age, in_table;
    struct table *table;
    uint64_t file, until_ns; /* for lookups_file */
    const char *path;        /* it follows the links */
    uint32_t path_bytes, link_count;
    struct link links[];
};

void lookups_start(struct lookups *l)
{
    list_init(&l->tables);
    list_init(&l->entries);
}

static void *allocate(const struct lookups *l, size_t bytes)
{
    void *block = l->resize(NULL, bytes);
    return block ? memset(block, 0, bytes) : NULL;
}

/* False: the table has no buckets, and gets none. */
static bool make_room(const struct lookups *l, struct hash_table *t)
{
    const size_t count = 2 * t->bucket_count + 61;
    struct hash_link **buckets = t->count < t->bucket_count ? NULL : allocate(l, count * sizeof(struct hash_link *));
    if (buckets)
        l->resize(hash_resize(t, buckets, count), 0);
    return t->bucket_count > 0;
}

/* ---- removing ---- */

static void unlink_condition(struct lookups *l, struct link *link)
{
    struct condition *c = link->condition;
    struct source *s = c->source;
    list_remove(&link->in_condition);
    s->links--;
    if (c->has_name)
        s->named_links--;
    if (list_empty(&c->links)) {
        hash_remove(&l->conditions, &c->by_name);
        list_remove(&c->in_source);
        l->resize(c, 0);
    }
    if (!s->links) {
        ASSERT(list_empty(&s->conditions));
        hash_remove(&l->sources, &s->by_id);
        list_remove(&s->in_doubts);
        l->resize(s, 0);
    }
}

static void forget(struct lookups *l, struct entry *e)
{
    for (uint32_t i = 0; i < e->link_count; i++)
        unlink_condition(l, &e->links[i]);
    hash_remove(&l->by_path, &e->by_path);
    list_remove(&e->by_age);
    list_remove(&e->in_table);
    l->resize(e, 0);
}

static void evict(struct lookups *l, struct entry *e)
{
    lookup_table_remove(&e->table->table, e->path, e->path_bytes);
    forget(l, e);
}

static void discard(struct lookups *l, struct table *t)
{
    vfs_cache_destroy(t->table.cache);
    while (!list_empty(&t->entries))
        forget(l, container_of(t->entries.next, struct entry, in_table));
    ASSERT(list_empty(&t->doubts));
    list_remove(&t->by_use);
    l->table_count--;
    l->resize(t, 0);
}

/* ---- finding ---- */

static struct table *find_table(struct lookups *l, uint32_t user)
{
    for (struct list *item = l->tables.prev; item != &l->tables; item = item->prev)
        if (container_of(item, struct table, by_use)->user == user)
            return container_of(item, struct table, by_use);
    return NULL;
}

/* NULL without memory. */
static struct table *use_table(struct lookups *l, uint32_t user)
{
    struct table *t = find_table(l, user);
    if (t) {
        list_remove(&t->by_use);
        list_append(&l->tables, &t->by_use);
        return t;
    }
    if (l->table_count == TABLES_MAX)
        discard(l, container_of(l->tables.next, struct table, by_use));
    t = allocate(l, sizeof *t);
    if (!t || lookup_table_create(l->memory_bytes, &t->table) != E_OK) {
        l->resize(t, 0);
        return NULL;
    }
    t->user = user;
    list_init(&t->entries);
    list_init(&t->doubts);
    list_append(&l->tables, &t->by_use);
    l->table_count++;
    return t;
}

static struct source *find_source(const struct lookups *l, const struct table *t, uint64_t id)
{
    for (struct hash_link *link = hash_find(&l->sources, id); link; link = hash_find_next(link))
        if (container_of(link, struct source, by_id)->table == t)
            return container_of(link, struct source, by_id);
    return NULL;
}

static uint64_t hash_of(const void *owner, const char *text, size_t bytes)
{
    return (uintptr_t)owner ^ (bytes ? lookup_hash(text, bytes) : 0);
}

static struct condition *find_condition(const struct lookups *l, const struct source *s,
                                        const struct lookup_condition *wanted)
{
    const uint64_t hash = hash_of(s, wanted->name, wanted->name_bytes);
    for (struct hash_link *link = hash_find(&l->conditions, hash); link; link = hash_find_next(link)) {
        struct condition *c = container_of(link, struct condition, by_name);
        if (c->source == s && c->has_name == (wanted->name != NULL) && c->name_bytes == wanted->name_bytes &&
            (!c->has_name || memcmp(c->name, wanted->name, c->name_bytes) == 0))
            return c;
    }
    return NULL;
}

static struct entry *find_entry(const struct lookups *l, const struct table *t, const char *path, size_t bytes)
{
    for (struct hash_link *link = hash_find(&l->by_path, hash_of(t, path, bytes)); link; link = hash_find_next(link)) {
        struct entry *e = container_of(link, struct entry, by_path);
        if (e->table == t && e->path_bytes == bytes && memcmp(e->path, path, bytes) == 0)
            return e;
    }
    return NULL;
}

/* ---- adding ---- */

bool lookups_wants(struct lookups *l, uint32_t user, const char *path, size_t path_bytes)
{
    struct table *t = use_table(l, user);
    if (!t)
        return false;
    const uint32_t hash = lookup_hash(path, path_bytes);
    const uint16_t tag = (uint16_t)(hash / SEEN_SLOTS) | 1;
    const bool is_repeated = t->seen[hash % SEEN_SLOTS] == tag;
    t->seen[hash % SEEN_SLOTS] = tag;
    return is_repeated;
}

/* NULL without memory. The caller gives it a condition. */
static struct source *add_source(struct lookups *l, struct table *t, uint64_t id)
{
    struct source *s = allocate(l, sizeof *s);
    if (!s)
        return NULL;
    s->table = t;
    list_init(&s->conditions);
    list_init(&s->in_doubts);
    hash_insert(&l->sources, &s->by_id, id);
    return s;
}

/* NULL without memory. The caller gives it a link. */
static struct condition *add_condition(struct lookups *l, struct table *t, struct source *s,
                                       const struct lookup_condition *wanted)
{
    struct condition *c = allocate(l, sizeof *c + wanted->name_bytes);
    if (c && !s)
        s = add_source(l, t, wanted->source);
    if (!c || !s) {
        l->resize(c, 0);
        return NULL;
    }
    *c = (struct condition){
        .source = s, .digest = wanted->digest, .has_name = wanted->name != NULL, .name_bytes = wanted->name_bytes};
    if (c->has_name)
        memcpy(c->name, wanted->name, c->name_bytes);
    list_init(&c->links);
    list_append(&s->conditions, &c->in_source);
    hash_insert(&l->conditions, &c->by_name, hash_of(s, wanted->name, wanted->name_bytes));
    return c;
}

/* False without memory, or if older entries rest on another state of the source. */
static bool add_link(struct lookups *l, struct entry *e, const struct lookup_condition *wanted)
{
    struct source *s = find_source(l, e->table, wanted->source);
    struct condition *c = s ? find_condition(l, s, wanted) : NULL;
    if (!c && make_room(l, &l->sources) && make_room(l, &l->conditions))
        c = add_condition(l, e->table, s, wanted);
    if (!c || c->digest != wanted->digest)
        return false;
    struct link *link = &e->links[e->link_count++];
    *link = (struct link){.condition = c, .entry = e};
    list_append(&c->links, &link->in_condition);
    c->source->links++;
    if (c->has_name)
        c->source->named_links++;
    return true;
}

void lookups_add(struct lookups *l, uint32_t user, const struct lookup_entry *entry,
                 const struct lookup_condition *conditions, size_t count)
{
    struct table *t = find_table(l, user);
    if (!t || !list_empty(&t->doubts) || !make_room(l, &l->by_path))
        return;
    struct entry *old = find_entry(l, t, entry->path, entry->path_bytes);
    if (!old && l->by_path.count >= larger(smaller(l->memory_bytes / BYTES_PER_ENTRY, ENTRIES_MAX), 1))
        evict(l, container_of(l->entries.next, struct entry, by_age));
    struct entry *e = allocate(l, sizeof *e + count * sizeof *e->links + entry->path_bytes);
    if (!e)
        return;
    if (old)
        forget(l, old);
    e->table = t;
    e->file = entry->found.attributes.kind == FILE_REGULAR ? entry->found.attributes.inode : 0;
    e->until_ns = entry->until_ns;
    e->path = memcpy(e->links + count, entry->path, entry->path_bytes);
    e->path_bytes = (uint32_t)entry->path_bytes;
    hash_insert(&l->by_path, &e->by_path, hash_of(t, e->path, e->path_bytes));
    list_append(&l->entries, &e->by_age);
    list_append(&t->entries, &e->in_table);
    for (size_t i = 0; i < count; i++) {
        if (!add_link(l, e, &conditions[i])) {
            evict(l, e);
            return;
        }
    }
    lookup_table_put(&t->table, entry);
}

uint64_t lookups_file(struct lookups *l, uint32_t user, const char *path, size_t path_bytes, uint64_t now_ns)
{
    const struct table *t = find_table(l, user);
    const struct entry *e = t && list_empty(&t->doubts) ? find_entry(l, t, path, path_bytes) : NULL;
    return e && now_ns < e->until_ns ? e->file : 0;
}

uint64_t lookups_lend(struct lookups *l, uint32_t user, handle_t reply, struct grant_deadline deadline,
                      uint64_t *buckets_out)
{
    const struct table *t = find_table(l, user);
    if (!t || !list_empty(&t->doubts))
        return 0;
    *buckets_out = t->table.buckets;
    return vfs_cache_lend(t->table.cache, reply, deadline);
}

/* ---- changes ---- */

/* Lists the entries whose conditions no longer hold, and returns their number. Beyond REMOVALS_MAX it gives up. */
static uint32_t list_outdated(const struct source *s, lookup_digester *digest, void *context,
                              struct entry *outdated[REMOVALS_MAX])
{
    uint32_t count = 0, rechecks = 0;
    list_for_each(item, &s->conditions)
    {
        const struct condition *c = container_of(item, struct condition, in_source);
        if (++rechecks > RECHECKS_MAX)
            return REMOVALS_MAX + 1;
        if (digest && c->has_name && digest(context, c->name, c->name_bytes) == c->digest)
            continue;
        list_for_each(linked, &c->links)
        {
            struct entry *e = container_of(linked, struct link, in_condition)->entry;
            uint32_t at = 0;
            while (at < count && outdated[at] != e) /* a path can pass a source twice */
                at++;
            if (at == REMOVALS_MAX)
                return REMOVALS_MAX + 1;
            if (at == count)
                outdated[count++] = e;
        }
    }
    return count;
}

static void remove_outdated(struct lookups *l, struct source *s, lookup_digester *digest, void *context)
{
    struct entry *outdated[REMOVALS_MAX];
    const uint32_t count = list_outdated(s, digest, context, outdated);
    list_remove(&s->in_doubts);
    if (count > REMOVALS_MAX) {
        discard(l, s->table);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        evict(l, outdated[i]);
}

/* What is removed belongs to the source's table, so the sources of other tables stay. */
void lookups_withdraw(struct lookups *l, uint64_t source)
{
    for (struct hash_link *link = hash_find(&l->sources, source), *next; link; link = next) {
        struct source *s = container_of(link, struct source, by_id);
        next = hash_find_next(link);
        if (list_linked(&s->in_doubts))
            continue;
        if (s->named_links <= REMOVALS_MAX) {
            remove_outdated(l, s, NULL, NULL);
            continue;
        }
        vfs_cache_recall(s->table->table.cache);
        list_append(&s->table->doubts, &s->in_doubts);
    }
}

void lookups_withdraw_all(struct lookups *l)
{
    while (!list_empty(&l->tables))
        discard(l, container_of(l->tables.next, struct table, by_use));
}

void lookups_recall_all(struct lookups *l)
{
    list_for_each(item, &l->tables) vfs_cache_recall(container_of(item, struct table, by_use)->table.cache);
}

bool lookups_next_doubt(struct lookups *l, uint32_t user, uint64_t *source_out)
{
    const struct table *t = find_table(l, user);
    if (!t || list_empty(&t->doubts))
        return false;
    *source_out = container_of(t->doubts.next, struct source, in_doubts)->by_id.hash;
    return true;
}

void lookups_settle(struct lookups *l, uint32_t user, uint64_t source, lookup_digester *digest, void *context)
{
    struct source *s = find_source(l, find_table(l, user), source);
    if (s && list_linked(&s->in_doubts))
        remove_outdated(l, s, digest, context);
}
