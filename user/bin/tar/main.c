/* The options of tar. */
#include "tar_command.h"

#include <base/vector.h>
#include <cli/options.h>
#include <fcntl.h>
#include <shoal/files.h>
#include <stdarg.h>
#include <unistd.h>

#define USAGE "usage: tar c|x|t [OPTION...] [-f ARCHIVE] [-C DIRECTORY] [FILE...]\n`help tar` lists the options.\n"

struct settings settings = {.file = "-"};
static int exit_status;
static struct scope present; /* after the options that were parsed so far */

void complain(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vwarnx(format, arguments);
    va_end(arguments);
    exit_status = 1;
}

void *allocated(void *memory)
{
    if (!memory)
        errx(1, "out of memory");
    return memory;
}

void *grown(void *array, size_t count, size_t element_bytes)
{
    return allocated(vector_block_with_room(array, element_bytes, count, 1, realloc));
}

void enter_directory(const struct scope *scope)
{
    static const char *entered;
    static int start = -1;
    if (scope->directory == entered)
        return;
    if (start < 0)
        start = open(".", O_PATH | O_CLOEXEC);
    const bool is_absolute = scope->directory && scope->directory[0] == '/';
    if (entered && !is_absolute && fchdir(start) != 0)
        err(1, "cannot return to the first directory");
    if (scope->directory && chdir(scope->directory) != 0)
        err(1, "cannot change to the directory %s", scope->directory);
    entered = scope->directory;
}

/* Adds the operands that have been parsed, and gives all new names the present scope. */
static void take_operands(const struct cli_parser *p)
{
    static int taken;
    static size_t scoped;
    while (taken < p->count)
        names_add_path(&settings.included, p->operands[taken++]);
    present.exclusions = settings.excluded.count;
    for (; scoped < settings.included.count; scoped++) {
        settings.scopes = grown(settings.scopes, scoped, sizeof *settings.scopes);
        settings.scopes[scoped] = present;
    }
}

static bool take_directory(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    char *joined = NULL;
    take_operands(p);
    if (present.directory && value[0] != '/' && asprintf(&joined, "%s/%s", present.directory, value) < 0)
        errx(1, "out of memory");
    present.directory = joined ? joined : value;
    return true;
}

static bool take_no_recursion(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    take_operands(p);
    present.no_recursion = true;
    return true;
}

static bool take_verbose(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    settings.lists |= option->letter == 't';
    settings.verbosity++;
    return true;
}

static bool take_compressor(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    settings.compressor = option->name;
    return true;
}

static bool take_name(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    take_operands(p);
    names_add(option->context, value);
    return true;
}

static bool take_lines(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    take_operands(p);
    names_add_lines(option->context, value);
    return true;
}

static bool print_and_exit(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    fputs(option->context, stdout);
    exit(0);
}

