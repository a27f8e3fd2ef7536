/* The options in a script's comments. Quotes and backslashes work as in a shell, `#` starts a comment, and nothing is
 * expanded. */
#include <slurm/syntax.h>
#include <stdlib.h>
#include <string.h>

struct words {
    char **next; /* NULL: they are only measured */
    char *text;
    size_t count, bytes;
};

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static void put(struct words *w, char c)
{
    if (w->next)
        w->text[w->bytes] = c;
    w->bytes++;
}

/* False: a quote is not closed. */
static bool split(struct words *w, const char *at, const char *end)
{
    for (char quote = 0; !quote;) {
        while (at < end && is_blank(*at))
            at++;
        if (at == end || *at == '#')
            return true;
        if (w->next)
            *w->next++ = w->text + w->bytes;
        w->count++;
        for (; at < end && (quote || (!is_blank(*at) && *at != '#')); at++) {
            if (*at == '\\' && quote != '\'' && at + 1 < end)
                put(w, *++at);
            else if (quote ? *at == quote : *at == '"' || *at == '\'')
                quote = (char)(quote ? 0 : *at);
            else
                put(w, *at);
        }
        put(w, 0);
    }
    return false;
}

/* Returns the number of a line with an error, or 0. */
static uint32_t scan(struct words *w, const char *at, const char *end, const char *mark)
{
    const size_t length = strlen(mark);
    for (uint32_t line = 1; at < end; line++) {
        const char *first = at, *stop = memchr(at, '\n', (size_t)(end - at));
        if (!stop)
            stop = end;
        while (first < stop && is_blank(*first))
            first++;
        if (first < stop && *first != '#')
            break;
        const bool is_marked = (size_t)(stop - at) > length && memcmp(at, mark, length) == 0;
        if (is_marked && (is_blank(at[length]) || at[length] == '-') && !split(w, at + length, stop))
            return line;
        at = stop + (stop < end);
    }
    return 0;
}

char **slurm_directives(const char *script, size_t bytes, const char *mark, uint32_t *bad_line_out)
{
    struct words size = {0};
    *bad_line_out = scan(&size, script, script + bytes, mark);
    if (*bad_line_out)
        return NULL;
    char **vector = calloc((size.count + 1) * sizeof *vector + size.bytes, 1);
    if (vector)
        scan(&(struct words){.next = vector, .text = (char *)(vector + size.count + 1)}, script, script + bytes, mark);
    return vector;
}
