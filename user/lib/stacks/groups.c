/* Groups the threads of all nodes' reports, and prints the groups. A report may contain anything, because its writer
 * has read a user's files. */
#include "groups.h"

#include <base/assert.h>
#include <ctype.h>
#include <search.h>

/* ---- reading ---- */

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct stack_group *)a)->key, ((const struct stack_group *)b)->key);
}

static struct stack_group *group_of(struct stack_groups *all, char *key)
{
    struct stack_group **found = tfind(&(struct stack_group){.key = key}, &all->index, by_key);
    if (found)
        return *found;
    struct stack_group *g = checked(calloc(1, sizeof *g));
    g->key = checked(strdup(key));
    for (char *rest = checked(strdup(key)); rest;)
        APPEND(g->fields, g->field_count, strsep(&rest, "\t"));
    ASSERT(g->field_count % FRAME_FIELDS == HEAD_FIELDS); /* the printers read whole frames */
    checked(tsearch(g, &all->index, by_key));
    APPEND(all->groups, all->count, g);
    return g;
}

/* Reads the numbers with which a line begins, and returns the group of the rest. NULL: the line is damaged. */
static struct stack_group *group_after(struct stack_groups *all, char *rest, uint64_t *numbers_out, size_t count)
{
    size_t fields = 1;
    for (size_t i = 0; i < count; i++) {
        numbers_out[i] = strtoull(rest, &rest, 10);
        if (*rest++ != '\t')
            return NULL;
    }
    for (const char *at = rest; *at; at++)
        if (*at == '\t')
            fields++;
    return fields % FRAME_FIELDS == HEAD_FIELDS ? group_of(all, rest) : NULL;
}

static bool add_thread(struct stack_groups *all, uint32_t node, char *rest)
{
    uint64_t n[4];
    struct stack_group *g = group_after(all, rest, n, sizeof n / sizeof *n);
    if (!g)
        return false;
    const struct member m = {node, {(uint32_t)n[0], (uint32_t)n[1], (uint32_t)n[2], (uint32_t)n[3]}};
    APPEND(g->members, g->count, m);
    return true;
}

static bool add_samples(struct stack_groups *all, char *rest)
{
    uint64_t n[2];
    struct stack_group *g = group_after(all, rest, n, sizeof n / sizeof *n);
    if (!g)
        return false;
    g->samples += n[0];
    g->us += n[1];
    return true;
}

void stack_groups_add_error(struct stack_groups *all, uint32_t node, const char *text)
{
    const struct stack_error error = {node, checked(strdup(text))};
    APPEND(all->errors, all->error_count, error);
}

static bool add_line(struct stack_groups *all, uint32_t node, char *line, size_t bytes)
{
    if (line[--bytes] != '\n')
        return false;
    line[bytes] = 0;
    for (size_t i = 0; i < bytes; i++)
        if (line[i] != '\t' && iscntrl((unsigned char)line[i]))
            return false;
    const char *kind = strsep(&line, "\t");
    if (line && strcmp(kind, "error") == 0)
        stack_groups_add_error(all, node, line);
    if (all->is_profile)
        return strcmp(kind, "samples") != 0 || (line && add_samples(all, line));
    return strcmp(kind, "thread") != 0 || (line && add_thread(all, node, line));
}

void stack_groups_read(struct stack_groups *all, uint32_t node, FILE *report)
{
    char *line = NULL;
    size_t capacity = 0;
    bool is_whole = true;
    for (ssize_t bytes = getline(&line, &capacity, report); bytes > 0; bytes = getline(&line, &capacity, report))
        is_whole &= add_line(all, node, line, (size_t)bytes);
    free(line);
    if (!is_whole || !feof(report))
        stack_groups_add_error(all, node, "its report is incomplete");
}

/* ---- order ---- */

static int by_node(const void *a, const void *b)
{
    return compare(((const struct member *)a)->node, ((const struct member *)b)->node);
}

static int by_rank(const void *a, const void *b)
{
    const struct stack_place *first = &((const struct member *)a)->place, *second = &((const struct member *)b)->place;
    return compare((uint64_t)first->rank << 32 | first->thread, (uint64_t)second->rank << 32 | second->thread);
}

static bool is_main(const struct stack_group *g)
{
    return strcmp(g->fields[KIND], "main") == 0;
}

/* The rank that differs from the others comes first, and the script that started them comes last. */
static int by_interest(const void *a, const void *b)
{
    const struct stack_group *first = *(struct stack_group *const *)a, *second = *(struct stack_group *const *)b;
    const int orders[] = {compare(!*first->fields[SCOPE], !*second->fields[SCOPE]),
                          strcmp(first->fields[SCOPE], second->fields[SCOPE]), compare(is_main(second), is_main(first)),
                          compare(first->count, second->count), by_rank(first->members, second->members)};
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++)
        if (orders[i])
            return orders[i];
    return by_key(first, second);
}

static void sort(struct stack_groups *all)
{
    for (size_t i = 0; i < all->count; i++) {
        ASSERT(all->groups[i]->count > 0); /* by_interest reads the first member */
        qsort(all->groups[i]->members, all->groups[i]->count, sizeof(struct member), by_rank);
    }
    if (all->count)
        qsort(all->groups, all->count, sizeof(struct stack_group *), by_interest);
}

