/* Runs `hw` or `disk`, according to the name that the program was called by. */
#include "commands.h"

#include <cli/json.h>
#include <errno.h>
#include <os/startup.h>
#include <stdarg.h>
#include <string.h>

static bool is_disk;

static const char *usage_text(void)
{
    return is_disk ? "usage: disk [list] [--json]\n       disk init [--yes] DISK|SERIAL\n"
                   : "usage: hw [--json]\n       hw test [--json] [HOST]\n";
}

int usage(void)
{
    fputs(usage_text(), stderr);
    return 2;
}

int fail(const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(stdout);
    fprintf(stderr, "%s: %s\n", is_disk ? "disk" : "hw", text);
    return 1;
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/');
    is_disk = strcmp(slash ? slash + 1 : argv[0], "disk") == 0;
    if (argc == 2 && strcmp(argv[1], "--help") == 0)
        return fputs(usage_text(), stdout) == EOF;
    if (!os_startup_handle(STARTUP_SUPERVISOR))
        return fail("permission denied: this needs an admin shell on the node itself");
    bool json = json_take_flag(&argc, argv);
    const bool is_test = argc > 1 && strcmp(argv[1], "test") == 0;
    int status = is_disk ? disk_run(argc, argv, json) : is_test ? test_run(argc, argv, json) : hw_run(argc, json);
    return fflush(stdout) == 0 && !ferror(stdout) ? status : fail("cannot write the output: %s", strerror(errno));
}
