/* Job files (`key = value` lines with `#` comments), and command lines. */
#include <base/saved_text.h>
#include <sched/spec.h>
#include <string.h>

#define BLANKS " \t"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Tracks the open quote. True: `c` opens or closes one. */
static bool is_quote_edge(char c, char *quote)
{
    if (*quote ? c != *quote : c != '\'' && c != '"')
        return false;
    *quote = (char)(*quote ? 0 : c);
    return true;
}

static bool needs_shell(const char *line)
{
    char quote = 0;
    if (line[sched_name_span(line)] == '=' || strncmp(line, "exit ", 5) == 0 || strncmp(line, "exec ", 5) == 0)
        return true;
    for (; *line; line++)
        if (!is_quote_edge(*line, &quote) && quote != '\'' && strchr(quote ? "$`\\" : "|&;<>()$`\\*?[#~!\n", *line))
            return true;
    return false;
}

bool sched_draft_command(struct sched_draft *d, const char *line)
{
    line += strspn(line, BLANKS);
    if (needs_shell(line))
        return sched_draft_add(d, SCHED_ARG, "sh") && sched_draft_add(d, SCHED_ARG, "-c") &&
               sched_draft_add(d, SCHED_ARG, line);
    if (!*line)
        return sched_draft_fail(d, "the command is empty");
    for (char quote = 0; *line; line += strspn(line, BLANKS)) {
        const char *start = line;
        size_t length = 0;
        for (; *line && (quote || !is_blank(*line)); line++)
            if (!is_quote_edge(*line, &quote))
                length++;
        if (quote)
            return sched_draft_fail(d, "the command has an unterminated %c quote", quote);
        char *word = sched_draft_append(d, SCHED_ARG, length);
        if (!word)
            return false;
        for (; start < line; start++)
            if (!is_quote_edge(*start, &quote))
                *word++ = *start;
    }
    return true;
}

/* The length of the blank or no-break space at `at`, or 0. */
static size_t space_at(const char *at, const char *end)
{
    return is_blank(*at) ? 1 : saved_no_break_space(at, (size_t)(end - at));
}

static char *trim(char *text)
{
    const char *end = text + strlen(text);
    while (space_at(text, end))
        text += space_at(text, end);
    char *kept = text;
    for (char *at = text; at < end;) {
        if (space_at(at, end))
            at += space_at(at, end);
        else
            kept = ++at;
    }
    *kept = 0;
    return text;
}

static void cut_comment(char *line)
{
    const char *end = line + strlen(line), *word = line;
    char quote = 0;
    for (char *at = line; *at; at++) {
        if (*at == '\\' && quote != '\'' && at[1]) {
            at++;
        } else if (!is_quote_edge(*at, &quote) && !quote && *at == '#' && at == word) {
            *at = 0;
            return;
        }
        if (space_at(at, end))
            word = at + space_at(at, end);
    }
}

/* Removes one pair of quotes that encloses the whole value. */
static char *unquote(char *value)
{
    char *end = value[0] == '"' || value[0] == '\'' ? strchr(value + 1, value[0]) : NULL;
    if (!end || end[1])
        return value;
    *end = 0;
    return value + 1;
}

/* False: the text has no no-break space. */
static bool make_spaces_plain(char *text)
{
    const char *end = text + strlen(text);
    for (const char *at = text; at < end;) {
        const size_t space = saved_no_break_space(at, (size_t)(end - at));
        *text++ = (char)(space ? ' ' : *at);
        at += space ? space : 1;
    }
    *text = 0;
    return text != end;
}

/* A no-break space stays where it is valid, as in a command or a path. In any other value it is a space. */
static bool read_option(struct sched_draft *d, const char *key, char *value)
{
    struct sched_draft before = *d;
    if (sched_draft_option(d, key, value))
        return true;
    if (!make_spaces_plain(value))
        return false;
    before.blocks = d->blocks; /* the items may have moved */
    before.spec.items = d->spec.items;
    *d = before;
    return sched_draft_option(d, key, value);
}

static bool read_line(struct sched_draft *d, char *line)
{
    line += saved_utf8_mark(line, strlen(line)); /* on any line, since files get concatenated */
    cut_comment(line);
    line = trim(line);
    char *equals = strchr(line, '=');
    if (!equals)
        return !line[0] || sched_draft_fail(d, "expected KEY = VALUE, found '%.60s'", line);
    *equals = 0;
    const char *key = trim(line);
    for (const char *at = key; *at; at++)
        if ((uint8_t)*at > '~')
            return sched_draft_fail(d, "the key has a non-ASCII character (byte 0x%02x)", (uint8_t)*at);
    return read_option(d, key, unquote(trim(equals + 1)));
}

bool sched_draft_file(struct sched_draft *d, char *text, uint32_t bytes, uint32_t *line_out)
{
    *line_out = 0;
    text[bytes] = 0;
    if (strlen(text) != bytes)
        return sched_draft_fail(d, "the file has zero bytes, so it is UTF-16 or binary; save it as UTF-8");
    while (*text) {
        char *end = text + strcspn(text, "\r\n");
        char *next = end + (end[0] != 0) + (end[0] == '\r' && end[1] == '\n');
        *end = 0;
        ++*line_out;
        if (!read_line(d, text))
            return false;
        text = next;
    }
    *line_out = 0;
    return sched_item_next(&d->spec, SCHED_ARG, NULL) || sched_item_next(&d->spec, SCHED_IMAGE, NULL) ||
           sched_draft_fail(d, "there is no `command = ...` line");
}
