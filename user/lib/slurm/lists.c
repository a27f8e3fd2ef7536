#include <sched/indices.h>
#include <slurm/syntax.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS          "0123456789"
#define NAME_BYTES      256u
#define DIGITS_MAX      9u
#define RANGE_MAX       65536u /* hosts in one range */
#define STEP_FORMAT_MIN 11u    /* fewer indices with gaps are written one by one, as Slurm does */

/* ---- hosts ---- */

struct expansion {
    slurm_host_visit *visit;
    void *context;
    char name[NAME_BYTES];
};

static bool read_number(const char **text, unsigned long *out)
{
    const size_t digits = strspn(*text, DIGITS);
    *out = strtoul(*text, NULL, 10);
    *text += digits;
    return digits && digits <= DIGITS_MAX;
}

/* The text from `at` to `end` follows the `used` bytes of the name. */
static bool expand(struct expansion *e, size_t used, const char *at, const char *end)
{
    const char *open = memchr(at, '[', (size_t)(end - at)),
               *close = open ? memchr(open, ']', (size_t)(end - open)) : NULL;
    const size_t length = (size_t)((open ? open : end) - at);
    if ((open && !close) || memchr(at, ']', length) || used + length + DIGITS_MAX >= sizeof e->name)
        return false;
    memcpy(e->name + used, at, length);
    e->name[used += length] = 0;
    if (!open)
        e->visit(e->name, e->context);
    for (at = open; at != close;) {
        const int width = (int)strspn(++at, DIGITS);
        unsigned long first, last;
        bool is_valid = read_number(&at, &first);
        last = first;
        if (*at == '-') {
            at++;
            is_valid &= read_number(&at, &last);
        }
        if (!is_valid || last < first || last - first >= RANGE_MAX || (*at != ',' && at != close))
            return false;
        for (; first <= last; first++)
            if (!expand(e, used + (size_t)snprintf(e->name + used, sizeof e->name - used, "%0*lu", width, first),
                        close + 1, end))
                return false;
    }
    return true;
}

bool slurm_hosts_each(const char *list, slurm_host_visit *visit, void *context)
{
    struct expansion e = {.visit = visit, .context = context};
    for (const char *end;; list = end) {
        list += strspn(list, ", \n");
        if (!*list)
            break;
        bool is_inside = false;
        for (end = list; *end && (is_inside || !strchr(", \n", *end)); end++)
            is_inside = *end == '[' || (is_inside && *end != ']');
        if (!expand(&e, 0, list, end))
            return false;
    }
    return true;
}

/* The length of a name without the number at its end. */
static size_t stem_of(const char *name)
{
    const size_t length = strlen(name);
    size_t stem = length;
    while (stem && strchr(DIGITS, name[stem - 1]))
        stem--;
    return length - stem > DIGITS_MAX ? length : stem;
}

static bool has_stem_of(const char *name, const char *other, size_t stem)
{
    return name[stem_of(name)] && other[stem] && stem_of(name) == stem && strncmp(name, other, stem) == 0;
}

/* Whether `number` comes `distance` after `first` in a range that starts there. */
static bool continues(const char *first, const char *number, size_t distance)
{
    char next[24];
    snprintf(next, sizeof next, "%0*lu", (int)strlen(first), strtoul(first, NULL, 10) + (unsigned long)distance);
    return strcmp(next, number) == 0;
}

void slurm_hosts_write(FILE *out, const char *const *names, size_t count)
{
    for (size_t i = 0, end; i < count; i = end) {
        const size_t stem = stem_of(names[i]);
        for (end = i + 1; end < count && has_stem_of(names[end], names[i], stem);)
            end++;
        fputs(i ? "," : "", out);
        if (end == i + 1) {
            fputs(names[i], out);
            continue;
        }
        fprintf(out, "%.*s", (int)stem, names[i]);
        for (size_t first = i, next; first < end; first = next) {
            for (next = first + 1; next < end && continues(names[first] + stem, names[next] + stem, next - first);)
                next++;
            fprintf(out, "%c%s", first == i ? '[' : ',', names[first] + stem);
            if (next > first + 1)
                fprintf(out, "-%s", names[next - 1] + stem);
        }
        fputc(']', out);
    }
}

