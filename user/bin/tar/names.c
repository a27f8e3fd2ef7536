/* Names of members, and the patterns that select them. */
#include "tar_command.h"

#include <fnmatch.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

void names_add(struct names *names, const char *name)
{
    names->at = grown(names->at, names->count, sizeof *names->at);
    names->at[names->count++] = allocated(strdup(name));
}

void names_add_path(struct names *names, const char *path)
{
    names_add(names, path);
    char *copy = names->at[names->count - 1];
    for (size_t length = strlen(copy); length > 1 && copy[length - 1] == '/';)
        copy[--length] = 0;
}

/* A line ends with LF, CRLF or a zero byte. */
void names_add_lines(struct names *names, const char *file)
{
    FILE *in = strcmp(file, "-") == 0 ? stdin : fopen(file, "r");
    char *text = NULL;
    size_t capacity = 0;
    while (in && getdelim(&text, &capacity, 0, in) > 0) {
        const size_t mark_bytes = strlen(BYTE_ORDER_MARK);
        char *rest = text + (strncmp(text, BYTE_ORDER_MARK, mark_bytes) == 0 ? mark_bytes : 0);
        for (char *line = strsep(&rest, "\n"); line; line = strsep(&rest, "\n")) {
            if (*line && line[strlen(line) - 1] == '\r')
                line[strlen(line) - 1] = 0;
            if (*line)
                names_add_path(names, line);
        }
    }
    if (!in || !feof(in))
        err(1, "%s", file);
    free(text);
    if (in != stdin)
        fclose(in);
}

static bool matches(const char *pattern, const char *name, int flags)
{
    const size_t length = strlen(pattern);
    return (strncmp(pattern, name, length) == 0 && (!name[length] || name[length] == '/')) ||
           fnmatch(pattern, name, flags | FNM_LEADING_DIR) == 0;
}

bool name_matches(const char *pattern, const char *name)
{
    return matches(pattern, name, FNM_PATHNAME);
}

static bool matches_any_tail(const char *pattern, const char *name)
{
    for (const char *at = name; *at; at++)
        if ((at == name || at[-1] == '/') && matches(pattern, at, 0))
            return true;
    return false;
}

bool name_is_excluded(const char *name, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (matches_any_tail(settings.excluded.at[i], name))
            return true;
    return false;
}

const char *name_inside(const char *name)
{
    static bool has_warned;
    const char *inside = name + strspn(name, "/");
    for (const char *at = inside; *at;) {
        const size_t length = strcspn(at, "/");
        const bool is_parent = length == 2 && at[0] == '.' && at[1] == '.';
        at += length + strspn(at + length, "/");
        if (is_parent)
            inside = at;
    }
    if (inside != name && !has_warned) {
        warnx("removing leading '%.*s' from member names", (int)(inside - name), name);
        has_warned = true;
    }
    return inside;
}
