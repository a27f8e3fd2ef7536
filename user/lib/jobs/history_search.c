/* Finds the groups that can have the jobs of a query. history_index.h has the rules. */
#include <base/assert.h>
#include <base/compare.h>
#include <base/crc32c.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history_index.h"

#define NAME_PROBES    4u
#define ROOT_TRIES     3u
#define NODE_BYTES_MAX (4u << 20) /* a root of that size spans ten billion ids */

/* ---- digests ---- */

void digest_add_name(struct digest *digest, const char *name)
{
    uint64_t hash = crc32c(0, name, strnlen(name, JOB_NAME_MAX + 1));
    for (uint32_t probe = 0; probe < NAME_PROBES; probe++) {
        hash = (hash + 1) * 0x9e3779b97f4a7c15ull;
        const uint64_t bit = (hash >> 32) % (NAME_WORDS * 64);
        digest->names[bit / 64] |= 1ull << bit % 64;
    }
}

static bool may_have_name(const struct digest *digest, const char *name)
{
    struct digest wanted = {0};
    digest_add_name(&wanted, name);
    for (size_t i = 0; i < NAME_WORDS; i++)
        if (wanted.names[i] & ~digest->names[i])
            return false;
    return true;
}

static bool may_have_owner(const struct digest *digest, const struct history_owners *owners)
{
    uint64_t wanted = 0, found = 0;
    for (size_t i = 0; i < HISTORY_OWNER_WORDS; i++) {
        wanted |= owners->bits[i];
        found |= owners->bits[i] & digest->owners.bits[i];
    }
    return found || !wanted;
}

static bool may_match(const struct digest *d, const struct history_query *q)
{
    return d->last_finished_s >= q->since_s && (!q->until_s || ~d->not_first_submitted_s <= q->until_s) &&
           (!q->outside.last_s || ~d->not_first_finished_s < q->outside.first_s ||
            d->last_finished_s > q->outside.last_s) &&
           d->last_element >= q->element && (!q->states || d->states & q->states) && may_have_owner(d, &q->owners) &&
           (!q->name || may_have_name(d, q->name));
}

/* ---- nodes ---- */

uint32_t index_node_crc(const struct index_node *node)
{
    return crc32c(0, (const char *)node + sizeof node->crc, index_node_size(node) - sizeof node->crc);
}

void index_path(enum index_level level, uint64_t number, char path[STORE_PATH_MAX])
{
    if (level == INDEX_STAMP)
        snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/jobs/stamp");
    else if (level == INDEX_ROOT)
        snprintf(path, STORE_PATH_MAX, INDEX_DIRECTORY "/root");
    else
        snprintf(path, STORE_PATH_MAX, INDEX_DIRECTORY "/%s-%llu", level == INDEX_LEAF ? "leaf" : "branch",
                 (unsigned long long)number);
}

static int read_intact(int fd, struct index_node **node_out)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return errno;
    /* The file may grow before it is read. */
    const size_t spare = INDEX_FANOUT * sizeof(struct index_entry);
    const size_t most = smaller((uint64_t)status.st_size, NODE_BYTES_MAX) + spare;
    struct index_node *node = *node_out = malloc(most + spare);
    if (!node)
        return ENOMEM;
    size_t bytes = 0;
    for (ssize_t count = 1; count; bytes += (size_t)count) {
        if (bytes >= sizeof *node && node->count <= (bytes - sizeof *node) / sizeof node->entries[0])
            return node->version == INDEX_VERSION && node->crc == index_node_crc(node) ? 0 : EBADMSG;
        count = read(fd, (char *)node + bytes, most - bytes);
        if (count < 0)
            return errno == EIO ? EBADMSG : errno; /* that is how /data reports damage that it cannot repair */
    }
    return EBADMSG;
}

static int read_node(enum index_level level, uint64_t number, struct index_node **node_out)
{
    char path[STORE_PATH_MAX];
    struct index_node *node = NULL;
    *node_out = NULL;
    index_path(level, number, path);
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return errno == ENOENT ? EBADMSG : errno;
    int error = read_intact(fd, &node);
    close(fd);
    if (!error && (!node || node->level != level || node->number != number))
        error = EBADMSG;
    if (error)
        free(node);
    else
        *node_out = node;
    return error;
}

