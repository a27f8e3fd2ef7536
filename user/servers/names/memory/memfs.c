#include "memfs.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/crc32c.h>
#include <base/shares.h>
#include <string.h>

/* ---- nodes ---- */

static uint32_t node_take(struct memfs *fs, uint32_t owner)
{
    uint32_t n = fs->free_list;
    if (n != MEMFS_NONE)
        fs->free_list = fs->nodes[n].next;
    else if (fs->next_new < fs->node_limit)
        n = fs->next_new++;
    else
        return MEMFS_NONE;
    struct memfs_node *node = &fs->nodes[n];
    memset(node, 0, offsetof(struct memfs_node, name));
    node->parent = node->first_child = node->last_child = node->next = node->previous = MEMFS_NONE;
    node->content = n;
    node->user = owner;
    memfs_holding(fs, owner)->nodes++;
    fs->node_count++;
    return n;
}

static uint32_t node_take_beside(struct memfs *fs, uint32_t other, uint32_t owner)
{
    const struct area *area = fs->nodes[other].area;
    if (area && area->is_lasting && !area_lasting_left(area->refs, fs->node_limit - fs->node_count, fs->node_limit))
        return MEMFS_NONE;
    const struct share_use use = {fs->node_limit, fs->node_count, memfs_holding(fs, owner)->nodes};
    return share_grants(holder_user(owner), use, 1) ? node_take(fs, owner) : MEMFS_NONE;
}

static uint32_t hash_of(uint32_t dir, const char *name, size_t bytes)
{
    return crc32c(dir * 0x9e3779b1u, name, bytes);
}

static void mark_modified(struct memfs_node *node, uint64_t now_ns)
{
    node->modified_ns = node->changed_ns = now_ns;
}

/* `previous` is MEMFS_NONE for the first place. */
static void siblings_enter(struct memfs *fs, uint32_t n, uint32_t previous)
{
    struct memfs_node *node = &fs->nodes[n], *parent = &fs->nodes[node->parent];
    uint32_t *link = previous == MEMFS_NONE ? &parent->first_child : &fs->nodes[previous].next;
    node->previous = previous;
    node->next = *link;
    *link = n;
    if (node->next != MEMFS_NONE)
        fs->nodes[node->next].previous = n;
    else
        parent->last_child = n;
}

static void siblings_leave(struct memfs *fs, uint32_t n)
{
    struct memfs_node *node = &fs->nodes[n], *parent = &fs->nodes[node->parent];
    if (node->previous != MEMFS_NONE)
        fs->nodes[node->previous].next = node->next;
    else
        parent->first_child = node->next;
    if (node->next != MEMFS_NONE)
        fs->nodes[node->next].previous = node->previous;
    else
        parent->last_child = node->previous;
}

static void node_link(struct memfs *fs, uint32_t n, uint32_t dir, const char *name)
{
    struct memfs_node *node = &fs->nodes[n], *parent = &fs->nodes[dir];
    node->name_bytes = (uint8_t)strlen(name);
    memcpy(node->name, name, node->name_bytes + 1u);
    node->parent = dir;
    siblings_enter(fs, n, parent->last_child);
    node->sequence = ++fs->sequence;
    node->linked = true;
    parent->subdirectories += node->kind == FILE_DIRECTORY;
    hash_insert(&fs->linked, &node->by_name, hash_of(dir, node->name, node->name_bytes));
}

static void node_unlink(struct memfs *fs, uint32_t n)
{
    struct memfs_node *node = &fs->nodes[n], *parent = &fs->nodes[node->parent];
    siblings_leave(fs, n);
    node->linked = false;
    parent->subdirectories -= node->kind == FILE_DIRECTORY;
    hash_remove(&fs->linked, &node->by_name);
}

static void node_free_if_unused(struct memfs *fs, uint32_t n)
{
    struct memfs_node *node = &fs->nodes[n];
    if (node->links > 0 || node->holds > 0)
        return;
    if (node->memory)
        fs->memory_ops->close(node);
    memfs_free_pages(fs, n);
    if (node->blocks)
        fs->memory_ops->truncate_spilled(node, 0);
    area_release(node->area);
    if (node->xattrs)
        memfs_release(fs, node->xattrs);
    if (fs->freed)
        fs->freed(node);
    memfs_holding(fs, node->user)->nodes--;
    fs->node_count--;
    node->kind = 0;
    node->next = fs->free_list;
    fs->free_list = n;
}

