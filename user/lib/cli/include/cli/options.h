/* The option parser of Shoal's commands.
 *
 *   --name VALUE, --name=VALUE, -n VALUE, -nVALUE   a value may be empty or begin with a dash; the last one counts
 *   -abc, -abn VALUE                                grouped letters
 *   --                                              all further words are operands; so is `-` anywhere
 *
 * Options and operands may alternate. getopt_long() does not serve here: it always accepts abbreviations, also of
 * --accept-data-loss, reorders the words that events record, and refuses the keys and names that begin with a dash.
 *
 * Name a table COMMAND_options or COMMAND_VERB_options: a test looks for each of its options in `help COMMAND`. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cli_parser;
struct cli_option;

/* An optional value is part of the option's word: --name=VALUE or -nVALUE. */
enum cli_value { CLI_NO_VALUE, CLI_VALUE, CLI_OPTIONAL_VALUE };

/* Runs for each use of an option. `value` is NULL if there is none. Returns true, or the result of cli_fail(). */
typedef bool cli_reader(struct cli_parser *p, const struct cli_option *option, const char *value);

struct cli_option {
    const char *name; /* without dashes; NULL: it has only a letter */
    char letter;      /* 0: it has only a name */
    enum cli_value value;
    bool *flag;
    const char **text;
    uint64_t *number, min, max;
    cli_reader *read;
    void *context;                 /* for `read` */
    const struct cli_option *more; /* in the last entry */
};

/* clang-format off */
#define CLI_FLAG(n, l, out)              {.name = (n), .letter = (l), .flag = (out)}
#define CLI_TEXT(n, l, out)              {.name = (n), .letter = (l), .value = CLI_VALUE, .text = (out)}
#define CLI_NUMBER(n, l, out, low, high) {.name = (n), .letter = (l), .value = CLI_VALUE, .number = (out), .min = (low), .max = (high)}
#define CLI_CALL(n, l, takes, reader, c) {.name = (n), .letter = (l), .value = (takes), .read = (reader), .context = (c)}

/* A table ends with one of these. CLI_MORE continues it in another table. CLI_OTHERS passes every other long option
 * to a reader, with its value or else "". */
#define CLI_END               {.name = NULL}
#define CLI_MORE(table)       {.more = (table)}
#define CLI_OTHERS(reader, c) {.value = CLI_VALUE, .read = (reader), .context = (c)}
/* clang-format on */

enum cli_rule {
    CLI_OPTIONS_FIRST = 1,  /* the first operand ends the options, for commands that take a command line */
    CLI_ABBREVIATIONS = 2,  /* a name may be cut short while it stays unique */
    CLI_SHORT_OPERANDS = 4, /* -5 or -x is an operand unless its first letter is an option */
    /* --x is an operand unless it is an option. So is the last word if it is `--`, or if an operand is missing. */
    CLI_LONG_OPERANDS = 8,
    CLI_DASH_OPERANDS = CLI_SHORT_OPERANDS | CLI_LONG_OPERANDS,
};

#define CLI_ANY INT_MAX

struct cli_parser {
    unsigned rules; /* enum cli_rule */
    int min, max;   /* operands */

    char **operands; /* allocated; ends with NULL */
    int count;
    int separator;   /* the number of operands before the `--` that ended the options; -1: none did */
    char option[64]; /* for readers: the current option as it was typed, without its value */
    /* Why the words were refused; empty if operands are missing. After a success it names the first operand that looks
     * like an option, for callers that go on to refuse the operands. */
    char error[400];
};

/* `words` follow the command's name, end with NULL, and stay unchanged. `options` may be NULL. */
bool cli_parse(struct cli_parser *p, const struct cli_option *options, char *const *words);

/* Sets p->error and returns false. */
bool cli_fail(struct cli_parser *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints "PROGRAM: ERROR", if there is an error, and `usage` on standard error. Returns the exit status, 2. */
int cli_usage(const struct cli_parser *p, const char *usage);

/* Decimal digits only. */
bool cli_read_number(const char *text, uint64_t *out);
/* The same within bounds. `what` names the option or operand in p->error. */
bool cli_number(struct cli_parser *p, const char *what, const char *text, uint64_t min, uint64_t max, uint64_t *out);
