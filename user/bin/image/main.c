/* Parses the arguments of `image`. */
#include "command.h"

#include <cli/json.h>

static const char usage_text[] =
    "usage: image list [--json]\n"
    "       image remove NAME...\n"
    "       image prune\n"
    "       image import NAME [FILE]\n"
    "       image run [--env NAME=VALUE] [--entrypoint PROGRAM] [--directory PATH] [--user USER] NAME [ARG...]\n";

int usage(void)
{
    fputs(usage_text, stderr);
    return STATUS_USAGE;
}

static int image_command_line(int argc, char **argv)
{
    const char *verb = argc > 1 ? argv[1] : "list";
    if (strcmp(verb, "run") == 0)
        return run_command(argv + 2);
    if (strcmp(verb, "--help") == 0)
        return fputs(usage_text, stdout) < 0;
    if (strcmp(verb, "import") == 0 && (argc == 3 || argc == 4))
        return import_command(argv[2], argc == 4 && strcmp(argv[3], "-") != 0 ? argv[3] : NULL);
    if (strcmp(verb, "remove") == 0 && argc > 2)
        return remove_command(argv + 2);
    if (strcmp(verb, "prune") == 0 && argc == 2)
        return prune_command();
    if (strcmp(verb, "add") == 0)
        errx(STATUS_USAGE, "images are built on another machine: run `tools/cluster image add` there");
    bool json = json_take_flag(&argc, argv);
    return argc == 1 || (argc == 2 && strcmp(argv[1], "list") == 0) ? list_command(json) : usage();
}

int main(int argc, char **argv)
{
    int status = image_command_line(argc, argv);
    if (fflush(stdout) || ferror(stdout))
        err(1, "standard output");
    return status;
}
