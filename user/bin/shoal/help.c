/* help: shows the pages in /share/help. The manual's command reference is generated from the same pages.
 *
 * A page starts with "# TITLE". Each command has "== NAME", "usage: ..." lines, a one-line summary, any further lines
 * of text, and "$ EXAMPLE" lines. A test runs every example, in order. */
#include "shoal.h"

#include <abi/mounts.h>
#include <dirent.h>
#include <shoal/mounts.h>
#include <stdio.h>
#include <string.h>

#define PAGES         "/share/help"
#define TITLE_COLUMNS 22
#define LINE_COLUMNS  79

enum line_kind { LINE_TITLE, LINE_NAME, LINE_USAGE, LINE_EXAMPLE, LINE_SUMMARY, LINE_DETAIL };

struct reader {
    void (*show)(struct reader *r, enum line_kind kind, const char *text);
    const char *wanted;
    char command[32];
    bool has_summary, found;
    size_t column;
};

/* The names alone, a line per page, so that all fit on a 24-line console. */
static void show_names(struct reader *r, enum line_kind kind, const char *text)
{
    bool wraps = kind == LINE_NAME && r->column + 1 + strlen(text) > LINE_COLUMNS;
    if (kind == LINE_TITLE || wraps) {
        printf("%s%-*s", r->column ? "\n" : "", TITLE_COLUMNS, wraps ? "" : text);
        r->column = TITLE_COLUMNS;
    }
    if (kind == LINE_NAME) {
        printf(" %s", text);
        r->column += 1 + strlen(text);
    }
}

static void show_overview(struct reader *r, enum line_kind kind, const char *text)
{
    if (kind == LINE_TITLE)
        puts(text);
    else if (kind == LINE_SUMMARY)
        printf("  %-11s %s\n", r->command, text);
}

static void show_examples(struct reader *r, enum line_kind kind, const char *text)
{
    if (kind == LINE_EXAMPLE)
        puts(text);
}

static void show_command(struct reader *r, enum line_kind kind, const char *text)
{
    if (kind == LINE_TITLE || kind == LINE_NAME || strcmp(r->command, r->wanted) != 0)
        return;
    r->found = true;
    printf("%s%s\n", kind == LINE_USAGE ? "" : kind == LINE_EXAMPLE ? "    for example:  " : "    ", text);
}

static void read_line(struct reader *r, const char *line)
{
    static const char *const prefixes[] = {"# ", "== ", "usage: ", "$ "};
    for (enum line_kind kind = LINE_TITLE; kind <= LINE_EXAMPLE; kind++) {
        size_t length = strlen(prefixes[kind]);
        if (strncmp(line, prefixes[kind], length) != 0)
            continue;
        if (kind == LINE_NAME) {
            snprintf(r->command, sizeof r->command, "%s", line + length);
            r->has_summary = false;
        }
        r->show(r, kind, line + length);
        return;
    }
    r->show(r, r->has_summary ? LINE_DETAIL : LINE_SUMMARY, line);
    r->has_summary = true;
}

static bool read_page(struct reader *r, const char *path)
{
    char line[512];
    FILE *page = fopen(path, "r");
    if (!page)
        return false;
    while (fgets(line, sizeof line, page)) {
        line[strcspn(line, "\n")] = 0;
        if (line[0])
            read_line(r, line);
    }
    fclose(page);
    return true;
}

/* The bundle lists its files sorted by name, which is the order of the pages. */
static bool read_pages(struct reader *r)
{
    const char *folder = shoal_root() ? MOUNT_OUTSIDE PAGES : PAGES;
    DIR *pages = opendir(folder);
    if (!pages)
        return false;
    bool read = true;
    for (struct dirent *page = readdir(pages); read && page; page = readdir(pages)) {
        char path[sizeof MOUNT_OUTSIDE PAGES + sizeof page->d_name];
        snprintf(path, sizeof path, "%s/%s", folder, page->d_name);
        read = page->d_name[0] == '.' || read_page(r, path);
    }
    closedir(pages);
    return read;
}

int help_run(int argc, char **argv)
{
    bool all = false, examples = false;
    const struct cli_option help_options[] = {CLI_FLAG("all", 0, &all), CLI_FLAG("examples", 0, &examples), CLI_END};
    if (!parse_words(argv + 1, help_options, 0, 0, 1) || all + examples + parsed.count > 1)
        return usage();
    struct reader r = {.show = show_names, .wanted = parsed.operands[0]};
    if (all)
        r.show = show_overview;
    else if (examples)
        r.show = show_examples;
    else if (r.wanted)
        r.show = show_command;
    if (!read_pages(&r))
        return fail("cannot read %s", PAGES);
    if (r.show == show_command && !r.found)
        return fail("no help page for %s; try `%s --help`, or `help` for the list", r.wanted, r.wanted);
    if (r.show == show_names)
        puts("\n\n`help COMMAND` shows usage and examples; `help --all` summarizes each command.\n"
             "Tab completes, Ctrl-C interrupts, Ctrl-D ends input.");
    return 0;
}