static const struct cli_option tar_options[] = {
    CLI_FLAG("create", 'c', &settings.creates),
    CLI_FLAG("extract", 'x', &settings.extracts),
    CLI_CALL("list", 't', CLI_NO_VALUE, take_verbose, NULL),
    CLI_CALL("verbose", 'v', CLI_NO_VALUE, take_verbose, NULL),
    CLI_TEXT("file", 'f', &settings.file),
    CLI_CALL("directory", 'C', CLI_VALUE, take_directory, NULL),
    CLI_CALL("files-from", 'T', CLI_VALUE, take_lines, &settings.included),
    CLI_CALL("exclude-from", 'X', CLI_VALUE, take_lines, &settings.excluded),
    CLI_CALL("exclude", 0, CLI_VALUE, take_name, &settings.excluded),
    CLI_CALL("gzip", 'z', CLI_NO_VALUE, take_compressor, NULL),
    CLI_CALL("bzip2", 'j', CLI_NO_VALUE, take_compressor, NULL),
    CLI_CALL("xz", 'J', CLI_NO_VALUE, take_compressor, NULL),
    CLI_FLAG("auto-compress", 'a', &settings.auto_compress),
    CLI_FLAG("dereference", 'h', &settings.dereference),
    CLI_CALL("no-recursion", 0, CLI_NO_VALUE, take_no_recursion, NULL),
    CLI_FLAG("sparse", 'S', &settings.sparse),
    CLI_FLAG("to-stdout", 'O', &settings.to_stdout),
    CLI_NUMBER("strip-components", 0, &settings.strip_components, 0, UINT64_MAX),
    CLI_FLAG("keep-old-files", 'k', &settings.keep_old),
    CLI_FLAG("overwrite", 0, &settings.overwrite),
    CLI_FLAG("touch", 'm', &settings.touch),
    CLI_FLAG("numeric-owner", 0, &settings.numeric_owner),
    CLI_FLAG("no-same-owner", 'o', &settings.no_same_owner),
    CLI_FLAG("same-permissions", 'p', &settings.same_permissions),
    CLI_FLAG("no-same-permissions", 0, &settings.no_same_permissions),
    CLI_FLAG("xattrs", 0, &settings.xattrs),
    CLI_FLAG("no-xattrs", 0, &settings.no_xattrs),
    CLI_CALL("help", 0, CLI_NO_VALUE, print_and_exit, USAGE),
    CLI_CALL("version", 0, CLI_NO_VALUE, print_and_exit, "tar (Shoal) " ARCHIVE_VERSION_STRING "\n"),
    CLI_END,
};

static bool takes_value(char letter)
{
    const struct cli_option *option = tar_options;
    while (option->name && option->letter != letter)
        option++;
    return option->value == CLI_VALUE;
}

/* Turns `xfC ARCHIVE DIRECTORY` into `-x -f ARCHIVE -C DIRECTORY`. */
static char **with_dashes(char **words)
{
    static struct names result;
    if (!*words || **words == '-')
        return words;
    for (const char *letter = *words++; *letter; letter++) {
        names_add(&result, (char[]){'-', *letter, 0});
        if (takes_value(*letter) && !*words)
            errx(1, "-%c needs a value", *letter);
        if (takes_value(*letter))
            names_add(&result, *words++);
    }
    while (*words)
        names_add(&result, *words++);
    result.at = grown(result.at, result.count, sizeof *result.at);
    result.at[result.count] = NULL;
    return result.at;
}

/* GNU tar refuses an option after the last name. Scripts of earlier releases rely on it applying to all names. */
static bool apply_late_options(struct cli_parser *p)
{
    const struct scope last = settings.scopes[settings.included.count - 1];
    if (last.directory && last.directory != present.directory)
        return cli_fail(p, "no name follows the last -C");
    for (struct scope *s = settings.scopes; s < settings.scopes + settings.included.count; s++) {
        if (!last.directory)
            s->directory = present.directory;
        if (last.exclusions != present.exclusions)
            s->exclusions = present.exclusions;
        s->no_recursion |= present.no_recursion && !last.no_recursion;
    }
    if (settings.extracts && settings.scopes[0].directory != present.directory)
        return cli_fail(p,
                        "-x extracts into one directory; put -C before all names, or run tar once for each directory");
    return true;
}

static bool parse(struct cli_parser *p, char **words)
{
    if (!cli_parse(p, tar_options, with_dashes(words)))
        return false;
    take_operands(p);
    if (settings.creates + settings.extracts + settings.lists != 1)
        return cli_fail(p, "give exactly one of -c, -x and -t");
    if (settings.included.count)
        return apply_late_options(p);
    return !settings.creates || cli_fail(p, "name the files for the archive");
}

int main(int argc, char **argv)
{
    static struct cli_parser parser = {.rules = CLI_ABBREVIATIONS, .max = CLI_ANY};
    if (!parse(&parser, argv + 1)) {
        (void)cli_usage(&parser, USAGE);
        return 1;
    }
    stream_open();
    if (settings.creates) {
        create_archive();
    } else {
        enter_directory(&present);
        read_archive();
    }
    stream_close();
    return exit_status;
}
