/* Lines that were meant as directives. `# SBATCH` and `##SBATCH` are not among them: people disable a line that way. */
#include <ctype.h>
#include <slurm/syntax.h>
#include <string.h>
#include <strings.h>

struct line {
    const char *start, *text, *end; /* `text` follows the indentation */
    uint32_t number;
};

/* The length of a no-break space or a similar character, in UTF-8; 0: `at` has none. */
static size_t odd_space(const char *at)
{
    static const char *const spaces[] = {"\u00a0", "\u2002", "\u2003", "\u2009",
                                         "\u200b", "\u202f", "\u3000", "\ufeff"};
    for (size_t i = 0; (unsigned char)*at >= 0x80 && i < sizeof spaces / sizeof *spaces; i++)
        if (strncmp(at, spaces[i], strlen(spaces[i])) == 0)
            return strlen(spaces[i]);
    return 0;
}

static bool has_text(const struct line *line, const char *text)
{
    for (const char *at = line->text; at < line->end; at++)
        if (strncmp(at, text, strlen(text)) == 0)
            return true;
    return false;
}

/* Start with a zeroed line. It stops where the script may begin to write another script. */
static bool next_line(const char *script, struct line *line)
{
    if (line->end && (!*line->end || (*line->text != '#' && (has_text(line, "<<") || has_text(line, "#!")))))
        return false;
    line->start = line->text = line->end ? line->end + 1 : script;
    line->end = line->start + strcspn(line->start, "\r\n");
    line->number++;
    while (*line->text == ' ' || *line->text == '\t' || odd_space(line->text))
        line->text += odd_space(line->text) ? odd_space(line->text) : 1;
    return true;
}

/* The mark in any letter case, and then an option. */
static bool looks_like_directive(const struct line *line, const char *mark)
{
    if (strncasecmp(line->text, mark, strlen(mark)) != 0)
        return false;
    const char *at = line->text + strlen(mark);
    while (at < line->end && !strchr("-#", *at) && !isalnum((unsigned char)*at))
        at++;
    return *at == '-' && isalpha((unsigned char)at[strspn(at, "-")]);
}

static const char *fault_of(const struct line *line, const char *mark, bool follows_command)
{
    const char *rest = line->text + strlen(mark);
    if (line->number > 1 && line->start[-1] == '\r')
        return "is skipped: the line before it ends with CR instead of LF";
    if (follows_command)
        return "is skipped: it comes after the first command";
    if (line->text != line->start)
        return "is skipped: it is indented";
    if (strncmp(line->text, mark, strlen(mark)) != 0)
        return "is skipped: its first word is not in upper case";
    if (odd_space(rest) || *rest == '\xa0') /* the latter is Latin-1 */
        return "is skipped: a no-break space follows its first word";
    if (!strchr(" \t-", *rest))
        return "is skipped: no space follows its first word";
    for (; rest < line->end && !strchr("#'\"", *rest); rest++)
        if (odd_space(rest))
            return "has a no-break space, which does not separate words";
    return NULL;
}

void slurm_check_directives(const char *script, const char *mark, slurm_directive_fault *report)
{
    bool follows_command = false;
    for (struct line line = {0}; next_line(script, &line);) {
        const char *fault = looks_like_directive(&line, mark) ? fault_of(&line, mark, follows_command) : NULL;
        const char *first = line.start + strspn(line.start, " \t");
        if (fault)
            report(line.number, mark, fault);
        follows_command |= first < line.end && *first != '#';
    }
}

uint32_t slurm_first_directive(const char *script, const char *mark)
{
    for (struct line line = {0}; next_line(script, &line);)
        if (looks_like_directive(&line, mark))
            return line.number;
    return 0;
}
