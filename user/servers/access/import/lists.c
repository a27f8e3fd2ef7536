/* Parses the output of `getent passwd` and `getent group`, and sorts out the lines that are nobody's account. */
#include "import.h"

#include <cli/options.h>
#include <stdlib.h>

enum { NAME, PASSWORD, ID, GID, COMMENT, HOME, SHELL, ACCOUNT_FIELDS, MEMBERS = GID, GROUP_FIELDS };

static bool split(char *line, char **fields, size_t count)
{
    size_t found = 0;
    while (line && found < count)
        fields[found++] = strsep(&line, ":");
    return found == count && !line;
}

static bool read_id(const char *text, uint32_t *id_out)
{
    uint64_t id = 0;
    const bool is_id = cli_read_number(text, &id) && id < UINT32_MAX;
    *id_out = (uint32_t)id;
    return is_id;
}

static bool allows_login(const char *shell)
{
    const char *slash = strrchr(shell, '/'), *program = slash ? slash + 1 : shell;
    return strcmp(program, "nologin") != 0 && strcmp(program, "false") != 0;
}

static bool parse_account(char *line, struct entry *entry)
{
    char *fields[ACCOUNT_FIELDS];
    if (!split(line, fields, ACCOUNT_FIELDS) || !read_id(fields[ID], &entry->site_id) ||
        !read_id(fields[GID], &entry->gid))
        return false;
    entry->name = entry->listed_name = fields[NAME];
    entry->site_home = fields[HOME];
    entry->state = allows_login(fields[SHELL]) ? ENTRY_TAKEN : ENTRY_DISABLED;
    return true;
}

static bool parse_group(char *line, struct entry *entry)
{
    char *fields[GROUP_FIELDS];
    if (!split(line, fields, GROUP_FIELDS) || !read_id(fields[ID], &entry->site_id))
        return false;
    entry->name = entry->listed_name = fields[NAME];
    entry->members = fields[MEMBERS];
    return true;
}

static int compare_numbers(uint32_t a, uint32_t b)
{
    return (a > b) - (a < b);
}

static int compare_names(const void *first, const void *second)
{
    const struct entry *a = first, *b = second;
    const int order = strcmp(a->listed_name, b->listed_name);
    return order ? order : compare_numbers(a->line, b->line);
}

static int compare_ids(const void *first, const void *second)
{
    const struct entry *a = *(struct entry *const *)first, *b = *(struct entry *const *)second;
    if (a->site_id == b->site_id)
        return compare_numbers(a->line, b->line);
    return compare_numbers(a->site_id, b->site_id);
}

static void sort(struct list *list)
{
    if (!list->count)
        return;
    qsort(list->entries, list->count, sizeof *list->entries, compare_names);
    list->by_id = must(calloc(list->count, sizeof(struct entry *)));
    for (size_t i = 0; i < list->count; i++)
        list->by_id[i] = &list->entries[i];
    qsort(list->by_id, list->count, sizeof(struct entry *), compare_ids);
}

/* Systems write nobody's id as -2 or -1, in 16 or 32 bits. */
static bool is_system_id(const struct import *im, uint32_t id)
{
    return id < im->min_id || id == SITE_NOBODY || id == UINT16_MAX || id == UINT32_MAX - 1;
}

/* getent repeats a name that several sources have. As in a lookup, the first line counts. */
static void sort_out_repetitions(struct import *im, struct list *list)
{
    for (struct entry *e = list->entries, *first = e; e < list->entries + list->count; e++) {
        if (strcmp(e->name, first->name) != 0)
            first = e;
        if (e == first || e->state != ENTRY_TAKEN)
            continue;
        if (e->site_id == first->site_id)
            e->state = ENTRY_IGNORED;
        else
            skip(im, list, e, "line %u has the same name with the id %u", first->line, first->site_id);
    }
}

static void read_list(struct import *im, struct text *text, bool (*parse)(char *, struct entry *), const char *format,
                      struct list *list)
{
    bool has_people = false;
    *list = (struct list){.path = text->path};
    for (char *line = text_next(text); line; line = text_next(text)) {
        struct entry entry = {.line = text->line, .id = NO_ID};
        if (text->is_cut || !parse(line, &entry)) {
            report(im, "%s:%u: skipped: %s", text->path, text->line,
                   text->is_cut ? "the line has no end, so the list may be cut" : format);
            list->defect = "it has a damaged line";
            continue;
        }
        if (is_system_id(im, entry.site_id))
            entry.state = ENTRY_IGNORED;
        has_people |= entry.state == ENTRY_TAKEN;
        list->entries = grown(list->entries, list->count, sizeof entry);
        list->entries[list->count++] = entry;
    }
    if (!list->defect && !has_people)
        list->defect = "it is empty, or has only system entries";
    if (!list->defect && !text->has_end)
        list->defect = "its last line is not `" END_LINE "`";
    sort(list);
    if (list->count)
        sort_out_repetitions(im, list);
}

void list_read_accounts(struct import *im, struct text *text)
{
    read_list(im, text, parse_account, "expected NAME:PASSWORD:UID:GID:COMMENT:HOME:SHELL", &im->accounts);
}

void list_read_groups(struct import *im, struct text *text)
{
    read_list(im, text, parse_group, "expected NAME:PASSWORD:GID:MEMBERS", &im->groups);
}

struct entry *list_find(const struct list *list, const char *name)
{
    size_t low = 0;
    for (size_t high = list->count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (strcmp(list->entries[middle].listed_name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < list->count && strcmp(list->entries[low].listed_name, name) == 0 ? &list->entries[low] : NULL;
}

struct entry *list_find_id(const struct list *list, uint32_t site_id)
{
    size_t low = 0;
    for (size_t high = list->count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (list->by_id[middle]->site_id < site_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low < list->count && list->by_id[low]->site_id == site_id ? list->by_id[low] : NULL;
}
