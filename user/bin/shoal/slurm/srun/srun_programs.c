/* The file of --multi-prog. A line has ranks, such as 0,2-5 or *, and their command. In the command, %t is the rank and
 * %o its position among the line's ranks. Single quotes and backslashes protect text. The first line that fits counts.
 */
#include "srun.h"

#include <base/saved_text.h>
#include <base/vector.h>
#include <ctype.h>

#include "slurm/submit/submit.h"

#define BLANKS " \t"

struct program_line {
    const char *ranks, *command;
};
static VECTOR(struct program_line) lines;

/* False: the list is invalid here, or has ended. */
static bool next_range(const char **list, unsigned long *first, unsigned long *last)
{
    char *end;
    if (!isdigit((unsigned char)**list))
        return false;
    *first = *last = strtoul(*list, &end, 10);
    if (end[0] == '-' && isdigit((unsigned char)end[1]))
        *last = strtoul(end + 1, &end, 10);
    if (*last < *first || *last >= JOB_TASKS_MAX)
        return false;
    *list = end + (*end == ',');
    return true;
}

/* Writes each word and a zero byte. Returns their number, or 0 if a quote is not closed. */
static size_t expand(const char *at, uint32_t rank, uint32_t offset, FILE *out)
{
    size_t count = 0;
    bool is_quoted = false;
    for (;; count++) {
        at += strspn(at, BLANKS);
        if (!*at)
            break;
        for (; *at && (is_quoted || !strchr(BLANKS, *at)); at++) {
            if (*at == '\'')
                is_quoted = !is_quoted;
            else if (!is_quoted && *at == '%' && (at[1] == 't' || at[1] == 'o'))
                fprintf(out, "%u", *++at == 't' ? rank : offset);
            else
                fputc(!is_quoted && *at == '\\' && at[1] ? *++at : *at, out);
        }
        fputc(0, out);
    }
    return is_quoted ? 0 : count;
}

/* A backslash at a line's end continues it. */
const char *programs_read(const char *path)
{
    size_t bytes;
    const char *saved = slurm_read_file(fopen(path, "r"), path, &bytes);
    char *text = resize(NULL, 2 * bytes + 1);
    text[saved_to_utf8(saved, bytes, text)] = 0;
    for (char *at = text;; at += 2) {
        at = strchr(at, '\\');
        if (!at || !at[1])
            break;
        if (at[1] == '\r' || at[1] == '\n')
            memset(at, ' ', at[1] == '\r' && at[2] == '\n' ? 3 : 2);
    }
    return text + saved_utf8_mark(text, strlen(text));
}

uint32_t programs_parse(const char *path, const char *text)
{
    unsigned long first, last, tasks = 0;
    for (char **line = split_list(text, "\r\n"); *line; line++) {
        char *command = *line + strspn(*line, BLANKS);
        const char *ranks = strsep(&command, BLANKS), *rest = ranks;
        if (!ranks[0] || ranks[0] == '#')
            continue;
        while (next_range(&rest, &first, &last))
            if (last >= tasks)
                tasks = last + 1;
        if (*rest && strcmp(ranks, "*") != 0)
            slurm_die("%s: invalid ranks '%.60s'", path, ranks);
        FILE *out = collect_begin();
        if (!command || !expand(command, 0, 0, out))
            slurm_die("%s: the line for %s has no program, or an unterminated quote", path, ranks);
        (void)collect_end(out);
        *VECTOR_ADD(&lines, resize) = (struct program_line){ranks, command};
    }
    return (uint32_t)tasks;
}

static _Noreturn void lacks_program(uint32_t rank)
{
    slurm_die("the file of --multi-prog has no program for task %u", rank);
}

static const char *command_of(uint32_t rank, uint32_t *offset_out)
{
    unsigned long first, last;
    for (size_t i = 0; i < lines.count; i++) {
        const char *rest = lines.at[i].ranks;
        *offset_out = rank;
        if (*rest == '*')
            return lines.at[i].command;
        for (unsigned long before = 0; next_range(&rest, &first, &last); before += last - first + 1) {
            *offset_out = (uint32_t)(before + rank - first);
            if (rank >= first && rank <= last)
                return lines.at[i].command;
        }
    }
    lacks_program(rank);
}

/* A file can have a line for each rank, so it is read once, and not for each rank. */
void programs_check(void)
{
    uint32_t *reach = memset(resize(NULL, step.tasks * sizeof *reach), 0, step.tasks * sizeof *reach);
    unsigned long first, last; /* `reach` has the end of the longest range that begins at a rank */
    for (size_t i = 0; i < lines.count; i++) {
        const char *rest = lines.at[i].ranks;
        if (*rest == '*')
            reach[0] = step.tasks;
        while (next_range(&rest, &first, &last))
            if (first < step.tasks && last >= reach[first])
                reach[first] = (uint32_t)last + 1;
    }
    for (uint32_t rank = 0, end = 0; rank < step.tasks; rank++) {
        if (reach[rank] > end)
            end = reach[rank];
        if (rank >= end)
            lacks_program(rank);
    }
    free(reach);
}

char **programs_words(uint32_t rank, char **arguments)
{
    static char **words;
    uint32_t offset;
    size_t more = 0;
    const char *command = command_of(rank, &offset);
    FILE *out = collect_begin();
    const size_t count = expand(command, rank, offset, out);
    char *word = (char *)collect_end(out);
    while (arguments[more])
        more++;
    words = resize(words, (count + more + 1) * sizeof *words);
    for (size_t i = 0; i < count; i++, word += strlen(word) + 1)
        words[i] = word;
    memcpy(words + count, arguments, (more + 1) * sizeof *words);
    return words;
}
