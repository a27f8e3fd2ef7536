/* backup: writes the tables, or the whole cluster, to a file or the standard output. */
#include "whole.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct {
    bool is_wanted;
    const char *keep, *since;
} whole;
static char partial[1024];

static void remove_partial(void)
{
    unlink(partial);
}

static int write_backup(const struct control_backup *b, FILE *out)
{
    if (whole.is_wanted) {
        pack_cluster(out, whole.keep, whole.since);
        return 0;
    }
    return control_backup_write(control(), b, out) ? fail("%s", control()->error) : 0;
}

/* Writes to `temporary`, and names `path` in errors. */
static int write_file(const struct control_backup *b, const char *temporary, const char *path)
{
    umask(077); /* a backup holds the keys of the SSH and HTTPS servers */
    FILE *out = fopen(temporary, "wb");
    if (!out)
        return fail("%s: %s", path, strerror(errno));
    int status = write_backup(b, out);
    bool failed = ferror(out);
    return (fclose(out) != 0 || failed) ? fail("%s: %s", path, strerror(errno)) : status;
}

/* An earlier backup under that name stays until the new one is complete. */
static int replace_file(const struct control_backup *b, const char *path)
{
    struct stat existing;
    if (stat(path, &existing) == 0 && !S_ISREG(existing.st_mode))
        return write_file(b, path, path);
    if (snprintf(partial, sizeof partial, "%s.partial", path) >= (int)sizeof partial)
        return fail("%s: %s", path, strerror(ENAMETOOLONG));
    (void)atexit(remove_partial);
    int status = write_file(b, partial, path);
    if (!status && rename(partial, path) != 0)
        status = fail("%s: %s", path, strerror(errno));
    if (!status && !whole.is_wanted)
        printf("%s: backup of revision %llu\n", path, (unsigned long long)b->revision);
    return status;
}

int backup_run(int argc, char **argv)
{
    struct control_backup b = {0};
    bool local = false;
    const struct cli_option backup_options[] = {
        CLI_FLAG("local", 0, &local),       CLI_FLAG("all", 0, &whole.is_wanted),     CLI_TEXT("keep", 0, &whole.keep),
        CLI_TEXT("since", 0, &whole.since), CLI_FLAG("quiet", 0, &progress.is_quiet), CLI_END,
    };
    if (!parse_words(argv + 1, backup_options, 0, 0, 1))
        return usage();
    if (whole.is_wanted && local)
        return fail("--all needs a quorum, and cannot be combined with --local");
    if (!whole.is_wanted && (whole.keep || whole.since))
        return fail("--keep and --since need --all");
    const char *path = parsed.count ? parsed.operands[0] : "-";
    bool to_stdout = strcmp(path, "-") == 0;
    if (to_stdout && isatty(STDOUT_FILENO))
        return fail("a backup is binary; name a file or redirect the output");
    if (!cluster_handle())
        return 1;
    if (!whole.is_wanted && control_backup_begin(control(), local, &b))
        return fail("%s", control()->error);
    const int status = to_stdout ? write_backup(&b, stdout) : replace_file(&b, path);
    if (!status && progress.gaps)
        return fail_for_gaps(whole.keep ? "The rest is saved, but the snapshot is not kept" : "The rest is saved");
    if (!status && whole.keep)
        moment_keep(whole.keep);
    return status;
}