void memfs_init(struct memfs *fs, struct pages *pages, void *storage, uint32_t node_limit)
{
    *fs = (struct memfs){.pages = pages, .free_list = MEMFS_NONE, .node_limit = node_limit, .nodes = storage};
    fs->linked = (struct hash_table){.buckets = (void *)(fs->nodes + node_limit), .bucket_count = node_limit};
    fs->holdings = (void *)(fs->linked.buckets + node_limit);
    uint32_t root = node_take(fs, OWNER_ADMIN);
    ASSERT(root == MEMFS_ROOT);
    fs->nodes[root].kind = FILE_DIRECTORY;
    fs->nodes[root].mode = 0755;
    fs->nodes[root].linked = true;
    fs->nodes[root].links = 1;
    fs->nodes[root].name_bytes = 0;
    fs->nodes[root].name[0] = 0;
}

void memfs_set_owner(struct memfs *fs, uint32_t n, uint32_t owner)
{
    struct memfs_node *node = &fs->nodes[n];
    struct memfs_holding *from = memfs_holding(fs, node->user), *to = memfs_holding(fs, owner);
    const bool has_memory = node->memory != HANDLE_NONE;
    ASSERT(from->nodes && from->pages >= node->quota.pages && from->memories >= has_memory);
    from->nodes--;
    from->pages -= node->quota.pages;
    from->memories -= has_memory;
    to->nodes++;
    to->pages += node->quota.pages;
    to->memories += has_memory;
    node->user = owner;
}

void memfs_hold(struct memfs *fs, uint32_t n)
{
    fs->nodes[n].holds++;
}

void memfs_release(struct memfs *fs, uint32_t n)
{
    ASSERT(fs->nodes[n].holds > 0);
    fs->nodes[n].holds--;
    node_free_if_unused(fs, n);
}

/* ---- names ---- */

uint32_t memfs_child(const struct memfs *fs, uint32_t dir, const char *name, size_t bytes)
{
    for (struct hash_link *at = hash_find(&fs->linked, hash_of(dir, name, bytes)); at; at = hash_find_next(at)) {
        const struct memfs_node *node = HASH_ITEM(at, struct memfs_node, by_name);
        if (node->parent == dir && node->name_bytes == bytes && memcmp(node->name, name, bytes) == 0)
            return (uint32_t)(node - fs->nodes);
    }
    return MEMFS_NONE;
}

err_t memfs_create(struct memfs *fs, uint32_t dir, const char *name, enum file_kind kind, uint32_t mode, uint32_t owner,
                   uint64_t now_ns, uint32_t *node_out)
{
    size_t bytes = strlen(name);
    ASSERT(bytes > 0 && bytes <= PATH_PART_MAX && fs->nodes[dir].kind == FILE_DIRECTORY);
    if (!fs->nodes[dir].linked)
        return E_NO_ENTRY;
    if (memfs_child(fs, dir, name, bytes) != MEMFS_NONE)
        return E_EXISTS;
    uint32_t n = node_take_beside(fs, dir, owner);
    if (n == MEMFS_NONE)
        return E_FULL;
    struct memfs_node *node = &fs->nodes[n];
    node->kind = (uint8_t)kind;
    node->mode = (uint16_t)(mode & 07777);
    node->links = 1;
    node->quota = (struct quota){.payer = fs->nodes[dir].quota.payer, .serial = fs->nodes[dir].quota.serial};
    node->area = area_hold(fs->nodes[dir].area);
    node->accessed_ns = now_ns;
    mark_modified(node, now_ns);
    node_link(fs, n, dir, name);
    node->inode = node->sequence; /* never given twice */
    mark_modified(&fs->nodes[dir], now_ns);
    *node_out = n;
    return E_OK;
}