/* ---- printing ---- */

enum number { RANKS, NODES };

static uint32_t number_of(const struct member *m, enum number which)
{
    return which == RANKS ? m->place.rank : m->node;
}

/* Such as 0-2,5. It sorts the members by that number. The caller frees the text. */
static char *ranges_of(struct stack_group *g, enum number which)
{
    char *text = checked(calloc(g->count + 1, sizeof "4294967295")), *end = text;
    qsort(g->members, g->count, sizeof *g->members, which == RANKS ? by_rank : by_node);
    for (size_t i = 0; i < g->count;) {
        const uint32_t first = number_of(&g->members[i], which);
        uint32_t last = first;
        while (i < g->count && number_of(&g->members[i], which) - last <= 1)
            last = number_of(&g->members[i++], which);
        end += sprintf(end, "%s%u", end == text ? "" : ",", first);
        if (last != first)
            end += sprintf(end, "-%u", last);
        ASSERT((size_t)(end - text) < i * sizeof "4294967295");
    }
    return text;
}

static void print_ranges(FILE *to, const char *noun, struct stack_group *g, enum number which)
{
    char *text = ranges_of(g, which);
    fprintf(to, "%s%s %s", noun, strpbrk(text, ",-") ? "s" : "", text);
    free(text);
}

static void print_group(FILE *to, struct stack_group *g)
{
    if (*g->fields[SCOPE])
        fprintf(to, "%s, ", g->fields[SCOPE]);
    print_ranges(to, "rank", g, RANKS);
    print_ranges(to, " on node", g, NODES);
    fprintf(to, ": %s", g->fields[PROGRAM]);
    if (g->count == 1)
        fprintf(to, ", pid %u", g->members->place.pid);
    if (!is_main(g))
        fprintf(to, ", %zu other thread%s", g->count, g->count == 1 ? "" : "s");
    fputc('\n', to);
    for (char **f = g->fields + HEAD_FIELDS; f < g->fields + g->field_count; f += FRAME_FIELDS) {
        fprintf(to, "    %s", *f[FUNCTION] ? f[FUNCTION] : "??");
        if (*f[SOURCE])
            fprintf(to, " at %s:%s", f[SOURCE], f[LINE]);
        else if (*f[OBJECT])
            fprintf(to, " in %s", f[OBJECT]);
        fprintf(to, "%s%s\n", *f[ADDRESS] ? " at " : "", f[ADDRESS]);
    }
}

void stack_groups_print(struct stack_groups *all, FILE *to)
{
    sort(all);
    for (size_t i = 0; i < all->count; i++) {
        if (i)
            fputc('\n', to);
        print_group(to, all->groups[i]);
    }
}

static void json_frame(struct json *j, char *const *f)
{
    json_object(j, NULL);
    json_field(j, "function", f[FUNCTION]);
    json_field(j, "file", f[SOURCE]);
    if (*f[LINE])
        json_uint(j, "line", strtoul(f[LINE], NULL, 10));
    else
        json_null(j, "line");
    json_field(j, "object", f[OBJECT]);
    json_field(j, "address", f[ADDRESS]);
    json_end(j);
}

static void json_group(struct json *j, struct stack_group *g)
{
    char *ranks = ranges_of(g, RANKS);
    json_object(j, NULL);
    json_field(j, "scope", g->fields[SCOPE]);
    json_string(j, "ranks", ranks);
    free(ranks);
    json_string(j, "program", g->fields[PROGRAM]);
    json_bool(j, "main_thread", is_main(g));
    json_array(j, "frames");
    for (size_t i = HEAD_FIELDS; i < g->field_count; i += FRAME_FIELDS)
        json_frame(j, g->fields + i);
    json_end(j);
    json_array(j, "threads");
    for (const struct member *m = g->members; m < g->members + g->count; m++) {
        json_object(j, NULL);
        json_uint(j, "rank", m->place.rank);
        json_uint(j, "task", m->place.task);
        json_uint(j, "node", m->node);
        json_uint(j, "pid", m->place.pid);
        json_uint(j, "thread", m->place.thread);
        json_end(j);
    }
    json_end(j);
    json_end(j);
}

void stack_groups_json_errors(const struct stack_groups *all, struct json *j)
{
    json_array(j, "errors");
    for (size_t i = 0; i < all->error_count; i++) {
        json_object(j, NULL);
        json_uint(j, "node", all->errors[i].node);
        json_string(j, "error", all->errors[i].text);
        json_end(j);
    }
    json_end(j);
}

void stack_groups_print_json(struct stack_groups *all, uint64_t job, FILE *to)
{
    struct json j = {.out = to};
    sort(all);
    json_object(&j, NULL);
    json_uint(&j, "id", job);
    json_array(&j, "groups");
    for (size_t i = 0; i < all->count; i++)
        json_group(&j, all->groups[i]);
    json_end(&j);
    stack_groups_json_errors(all, &j);
    json_end(&j);
}
