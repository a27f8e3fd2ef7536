/* Parses the arguments of `image`. */
#include "command.h"

#include <cli/options.h>

const char usage_text[] =
    "usage: image list [--json]\n"
    "       image remove NAME...\n"
    "       image prune\n"
    "       image default [--all] [NAME | none | --unset]\n"
    "       image login [--rc] NAME [COMMAND]\n"
    "       image reset [ACCOUNT]\n"
    "       image import NAME [FILE]\n"
    "       image build NAME --from BASE [--env NAME=VALUE] [--entrypoint PROGRAM] [--directory PATH]\n"
    "                   [--volume /data/PATH:/inside[:ro]] [COMMAND [ARG...]]\n"
    "       image run [--env NAME=VALUE] [--entrypoint PROGRAM] [--directory PATH] [--user USER]\n"
    "                 [--volume /data/PATH:/inside[:ro]] NAME [ARG...]\n";

static int parse_and_list(char **words)
{
    bool json = false;
    const struct cli_option image_options[] = {CLI_FLAG("json", 0, &json), CLI_END};
    struct cli_parser p = {.max = 1};
    if (!cli_parse(&p, image_options, words) || (p.count && strcmp(p.operands[0], "list") != 0))
        return cli_usage(&p, usage_text);
    return list_command(json);
}

static int parse_and_import(char **words)
{
    struct cli_parser p = {.rules = CLI_DASH_OPERANDS, .min = 1, .max = 2};
    if (!cli_parse(&p, NULL, words))
        return cli_usage(&p, usage_text);
    const char *path = p.operands[1];
    return import_command(p.operands[0], path && strcmp(path, "-") != 0 ? path : NULL);
}

static int parse_default(char **words)
{
    bool all = false, unset = false;
    const struct cli_option image_default_options[] = {CLI_FLAG("all", 0, &all), CLI_FLAG("unset", 0, &unset), CLI_END};
    struct cli_parser p = {.max = 1};
    if (!cli_parse(&p, image_default_options, words))
        return cli_usage(&p, usage_text);
    if (unset && p.count)
        errx(STATUS_USAGE, "--unset takes no name");
    if (unset || p.count)
        return set_default_command(all, p.operands[0]);
    return show_default_command(all);
}

static int parse_login(char **words)
{
    bool runs_rc = false;
    const struct cli_option image_login_options[] = {CLI_FLAG("rc", 0, &runs_rc), CLI_END};
    struct cli_parser p = {.rules = CLI_OPTIONS_FIRST, .min = 1, .max = 2};
    if (!cli_parse(&p, image_login_options, words))
        return cli_usage(&p, usage_text);
    return login_command(p.operands[0], p.operands[1], runs_rc);
}

static int image_command_line(int argc, char **argv)
{
    const char *verb = argc > 1 ? argv[1] : "list";
    if (strcmp(verb, "run") == 0)
        return run_command(argv + 2);
    if (strcmp(verb, "keep") == 0)
        return keep_command(argv + 2);
    if (strcmp(verb, "--help") == 0)
        return fputs(usage_text, stdout) < 0;
    if (strcmp(verb, "build") == 0)
        return build_command(argv + 2);
    if (strcmp(verb, "import") == 0)
        return parse_and_import(argv + 2);
    if (strcmp(verb, "remove") == 0) {
        struct cli_parser p = {.rules = CLI_DASH_OPERANDS, .min = 1, .max = CLI_ANY};
        if (cli_parse(&p, NULL, argv + 2))
            return remove_command(p.operands);
        return cli_usage(&p, usage_text);
    }
    if (strcmp(verb, "default") == 0)
        return parse_default(argv + 2);
    if (strcmp(verb, "login") == 0)
        return parse_login(argv + 2);
    if (strcmp(verb, "reset") == 0) {
        struct cli_parser p = {.max = 1};
        if (cli_parse(&p, NULL, argv + 2))
            return reset_command(p.operands[0]);
        return cli_usage(&p, usage_text);
    }
    if (strcmp(verb, "prune") == 0) {
        struct cli_parser p = {0};
        if (cli_parse(&p, NULL, argv + 2))
            return prune_command();
        return cli_usage(&p, usage_text);
    }
    if (strcmp(verb, "add") == 0)
        errx(STATUS_USAGE,
             "run `tools/cluster image add` on another machine, or extend an image here with `image build`");
    return parse_and_list(argv + 1);
}

int main(int argc, char **argv)
{
    int status = image_command_line(argc, argv);
    if (fflush(stdout) || ferror(stdout))
        err(1, "standard output");
    return status;
}
