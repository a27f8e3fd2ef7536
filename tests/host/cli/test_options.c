/* The option parser. */
#include <cli/options.h>
#include <stdlib.h>
#include <test/check.h>

static char seen[512];

static void note(const char *before, const char *text)
{
    snprintf(seen + strlen(seen), sizeof seen - strlen(seen), "%s%s", before, text);
}

static bool note_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (value && strcmp(value, "bad") == 0)
        return cli_fail(p, "%s is bad", p->option);
    note(" ", option->name ? option->name : p->option);
    if (value)
        note("=", value);
    return true;
}

static const struct cli_option shared[] = {
    CLI_CALL("output", 'o', CLI_VALUE, note_option, NULL),
    CLI_CALL("overlap", 0, CLI_NO_VALUE, note_option, NULL),
    CLI_END,
};

static const struct cli_option slurm[] = {
    CLI_CALL("ntasks-per-node", 0, CLI_VALUE, note_option, NULL), CLI_CALL("ntasks", 'n', CLI_VALUE, note_option, NULL),
    CLI_CALL("label", 'l', CLI_NO_VALUE, note_option, NULL),      CLI_CALL(NULL, 'X', CLI_NO_VALUE, note_option, NULL),
    CLI_CALL("kill", 'K', CLI_OPTIONAL_VALUE, note_option, NULL), CLI_MORE(shared),
};

/* The options in order and each operand in brackets, or "refused: " and the error. */
static const char *parse_with(struct cli_parser p, const struct cli_option *options, const char *line)
{
    static char text[256];
    char *words[32] = {0}, *before[32];
    size_t count = 0;
    snprintf(text, sizeof text, "%s", line);
    for (char *word = strtok(text, " "); word; word = strtok(NULL, " "))
        words[count++] = word;
    memcpy(before, words, sizeof words);
    seen[0] = seen[1] = 0;
    if (cli_parse(&p, options, words)) {
        CHECK(!p.operands[p.count]);
        for (int i = 0; i < p.count; i++) {
            note(i == p.separator ? " -- [" : " [", p.operands[i]);
            note("", "]");
        }
    } else {
        snprintf(seen, sizeof seen, " refused: %s", p.error);
    }
    CHECK(memcmp(before, words, sizeof words) == 0);
    free(p.operands);
    return seen + 1;
}

static const char *parse(unsigned rules, const char *line)
{
    return parse_with((struct cli_parser){.rules = rules, .max = CLI_ANY}, slurm, line);
}

