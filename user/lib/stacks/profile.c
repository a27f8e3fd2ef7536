/* Prints a profile. A function's *self* time is that of the stacks that end in it. Its *total* time is that of all
 * stacks that have it, however often. The unnamed code of an object counts as one function. */
#include "groups.h"

#include <base/time_units.h>
#include <search.h>

#define ROWS_MAX 25u

struct function {
    const char *name, *object;
    uint64_t self_us, total_us;
    const struct stack_group *last; /* that has counted in the total */
};

struct profile {
    struct function **functions; /* the hottest first */
    size_t count;
    uint64_t samples, us;
    void *index;
};

static int by_name(const void *a, const void *b)
{
    const struct function *first = a, *second = b;
    const int order = strcmp(first->name, second->name);
    return order ? order : strcmp(first->object, second->object);
}

static int by_heat(const void *a, const void *b)
{
    const struct function *first = *(struct function *const *)a, *second = *(struct function *const *)b;
    if (first->self_us != second->self_us)
        return compare(second->self_us, first->self_us);
    if (first->total_us != second->total_us)
        return compare(second->total_us, first->total_us);
    return by_name(first, second);
}

static struct function *function_of(struct profile *p, char *const *frame)
{
    const struct function wanted = {.name = frame[FUNCTION], .object = frame[OBJECT]};
    struct function **found = tfind(&wanted, &p->index, by_name);
    if (found)
        return *found;
    struct function *f = checked(malloc(sizeof *f));
    *f = wanted;
    checked(tsearch(f, &p->index, by_name));
    APPEND(p->functions, p->count, f);
    return f;
}

static struct profile profile_of(const struct stack_groups *all)
{
    struct profile p = {0};
    for (size_t i = 0; i < all->count; i++) {
        const struct stack_group *g = all->groups[i];
        p.samples += g->samples;
        p.us += g->us;
        for (size_t field = HEAD_FIELDS; field < g->field_count; field += FRAME_FIELDS) {
            struct function *f = function_of(&p, g->fields + field);
            f->self_us += field == HEAD_FIELDS ? g->us : 0;
            f->total_us += f->last == g ? 0 : g->us;
            f->last = g;
        }
    }
    if (p.count)
        qsort(p.functions, p.count, sizeof(struct function *), by_heat);
    return p;
}

static void profile_free(struct profile *p)
{
    for (size_t i = 0; i < p->count; i++) {
        tdelete(p->functions[i], &p->index, by_name);
        free(p->functions[i]);
    }
    free(p->functions);
}

static double percent(uint64_t part, uint64_t whole)
{
    return whole ? 100.0 * (double)part / (double)whole : 0;
}

void stack_profile_print(const struct stack_groups *all, FILE *to)
{
    struct profile p = profile_of(all);
    fprintf(to, "%llu samples, for %.1f s of thread time\n  SELF   TOTAL  FUNCTION\n", (unsigned long long)p.samples,
            (double)p.us / US_PER_S);
    for (size_t i = 0; i < p.count && i < ROWS_MAX; i++) {
        const struct function *f = p.functions[i];
        const char *name = *f->name ? f->name : "??";
        fprintf(to, "%5.1f%%  %5.1f%%  %s%s%s\n", percent(f->self_us, p.us), percent(f->total_us, p.us), name,
                *f->object ? " in " : "", f->object);
    }
    if (p.count > ROWS_MAX)
        fprintf(to, "and %zu more, which --json and --folded show\n", p.count - ROWS_MAX);
    profile_free(&p);
}

/* A semicolon would begin another frame. */
static void print_folded_name(FILE *to, const char *name)
{
    for (; *name; name++)
        fputc(*name == ';' ? ':' : *name, to);
}

void stack_profile_print_folded(const struct stack_groups *all, FILE *to)
{
    for (size_t i = 0; i < all->count; i++) {
        const struct stack_group *g = all->groups[i];
        print_folded_name(to, g->fields[PROGRAM]);
        for (size_t end = g->field_count; end > HEAD_FIELDS; end -= FRAME_FIELDS) {
            char *const *f = g->fields + end - FRAME_FIELDS;
            fputc(';', to);
            if (*f[FUNCTION]) {
                print_folded_name(to, f[FUNCTION]);
                continue;
            }
            fputc('[', to);
            print_folded_name(to, *f[OBJECT] ? f[OBJECT] : "unknown");
            fputc(']', to);
        }
        fprintf(to, " %llu\n", (unsigned long long)(g->us + 500) / 1000);
    }
}

void stack_profile_print_json(const struct stack_groups *all, uint64_t job, FILE *to)
{
    struct profile p = profile_of(all);
    struct json j = {.out = to};
    json_object(&j, NULL);
    json_uint(&j, "id", job);
    json_uint(&j, "samples", p.samples);
    json_uint(&j, "total_us", p.us);
    json_array(&j, "functions");
    for (size_t i = 0; i < p.count; i++) {
        json_object(&j, NULL);
        json_field(&j, "function", p.functions[i]->name);
        json_field(&j, "object", p.functions[i]->object);
        json_uint(&j, "self_us", p.functions[i]->self_us);
        json_uint(&j, "total_us", p.functions[i]->total_us);
        json_end(&j);
    }
    json_end(&j);
    stack_groups_json_errors(all, &j);
    json_end(&j);
    profile_free(&p);
}