err_t memfs_create_unnamed(struct memfs *fs, uint32_t beside, uint32_t mode, uint32_t owner, uint64_t now_ns,
                           uint32_t *node_out)
{
    const uint32_t n = node_take_beside(fs, beside, owner);
    if (n == MEMFS_NONE)
        return E_FULL;
    struct memfs_node *node = &fs->nodes[n];
    node->kind = FILE_REGULAR;
    node->mode = (uint16_t)(mode & 07777);
    node->holds = 1;
    node->parent = beside;
    node->quota = (struct quota){.payer = fs->nodes[beside].quota.payer, .serial = fs->nodes[beside].quota.serial};
    node->area = area_hold(fs->nodes[beside].area);
    node->accessed_ns = node->modified_ns = node->changed_ns = now_ns;
    node->inode = ++fs->sequence;
    node->name[0] = 0;
    *node_out = n;
    return E_OK;
}

err_t memfs_link(struct memfs *fs, uint32_t n, uint32_t dir, const char *name, uint64_t now_ns)
{
    uint32_t alias;
    struct memfs_node *content = &fs->nodes[memfs_content(fs, n)];
    ASSERT(content->kind != FILE_DIRECTORY);
    err_t err = memfs_create(fs, dir, name, content->kind, 0, content->user, now_ns, &alias);
    if (err)
        return err;
    fs->nodes[alias].content = content->content;
    fs->nodes[alias].links = 0;
    content->links++;
    content->changed_ns = now_ns;
    return E_OK;
}

const char *memfs_path(const struct memfs *fs, uint32_t n, char buffer[PATH_BYTES_MAX])
{
    char *at = buffer + PATH_BYTES_MAX - 1;
    for (*at = 0; n != MEMFS_ROOT; n = fs->nodes[n].parent) {
        const struct memfs_node *node = &fs->nodes[n];
        if (!node->linked || at - buffer <= node->name_bytes)
            return NULL;
        at -= node->name_bytes;
        memcpy(at, node->name, node->name_bytes);
        *--at = '/';
    }
    return at;
}

err_t memfs_unlink(struct memfs *fs, uint32_t n, uint64_t now_ns)
{
    struct memfs_node *node = &fs->nodes[n];
    ASSERT(n != MEMFS_ROOT && node->linked);
    if (node->first_child != MEMFS_NONE)
        return E_NOT_EMPTY;
    quota_reserve(fs, n, 0);
    node_unlink(fs, n);
    mark_modified(&fs->nodes[node->parent], now_ns);
    fs->nodes[node->content].links--;
    fs->nodes[node->content].changed_ns = now_ns;
    if (node->content != n)
        node_free_if_unused(fs, node->content);
    node_free_if_unused(fs, n);
    return E_OK;
}

err_t memfs_rename(struct memfs *fs, uint32_t n, uint32_t dir, const char *name, uint64_t now_ns)
{
    struct memfs_node *node = &fs->nodes[n];
    const uint32_t old = memfs_child(fs, dir, name, strlen(name));
    ASSERT(n != old && n != dir);
    const err_t err = old == MEMFS_NONE ? E_OK : memfs_unlink(fs, old, now_ns);
    if (err)
        return err;
    mark_modified(&fs->nodes[node->parent], now_ns);
    node_unlink(fs, n);
    node_link(fs, n, dir, name);
    mark_modified(&fs->nodes[dir], now_ns);
    return E_OK;
}

void memfs_exchange(struct memfs *fs, uint32_t a, uint32_t b, uint64_t now_ns)
{
    char name_of_a[PATH_PART_MAX + 1];
    const uint32_t dir_of_a = fs->nodes[a].parent, dir_of_b = fs->nodes[b].parent;
    ASSERT(a != b);
    strcpy(name_of_a, fs->nodes[a].name);
    node_unlink(fs, a);
    node_unlink(fs, b);
    node_link(fs, a, dir_of_b, fs->nodes[b].name);
    node_link(fs, b, dir_of_a, name_of_a);
    mark_modified(&fs->nodes[dir_of_a], now_ns);
    mark_modified(&fs->nodes[dir_of_b], now_ns);
}

