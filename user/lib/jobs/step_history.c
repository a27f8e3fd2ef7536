#include <base/crc32c.h>
#include <base/vector.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/step_history.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITE_RECORDS 15u /* fit one message, so no other node's write comes between their bytes */
#define BUFFER_BYTES  65536u

bool step_record_is_valid(const struct step_record *r)
{
    return r->magic == STEP_MAGIC && r->state < STEP_STATES &&
           memchr(r->name, 0, r->has_high_nodes ? sizeof r->short_name : sizeof r->name);
}

struct node_set step_record_nodes(const struct step_record *r)
{
    struct node_set nodes = {{r->nodes}};
    static_assert(sizeof nodes == sizeof r->nodes + sizeof r->high_nodes, "a record holds any set");
    if (r->has_high_nodes)
        memcpy(&nodes.words[1], r->high_nodes, sizeof r->high_nodes);
    return nodes;
}

void step_record_set_nodes(struct step_record *r, const struct node_set *nodes)
{
    r->nodes = nodes->words[0];
    r->has_high_nodes = !node_set_fits_mask(nodes);
    if (!r->has_high_nodes)
        return;
    size_t length = strnlen(r->name, sizeof r->short_name - 1);
    while (length && (r->name[length] & 0xc0) == 0x80) /* inside a character of UTF-8 */
        length--;
    r->name[length] = 0;
    memcpy(r->high_nodes, &nodes->words[1], sizeof r->high_nodes);
}

int step_list_add(struct step_list *list, const struct step_record *record)
{
    if (!GROW_ARRAY(&list->records, list->count, 1, realloc))
        return ENOMEM;
    list->records[list->count++] = *record;
    return 0;
}

/* Those that step_list_merge() keeps come before those that they replace. */
static int compare(const void *left, const void *right)
{
    const struct step_record *a = left, *b = right;
    const uint64_t keys[][2] = {{a->rank, b->rank},
                                {b->epoch, a->epoch},
                                {a->id, b->id},
                                {b->started_ms, a->started_ms},
                                {b->ended_ms, a->ended_ms}};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (keys[i][0] != keys[i][1])
            return keys[i][0] < keys[i][1] ? -1 : 1;
    return 0;
}

void step_list_merge(struct step_list *list)
{
    if (!list->count)
        return;
    qsort(list->records, list->count, sizeof *list->records, compare);
    struct step_record *last = list->records;
    for (const struct step_record *r = last + 1; r < list->records + list->count; r++)
        if (r->rank != last->rank || (r->epoch == last->epoch && r->id != last->id))
            *++last = *r;
    list->count = (size_t)(last - list->records) + 1;
}

static uint32_t checksum(const struct step_record *r)
{
    const size_t first = offsetof(struct step_record, rank);
    return crc32c(0, (const char *)r + first, sizeof *r - first);
}

int step_history_append(uint64_t job, uint64_t token, uint32_t reader, struct step_list *list)
{
    char path[STORE_PATH_MAX];
    int error = 0;
    store_steps_path(job, token, path);
    const int fd = store_create(path, O_APPEND, reader);
    if (fd < 0)
        return errno;
    for (size_t i = 0; i < list->count; i++)
        list->records[i].crc = checksum(&list->records[i]);
    for (size_t i = 0; i < list->count && !error; i += WRITE_RECORDS) {
        const size_t count = list->count - i < WRITE_RECORDS ? list->count - i : WRITE_RECORDS;
        error = store_write_all(fd, &list->records[i], count * sizeof *list->records);
    }
    return close(fd) != 0 && !error ? errno : error;
}

int step_history_read(uint64_t job, uint64_t token, struct step_list *list)
{
    char path[STORE_PATH_MAX];
    struct step_record r;
    int error = 0;
    store_steps_path(job, token, path);
    FILE *file = fopen(path, "r");
    if (!file)
        return errno == ENOENT ? 0 : errno;
    setvbuf(file, NULL, _IOFBF, BUFFER_BYTES);
    for (size_t kept = 0; !error && fread((char *)&r + kept, sizeof r - kept, 1, file) == 1;) {
        kept = step_record_is_valid(&r) && r.crc == checksum(&r) ? 0 : sizeof r - 1;
        if (kept)
            memmove(&r, (char *)&r + 1, kept);
        else
            error = step_list_add(list, &r);
    }
    if (ferror(file))
        error = errno;
    fclose(file);
    step_list_merge(list);
    return error;
}