static void test_spellings_of_a_value(void)
{
    static const char *const lines[] = {"--ntasks=4", "--ntasks 4", "-n4", "-n 4"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        CHECK_STRING(parse(0, lines[i]), "ntasks=4");
    CHECK_STRING(parse(0, "--output= a"), "output= [a]");
    CHECK_STRING(parse(0, "--output=a=b -o=c"), "output=a=b output==c");
    CHECK_STRING(parse(0, "-n -5 --output -- -o --label"), "ntasks=-5 output=-- output=--label");
    CHECK_STRING(parse(0, "--kill 0 --kill=1 -K 2 -K3"), "kill kill=1 kill kill=3 [0] [2]");
}

static void test_grouped_letters(void)
{
    CHECK_STRING(parse(0, "-lX"), "label -X");
    CHECK_STRING(parse(0, "-Xln 2 -lnl"), "-X label ntasks=2 label ntasks=l");
}

static void test_where_options_end(void)
{
    CHECK_STRING(parse(0, ""), "");
    CHECK_STRING(parse(0, "7 - -l 8"), "label [7] [-] [8]");
    CHECK_STRING(parse(0, "a -- -l -- b"), "[a] -- [-l] [--] [b]");
    CHECK_STRING(parse(CLI_OPTIONS_FIRST, "-n2 ls -l -- --x"), "ntasks=2 [ls] [-l] [--] [--x]");
    CHECK_STRING(parse(CLI_OPTIONS_FIRST, "-l -- -l"), "label -- [-l]");
}

static void test_errors_name_the_option(void)
{
    CHECK_STRING(parse(0, "a --nodes=2"), "refused: unknown option --nodes");
    CHECK_STRING(parse(0, "-ntasks -q"), "refused: unknown option -q");
    CHECK_STRING(parse(0, "-lq"), "refused: unknown option -q in -lq");
    CHECK_STRING(parse(0, "-l\xc3\xa9"), "refused: unknown option -l\xc3\xa9");
    CHECK_STRING(parse(0, "--output"), "refused: --output needs a value");
    CHECK_STRING(parse(0, "-ln"), "refused: -n needs a value");
    CHECK_STRING(parse(0, "--label=no"), "refused: --label takes no value");
    CHECK_STRING(parse(0, "-lobad"), "refused: -o is bad");
}

static void test_abbreviations_only_on_request(void)
{
    CHECK_STRING(parse(0, "--out=x"), "refused: unknown option --out");
    CHECK_STRING(parse(CLI_ABBREVIATIONS, "--out=x --ntasks 1 --ntasks- 2"), "output=x ntasks=1 ntasks-per-node=2");
    CHECK_STRING(parse(CLI_ABBREVIATIONS, "--o"), "refused: --o is ambiguous: --output or --overlap");
    CHECK_STRING(parse(CLI_ABBREVIATIONS, "--=x"), "refused: unknown option --");
}

static void test_operands_with_dashes(void)
{
    const struct cli_parser key = {.rules = CLI_DASH_OPERANDS, .min = 1, .max = 1};
    CHECK_STRING(parse(CLI_SHORT_OPERANDS, "-5 -l"), "label [-5]");
    CHECK_STRING(parse(CLI_SHORT_OPERANDS, "--x"), "refused: unknown option --x");
    CHECK_STRING(parse_with(key, slurm, "--x --label"), "label [--x]");
    CHECK_STRING(parse_with(key, slurm, "--label --label"), "label [--label]");
    CHECK_STRING(parse_with(key, slurm, "--"), "[--]");
    CHECK_STRING(parse_with(key, slurm, "-- --label"), "-- [--label]");
    CHECK_STRING(parse_with(key, slurm, "--lable key"), "refused: unknown option --lable");
}

static void test_number_of_operands(void)
{
    const struct cli_parser two = {.min = 1, .max = 2};
    CHECK_STRING(parse_with(two, NULL, ""), "refused: ");
    CHECK_STRING(parse_with(two, NULL, "a b"), "[a] [b]");
    CHECK_STRING(parse_with(two, NULL, "a b c"), "refused: unexpected argument 'c'");
}

static void test_stored_values(void)
{
    bool flag = false;
    const char *text = NULL;
    uint64_t small = 0, large = 0;
    const struct cli_parser p = {0};
    const struct cli_option options[] = {
        CLI_FLAG("flag", 0, &flag),
        CLI_TEXT("text", 0, &text),
        CLI_NUMBER("small", 's', &small, 1, 60),
        CLI_NUMBER("large", 0, &large, 0, UINT64_MAX),
        CLI_OTHERS(note_option, NULL),
    };
    CHECK_STRING(parse_with(p, options, "--flag --text a --text=b -s60 --large 18446744073709551615"), "");
    CHECK(flag && strcmp(text, "b") == 0 && small == 60 && large == UINT64_MAX);
    CHECK_STRING(parse_with(p, options, "-s 61"), "refused: -s: '61' is not a number from 1 to 60");
    CHECK_STRING(parse_with(p, options, "--large="), "refused: --large: '' is not a number");
    CHECK_STRING(parse_with(p, options, "--large=-1"), "refused: --large: '-1' is not a number");
    CHECK_STRING(parse_with(p, options, "--large=18446744073709551616"),
                 "refused: --large: '18446744073709551616' is not a number");
    CHECK_STRING(parse_with(p, options, "--a=1 --b 2 --c"), "--a=1 --b=2 --c=");
}

int main(void)
{
    RUN(test_spellings_of_a_value);
    RUN(test_grouped_letters);
    RUN(test_where_options_end);
    RUN(test_errors_name_the_option);
    RUN(test_abbreviations_only_on_request);
    RUN(test_operands_with_dashes);
    RUN(test_number_of_operands);
    RUN(test_stored_values);
    return 0;
}