/* The last name of the directory whose sequence is at most that, or MEMFS_NONE. */
static uint32_t last_up_to(const struct memfs *fs, uint32_t dir, uint64_t sequence, uint32_t start)
{
    const struct memfs_node *nodes = fs->nodes;
    uint32_t n =
        start != MEMFS_ROOT && nodes[start].linked && nodes[start].parent == dir ? start : nodes[dir].last_child;
    while (nodes[n].next != MEMFS_NONE && nodes[nodes[n].next].sequence <= sequence)
        n = nodes[n].next;
    while (n != MEMFS_NONE && nodes[n].sequence > sequence)
        n = nodes[n].previous;
    return n;
}

void memfs_place(struct memfs *fs, uint32_t n, uint64_t sequence)
{
    struct memfs_node *nodes = fs->nodes;
    ASSERT(n != MEMFS_ROOT && nodes[n].linked);
    if (nodes[n].sequence == sequence)
        return;
    uint32_t previous = last_up_to(fs, nodes[n].parent, sequence, fs->placed), twins = 0;
    for (uint32_t at = previous; at != MEMFS_NONE && nodes[at].sequence == sequence; at = nodes[at].previous)
        twins++;
    if (twins >= MEMFS_TWINS_MAX)
        return;
    if (previous != n) {
        siblings_leave(fs, n);
        siblings_enter(fs, n, previous);
    }
    nodes[n].sequence = sequence;
    fs->sequence = larger(fs->sequence, sequence);
    fs->placed = n;
}

uint32_t memfs_entry(const struct memfs *fs, uint32_t dir, uint64_t position)
{
    uint32_t n = fs->nodes[dir].first_child;
    while (n != MEMFS_NONE && fs->nodes[n].sequence < position)
        n = fs->nodes[n].next;
    return n;
}

/* ---- contents ---- */

#define NEAR_PAGES (MEMFS_REFS * MEMFS_REFS) /* under `table` */
#define FAR_FIRST  (MEMFS_DIRECT + NEAR_PAGES)
#define FAR_PAGES  (MEMFS_REFS * NEAR_PAGES)

/* The reference to page `index` of a file, or else the empty one to the table that would lead to it. *span_out is the
 * number of pages under that reference. With `make` it adds tables as far as there are pages. */
static uint32_t *walk(struct memfs *fs, struct memfs_node *node, uint64_t index, bool make, uint64_t *span_out)
{
    *span_out = 1;
    if (index < MEMFS_DIRECT)
        return &node->direct[index];
    const bool is_far = index >= FAR_FIRST;
    uint32_t *ref = is_far ? &node->far_table : &node->table;
    index -= is_far ? FAR_FIRST : MEMFS_DIRECT;
    for (*span_out = is_far ? FAR_PAGES : NEAR_PAGES; *span_out > 1;) {
        if (*ref == PAGE_REF_NONE &&
            (!make || (*ref = pages_take_leaving(fs->pages, memfs_withheld(fs))) == PAGE_REF_NONE))
            break;
        *span_out /= MEMFS_REFS;
        ref = (uint32_t *)pages_at(fs->pages, *ref) + (index >> __builtin_ctzll(*span_out)) % MEMFS_REFS;
    }
    return ref;
}

static uint32_t page_of(const struct memfs *fs, uint32_t n, uint64_t index)
{
    uint64_t span;
    return *walk((struct memfs *)fs, &fs->nodes[n], index, false, &span);
}

uint64_t memfs_next_page(const struct memfs *fs, uint32_t n, uint64_t offset)
{
    uint64_t index = offset / PAGE_BYTES, span;
    while (index < MEMFS_FILE_PAGES && *walk((struct memfs *)fs, &fs->nodes[n], index, false, &span) == PAGE_REF_NONE)
        index += span - (index - (index >= FAR_FIRST ? FAR_FIRST : MEMFS_DIRECT)) % span;
    return index * PAGE_BYTES;
}

static uint32_t pages_for_files(const struct memfs *fs)
{
    const uint32_t left = pages_left(fs->pages);
    return left - smaller(left, memfs_withheld(fs));
}