/* The root is one generation ahead during a change. If it seems behind, a change may have come between the reads. */
int index_read_root(struct index_node **root_out, uint64_t *stamp_out)
{
    int error = 0;
    for (uint32_t tries = 0; tries < ROOT_TRIES && !error; tries++) {
        struct index_node *root, *stamp = NULL;
        error = read_node(INDEX_ROOT, 0, &root);
        if (root)
            error = read_node(INDEX_STAMP, 0, &stamp);
        const bool is_current = stamp && root->build == stamp->build && root->generation - stamp->generation <= 1;
        *stamp_out = stamp ? stamp->generation : 0;
        free(stamp);
        *root_out = is_current ? root : NULL;
        if (is_current)
            return 0;
        free(root);
    }
    if (error)
        return error;
    return EBADMSG;
}

int index_read_child(const struct index_node *parent, const struct index_entry *entry, struct index_node **child_out)
{
    const int error = read_node((enum index_level)(parent->level - 1), entry->number, child_out);
    if (!*child_out || ((*child_out)->build == parent->build && (*child_out)->generation >= entry->generation))
        return error;
    free(*child_out);
    *child_out = NULL;
    return EBADMSG;
}

/* ---- searching ---- */

struct search {
    const struct history_query *query;
    history_job_visit *visit;
    void *context;
    uint64_t first_indexed, last; /* groups */
    struct groups listed;
    bool has_listed;
    int error;
};

static bool goes_on(const struct search *s)
{
    return !s->query->is_done && (!s->error || s->error == EBADMSG);
}

static void search_group(struct search *s, uint64_t group)
{
    const int error = group_read(group, s->query, s->visit, s->context);
    if (error)
        s->error = error;
}

static size_t in_order(const struct search *s, size_t i, size_t count)
{
    return s->query->newest_first ? count - 1 - i : i;
}

/* The groups from `first` to before `end`, without the index. */
static void search_listed(struct search *s, uint64_t first, uint64_t end)
{
    if (first >= end || !goes_on(s))
        return;
    int error = 0;
    if (!s->has_listed)
        error = groups_list(&s->listed);
    if (error)
        s->error = error;
    s->has_listed = true;
    for (size_t i = 0; i < s->listed.count && goes_on(s); i++) {
        const uint64_t group = s->listed.numbers[in_order(s, i, s->listed.count)];
        if (group >= first && group < end && group <= s->last)
            search_group(s, group);
    }
}

/* The query is read anew for each entry, because a visit may narrow it. */
static void search_node(struct search *s, const struct index_node *node) // NOLINT(misc-no-recursion): three levels
{
    static const uint64_t groups_in_entry[] = {1, INDEX_FANOUT, (uint64_t)INDEX_FANOUT * INDEX_FANOUT};
    ASSERT(node->level <= INDEX_ROOT); /* read_node has compared it with the expected one */
    for (size_t i = 0; i < node->count && goes_on(s); i++) {
        const struct index_entry *entry = &node->entries[in_order(s, i, node->count)];
        const uint64_t first = entry->number * groups_in_entry[node->level], end = first + groups_in_entry[node->level];
        struct index_node *child = NULL;
        if (end <= s->first_indexed || first > s->last || !may_match(&entry->digest, s->query))
            continue;
        if (node->level == INDEX_LEAF)
            search_group(s, first);
        else if (index_read_child(node, entry, &child) == 0 && child)
            search_node(s, child);
        else
            search_listed(s, larger(first, s->first_indexed), end);
        free(child);
    }
}

int history_search(const struct history_query *query, history_job_visit *visit, void *context)
{
    struct search s = {.query = query, .visit = visit, .context = context, .last = UINT64_MAX};
    struct index_node *root;
    uint64_t stamp;
    if (query->element)
        s.last = (query->element - 1) / HISTORY_GROUP;
    (void)index_read_root(&root, &stamp); /* whatever is wrong with /data, the groups' files report it */
    s.first_indexed = root ? root->first_group : UINT64_MAX;
    if (!query->newest_first)
        search_listed(&s, 0, s.first_indexed);
    if (root)
        search_node(&s, root);
    if (query->newest_first)
        search_listed(&s, 0, s.first_indexed);
    free(root);
    free(s.listed.numbers);
    return s.error;
}
