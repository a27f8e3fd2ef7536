#include <base/assert.h>
#include <cli/options.h>
#include <err.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool cli_fail(struct cli_parser *p, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(p->error, sizeof p->error, format, arguments);
    va_end(arguments);
    return false;
}

int cli_usage(const struct cli_parser *p, const char *usage)
{
    if (p->error[0])
        warnx("%s", p->error);
    fputs(usage, stderr);
    return 2;
}

bool cli_read_number(const char *text, uint64_t *out)
{
    uint64_t value = 0;
    for (const char *at = text; *at; at++) {
        const uint64_t digit = (uint64_t)(*at - '0');
        if (*at < '0' || *at > '9' || value > (UINT64_MAX - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *out = value;
    return *text != 0;
}

bool cli_number(struct cli_parser *p, const char *what, const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
    if (cli_read_number(text, out) && *out >= min && *out <= max)
        return true;
    if (min == 0 && max == UINT64_MAX)
        return cli_fail(p, "%s: '%.40s' is not a number", what, text);
    return cli_fail(p, "%s: '%.40s' is not a number from %llu to %llu", what, text, (unsigned long long)min,
                    (unsigned long long)max);
}

/* ---- tables ---- */

/* `entry`, or the start of the table that it leads to. */
static const struct cli_option *follow(const struct cli_option *entry)
{
    while (entry->more)
        entry = entry->more;
    return entry;
}

#define EACH_OPTION(o, table) for ((o) = follow(table); (o)->name || (o)->letter; (o) = follow((o) + 1))

static const struct cli_option *find_letter(const struct cli_option *table, char letter)
{
    const struct cli_option *o;
    EACH_OPTION(o, table)
    {
        if (o->letter == letter)
            return o;
    }
    return NULL;
}

struct match {
    const struct cli_option *option; /* NULL: none */
    const struct cli_option *rival;  /* another one that the name abbreviates */
};

static struct match find_name(const struct cli_parser *p, const struct cli_option *table, const char *name)
{
    const size_t length = strcspn(name, "=");
    const struct cli_option *o;
    struct match match = {0};
    EACH_OPTION(o, table)
    {
        if (!o->name || !length || strncmp(o->name, name, length) != 0)
            continue;
        if (!o->name[length])
            return (struct match){.option = o};
        if (p->rules & CLI_ABBREVIATIONS)
            match = (struct match){.option = o, .rival = match.option};
    }
    if (!match.option && o->read)
        match.option = o;
    return match;
}

/* ---- options. *at is the option's word, and moves on if the next word is its value. ---- */

static bool store(struct cli_parser *p, const struct cli_option *o, const char *value)
{
    if (o->read)
        return o->read(p, o, value);
    if (o->flag) {
        *o->flag = true;
        return true;
    }
    ASSERT(value && (o->text || o->number));
    if (o->number)
        return cli_number(p, p->option, value, o->min, o->max, o->number);
    *o->text = value;
    return true;
}

/* `value`: what the option's own word holds, or NULL. */
static bool take_option(struct cli_parser *p, const struct cli_option *o, const char *value, char *const **at)
{
    if (value && o->value == CLI_NO_VALUE)
        return cli_fail(p, "%s takes no value", p->option);
    if (value || o->value != CLI_VALUE)
        return store(p, o, value);
    if ((*at)[1])
        return store(p, o, *++*at);
    const bool is_other = !o->name && !o->letter;
    if (is_other)
        return store(p, o, "");
    return cli_fail(p, "%s needs a value", p->option);
}

static bool take_name(struct cli_parser *p, const struct cli_option *table, char *const **at)
{
    const char *word = **at, *equals = strchr(word, '=');
    const struct match match = find_name(p, table, word + 2);
    snprintf(p->option, sizeof p->option, "%.*s", (int)strcspn(word, "="), word);
    if (!match.option)
        return cli_fail(p, "unknown option %s", p->option);
    if (match.rival)
        return cli_fail(p, "%s is ambiguous: --%s or --%s", p->option, match.rival->name, match.option->name);
    return take_option(p, match.option, equals ? equals + 1 : NULL, at);
}

static bool take_letters(struct cli_parser *p, const struct cli_option *table, char *const **at)
{
    const char *word = **at;
    for (const char *letter = word + 1; *letter; letter++) {
        const struct cli_option *o = find_letter(table, *letter);
        const bool is_ascii = (unsigned char)*letter < 0x80;
        if (!o && (letter == word + 1 || !is_ascii))
            return cli_fail(p, "unknown option %.60s", word);
        if (!o)
            return cli_fail(p, "unknown option -%c in %.60s", *letter, word);
        snprintf(p->option, sizeof p->option, "-%c", *letter);
        if (o->value != CLI_NO_VALUE)
            return take_option(p, o, letter[1] ? letter + 1 : NULL, at);
        if (!store(p, o, NULL))
            return false;
    }
    return true;
}

/* ---- words ---- */

static bool looks_like_option(const char *word)
{
    return word[0] == '-' && word[1];
}

static bool is_operand(const struct cli_parser *p, const struct cli_option *table, char *const *at)
{
    const char *word = *at;
    if (!looks_like_option(word))
        return true;
    if (word[1] != '-')
        return (p->rules & CLI_SHORT_OPERANDS) && !find_letter(table, word[1]);
    if (!(p->rules & CLI_LONG_OPERANDS))
        return false;
    const bool is_last = !at[1];
    if (!word[2])
        return is_last;
    return (is_last && p->count < p->min) || !find_name(p, table, word + 2).option;
}

/* Returns the words after the last option, or NULL after an error. */
static char *const *take_options(struct cli_parser *p, const struct cli_option *table, char *const *at)
{
    for (; *at; at++) {
        if (is_operand(p, table, at)) {
            if (looks_like_option(*at) && !p->error[0])
                (void)cli_fail(p, "unknown option %.60s", *at);
            if (p->rules & CLI_OPTIONS_FIRST)
                break;
            p->operands[p->count++] = *at;
        } else if (strcmp(*at, "--") == 0) {
            p->separator = p->count;
            return at + 1;
        } else if (!((*at)[1] == '-' ? take_name(p, table, &at) : take_letters(p, table, &at))) {
            return NULL;
        }
    }
    return at;
}

bool cli_parse(struct cli_parser *p, const struct cli_option *options, char *const *words)
{
    static const struct cli_option none = CLI_END;
    size_t total = 0;
    ASSERT(p->min <= p->max);
    while (words[total])
        total++;
    p->count = 0;
    p->separator = -1;
    p->error[0] = 0;
    p->operands = calloc(total + 1, sizeof *p->operands);
    if (!p->operands)
        return cli_fail(p, "out of memory");
    char *const *rest = take_options(p, options ? options : &none, words);
    if (!rest)
        return false;
    while (*rest)
        p->operands[p->count++] = *rest++;
    if (p->count > p->max && !p->error[0])
        return cli_fail(p, "unexpected argument '%.60s'", p->operands[p->max]);
    return p->count >= p->min && p->count <= p->max;
}