static uint32_t pages_for_owner(const struct memfs *fs, uint32_t owner)
{
    const uint32_t capacity = fs->pages->limit - fs->reserve;
    const struct share_use use = {capacity, capacity - pages_for_files(fs), memfs_holding(fs, owner)->pages};
    return (uint32_t)share_left(holder_user(owner), use);
}

bool memfs_share_is_spent(const struct memfs *fs, uint32_t n)
{
    return !pages_for_owner(fs, fs->nodes[n].user) || (!quota_is_paid(fs, n) && !quota_left(fs, n));
}

uint32_t memfs_pages_left(const struct memfs *fs, uint32_t n)
{
    const struct area *area = fs->nodes[n].area;
    uint32_t available = pages_for_owner(fs, fs->nodes[n].user);
    if (area && area->is_lasting)
        available = smaller(available, area_lasting_left(area->memory_pages, pages_for_files(fs), fs->pages->limit));
    return smaller(available, quota_left(fs, n));
}

uint32_t memfs_read(const struct memfs *fs, uint32_t n, uint64_t offset, void *to, uint32_t count)
{
    const struct memfs_node *node = &fs->nodes[n];
    if (offset >= node->bytes)
        return 0;
    count = smaller(count, node->bytes - offset);
    if (node->memory) {
        fs->memory_ops->read(node, offset, to, count);
        return count;
    }
    for (uint32_t done = 0; done < count;) {
        uint32_t in_page = (uint32_t)((offset + done) % PAGE_BYTES);
        uint32_t part = smaller(count - done, PAGE_BYTES - in_page);
        uint32_t page = page_of(fs, n, (offset + done) / PAGE_BYTES);
        if (page == PAGE_REF_NONE)
            memset((uint8_t *)to + done, 0, part);
        else
            memcpy((uint8_t *)to + done, (uint8_t *)pages_at(fs->pages, page) + in_page, part);
        done += part;
    }
    return count;
}

const void *memfs_peek(const struct memfs *fs, uint32_t n, uint64_t offset, uint32_t *count)
{
    const struct memfs_node *node = &fs->nodes[n];
    const uint64_t index = offset / PAGE_BYTES, in_page = offset % PAGE_BYTES;
    const uint32_t first = offset < node->bytes && !node->memory ? page_of(fs, n, index) : PAGE_REF_NONE;
    const uint32_t most = first == PAGE_REF_NONE ? 0 : smaller(*count, node->bytes - offset);
    uint32_t pages = 1;
    while (pages * PAGE_BYTES - in_page < most && page_of(fs, n, index + pages) == first + pages)
        pages++;
    *count = smaller(most, pages * PAGE_BYTES - in_page);
    return (const uint8_t *)pages_at(fs->pages, first) + in_page;
}

static void set_page_count(struct memfs *fs, uint32_t n, uint32_t count)
{
    fs->nodes[n].page_count = count;
    if (!fs->nodes[n].memory)
        quota_charge(fs, n, count);
}

uint32_t memfs_write_pages(struct memfs *fs, uint32_t n, uint64_t offset, const void *from, uint32_t count)
{
    struct memfs_node *node = &fs->nodes[n];
    uint32_t done = 0, used_before = fs->pages->used, allowed = node->memory ? UINT32_MAX : memfs_pages_left(fs, n);
    while (done < count) {
        uint32_t in_page = (uint32_t)((offset + done) % PAGE_BYTES);
        uint32_t part = smaller(count - done, PAGE_BYTES - in_page);
        if (fs->pages->used - used_before >= allowed && page_of(fs, n, (offset + done) / PAGE_BYTES) == PAGE_REF_NONE)
            break;
        uint64_t span;
        uint32_t *slot = walk(fs, node, (offset + done) / PAGE_BYTES, true, &span);
        if (span > 1)
            break;
        if (*slot == PAGE_REF_NONE)
            *slot = (part == PAGE_BYTES ? pages_take_dirty : pages_take_leaving)(fs->pages, memfs_withheld(fs));
        if (*slot == PAGE_REF_NONE)
            break;
        memcpy((uint8_t *)pages_at(fs->pages, *slot) + in_page, (const uint8_t *)from + done, part);
        done += part;
    }
    set_page_count(fs, n, node->page_count + (fs->pages->used - used_before));
    return done;
}