void slurm_counts_write(FILE *out, const uint32_t *counts, size_t count)
{
    for (size_t i = 0, end; i < count; i = end) {
        for (end = i + 1; end < count && counts[end] == counts[i];)
            end++;
        fprintf(out, "%s%u", i ? "," : "", (unsigned)counts[i]);
        if (end > i + 1)
            fprintf(out, "(x%u)", (unsigned)(end - i));
    }
}

/* ---- indices ---- */

void slurm_ranges_end(struct slurm_ranges *r)
{
    const bool is_range = r->count >= (r->step == 1 ? 2 : STEP_FORMAT_MIN);
    for (uint32_t i = 0; i < r->count && (!i || !is_range); i++) {
        fprintf(r->out, "%s%u", r->has_written ? "," : "", (unsigned)(r->first + i * r->step));
        r->has_written = true;
    }
    if (is_range)
        fprintf(r->out, "-%u", (unsigned)(r->first + (r->count - 1) * r->step));
    if (is_range && r->step > 1)
        fprintf(r->out, ":%u", (unsigned)r->step);
    r->count = 0;
}

void slurm_ranges_add(struct slurm_ranges *r, uint32_t index)
{
    if (r->count == 2 && r->step > 1 && index != r->first + 2 * r->step) { /* the second may begin a range */
        r->count = 1;
        slurm_ranges_end(r);
        r->first += r->step;
        r->count = 1;
    }
    if (r->count == 1)
        r->step = index - r->first;
    if (r->count && index != r->first + r->count * r->step)
        slurm_ranges_end(r);
    if (!r->count++)
        r->first = index;
}

static bool mark_indices(const char *list, uint8_t *bits, uint32_t *highest_out)
{
    *highest_out = 0;
    for (struct sched_range range; sched_range_next(&list, &range);) {
        for (uint32_t index = range.first; bits && index <= range.last; index += range.step)
            bits[index / 8] |= (uint8_t)(1u << index % 8);
        if (range.last > *highest_out)
            *highest_out = range.last;
    }
    return !*list;
}

bool slurm_read_array(const char *text, FILE *out, uint32_t *limit_out)
{
    struct slurm_ranges ranges = {.out = out};
    const char *percent = strchr(text, '%'), *rest = percent ? percent + 1 : "0";
    const size_t length = percent ? (size_t)(percent - text) : strlen(text);
    const bool has_brackets = length > 2 && text[0] == '[' && text[length - 1] == ']';
    unsigned long limit;
    uint32_t highest;
    char *list = has_brackets ? strndup(text + 1, length - 2) : strndup(text, length);
    const bool is_valid = list && list[0] && read_number(&rest, &limit) && !*rest && mark_indices(list, NULL, &highest);
    uint8_t *bits = is_valid ? calloc(highest / 8 + 1, 1) : NULL;
    const bool is_read = bits && mark_indices(list, bits, &highest);
    for (uint32_t index = 0; is_read && index <= highest; index++)
        if (bits[index / 8] >> index % 8 & 1)
            slurm_ranges_add(&ranges, index);
    slurm_ranges_end(&ranges);
    *limit_out = is_read ? (uint32_t)limit : 0;
    free(bits);
    free(list);
    return is_read;
}

/* NULL unless `at` opens a quote that ends with an item. */
static char *closing_quote(char *at)
{
    char *end = *at == '"' || *at == '\'' ? strchr(at + 1, *at) : NULL;
    return end && (!end[1] || end[1] == ',') ? end : NULL;
}

char *slurm_export_next(char **rest)
{
    char *item = *rest + strspn(*rest, ","), *end = closing_quote(item), *equals = item + strcspn(item, "=,");
    if (!*item)
        return NULL;
    if (end) {
        item++;
    } else {
        char *value_end = *equals == '=' ? closing_quote(equals + 1) : NULL;
        end = value_end ? value_end + 1 : item + strcspn(item, ",");
    }
    *rest = end + (*end != 0);
    *end = 0;
    return item;
}