err_t memfs_write(struct memfs *fs, uint32_t n, uint64_t offset, const void *from, uint32_t count, uint64_t now_ns,
                  uint32_t *written_out)
{
    struct memfs_node *node = &fs->nodes[n];
    *written_out = 0;
    if (count > 0 && (offset >= MEMFS_FILE_MAX || count > MEMFS_FILE_MAX - offset))
        return E_TOO_BIG;
    uint32_t done =
        node->memory ? fs->memory_ops->write(node, offset, from, count) : memfs_write_pages(fs, n, offset, from, count);
    if (done == 0 && count > 0)
        return E_FULL;
    if (done > 0 && offset + done > node->bytes)
        node->bytes = offset + done;
    if (done > 0)
        mark_modified(node, now_ns);
    *written_out = done;
    return E_OK;
}

/* Gives back what lies under `ref` from the file's page `first` on. It spans `span` pages from page `base`. */
static void cut_below(struct memfs *fs, uint32_t *ref, uint64_t base, uint64_t span, uint64_t first)
{
    if (*ref == PAGE_REF_NONE || base + span <= first)
        return;
    uint32_t *refs = pages_at(fs->pages, *ref);
    for (uint64_t i = 0; span > 1 && i < MEMFS_REFS; i++)
        if (refs[i] != PAGE_REF_NONE)
            cut_below(fs, &refs[i], base + i * (span / MEMFS_REFS), span / MEMFS_REFS, first);
    if (base >= first) {
        pages_give(fs->pages, *ref);
        *ref = PAGE_REF_NONE;
    }
}

static void pages_cut(struct memfs *fs, struct memfs_node *node, uint64_t first)
{
    for (uint64_t i = 0; i < MEMFS_DIRECT; i++)
        cut_below(fs, &node->direct[i], i, 1, first);
    cut_below(fs, &node->table, MEMFS_DIRECT, NEAR_PAGES, first);
    cut_below(fs, &node->far_table, FAR_FIRST, FAR_PAGES, first);
}

void memfs_free_pages(struct memfs *fs, uint32_t n)
{
    pages_cut(fs, &fs->nodes[n], 0);
    set_page_count(fs, n, 0);
}

void memfs_free_page(struct memfs *fs, uint32_t n, uint64_t offset)
{
    uint64_t span;
    uint32_t *ref = walk(fs, &fs->nodes[n], offset / PAGE_BYTES, false, &span);
    pages_give(fs->pages, *ref);
    *ref = PAGE_REF_NONE;
    set_page_count(fs, n, fs->nodes[n].page_count - 1);
}

err_t memfs_truncate(struct memfs *fs, uint32_t n, uint64_t bytes, uint64_t now_ns)
{
    struct memfs_node *node = &fs->nodes[n];
    if (bytes > MEMFS_FILE_MAX)
        return E_TOO_BIG;
    err_t err = node->memory ? fs->memory_ops->truncate(node, bytes) : E_OK;
    if (!err && (node->blocks || node->page_cache))
        err = fs->memory_ops->truncate_spilled(node, bytes);
    if (err)
        return err;
    if (bytes <= node->bytes) { /* a write that found no room may have left tables beyond the end */
        uint32_t used_before = fs->pages->used;
        pages_cut(fs, node, (bytes + PAGE_BYTES - 1) / PAGE_BYTES);
        set_page_count(fs, n, node->page_count - (used_before - fs->pages->used));
        uint32_t last = bytes % PAGE_BYTES ? page_of(fs, n, bytes / PAGE_BYTES) : PAGE_REF_NONE;
        if (last != PAGE_REF_NONE) /* what a later, longer file shows there must be zero */
            memset((uint8_t *)pages_at(fs->pages, last) + bytes % PAGE_BYTES, 0, PAGE_BYTES - bytes % PAGE_BYTES);
    }
    node->bytes = bytes;
    mark_modified(node, now_ns);
    return E_OK;
}
