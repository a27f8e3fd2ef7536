/* `image keep`: copies the files that an ended task has left to its owner's folder of results. The job server starts it
 * with the task's role; see runner/output/results.c.
 *
 * It can be repeated after any failure. The copy gets its final name only once it is complete and durable. Only the
 * attempt that has succeeded gets the plain name, so a failed one's files are never taken for the result. */
#define _GNU_SOURCE
#include "command.h"
#include "copy.h"

#include <abi/mounts.h>
#include <base/try.h>
#include <idl/images.h>
#include <os/log.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/volumes.h>
#include <sys/stat.h>

#define NAME_BYTES   (sizeof MOUNT_OUTSIDE + FOLDER_PATH_BYTES + 96)
#define SAME_NAMES   1000u
#define FROM_VOLUMES "/+volumes"

struct keeping {
    const char *name;      /* job-ID, or job-ID/RANK */
    const char *unique;    /* for the name of the incomplete copy; NULL: the files join those that `name` has */
    const char *suffix;    /* of the final name; NULL: the task has succeeded */
    const char *scratch;   /* NULL: it is not the working directory, or is empty */
    const char *directory; /* of --directory */
    bool has_layer;        /* IMAGE_JOINED_FD is its root */
    bool is_quiet;         /* about a failure that may pass */
    size_t hidden_bytes;   /* MOUNT_OUTSIDE, in front of each path in /data */
    char folder[sizeof MOUNT_OUTSIDE + FOLDER_PATH_BYTES], copied[NAME_BYTES];
    struct copy copy;
};

static void copy_layer(struct keeping *k)
{
    struct copy *c = &k->copy;
    char after[COPY_PATH_BYTES] = "";
    static_assert(COPY_PATH_BYTES > IMAGES_WRITTEN_PATH_MAX, "a path in a layer");
    while (!c->may_pass) {
        uint32_t start;
        bool is_in_volume;
        const err_t err = images_written(shoal_root(), DEADLINE_NEVER, true, k->directory, after, NULL, &is_in_volume,
                                         &start, c->from);
        if (err)
            copy_fail(c, "its layer", err == E_TOO_LONG ? ENAMETOOLONG : ENXIO);
        if (err || !c->from[0])
            return;
        strcpy(after, c->from);
        const char *part = is_in_volume ? FROM_VOLUMES : "";
        if ((size_t)snprintf(c->to, sizeof c->to, "%s%s%s", k->copied, part, c->from + start) < sizeof c->to)
            copy_entry(c);
        else
            copy_fail(c, c->from, ENAMETOOLONG);
    }
}

static bool is_taken(int error)
{
    return error == EEXIST || error == ENOTEMPTY || error == ENOTDIR;
}

/* Renames to NAME.SUFFIX, or else to NAME.SUFFIX.2 and so on. Returns 0 or an errno value. */
static int move_aside(const char *from, const char *name, const char *suffix, char to[NAME_BYTES])
{
    const size_t length = (size_t)snprintf(to, NAME_BYTES, "%.250s.%.24s", name, suffix);
    for (uint32_t number = 2; rename(from, to) != 0; number++) {
        if (!is_taken(errno) || number > SAME_NAMES)
            return errno;
        snprintf(to + length, NAME_BYTES - length, ".%u", number);
    }
    return 0;
}

static int give_name(struct keeping *k, char name_out[NAME_BYTES])
{
    char plain[NAME_BYTES];
    snprintf(plain, sizeof plain, "%s/%s", k->folder, k->name);
    if (strchr(k->name, '/')) {
        *strrchr(strcpy(name_out, plain), '/') = 0;
        if (mkdir(name_out, 0755) != 0 && errno != EEXIST)
            return errno;
    }
    if (k->suffix)
        return move_aside(k->copied, plain, k->suffix, name_out);
    if (rename(k->copied, strcpy(name_out, plain)) == 0)
        return 0;
    if (!is_taken(errno))
        return errno;
    TRY(move_aside(plain, plain, "earlier", name_out));
    return rename(k->copied, strcpy(name_out, plain)) == 0 ? 0 : errno;
}

static const char *shown(const struct keeping *k, const char *path)
{
    return sched_path_is_under(path, MOUNT_OUTSIDE) ? path + k->hidden_bytes : path;
}

static void join_layer(struct keeping *k)
{
    handle_t root;
    if (os_handle_dup(shoal_fd_handle(IMAGE_JOINED_FD), RIGHTS_ALL, &root)) {
        copy_fail(&k->copy, "its layer", ENXIO);
        return;
    }
    shoal_root_join(root);
    k->hidden_bytes = strlen(MOUNT_OUTSIDE);
}

static void keep(struct keeping *k)
{
    struct copy *c = &k->copy;
    char folder[FOLDER_PATH_BYTES], name[NAME_BYTES];
    copy_fail(c, folder, folder_make(FOLDER_OF_RESULTS, folder));
    if (!c->error && k->has_layer)
        join_layer(k);
    if (c->error)
        return;
    snprintf(k->folder, sizeof k->folder, "%s%s", k->has_layer ? MOUNT_OUTSIDE : "", folder);
    if (k->unique)
        snprintf(k->copied, sizeof k->copied, "%s/%.*s.incomplete-%s", k->folder, (int)strcspn(k->name, "/"), k->name,
                 k->unique);
    else
        snprintf(k->copied, sizeof k->copied, "%s/%s.%s", k->folder, k->name, k->suffix);
    if (k->scratch) {
        strlcpy(c->from, k->scratch, sizeof c->from);
        strcpy(c->to, k->copied);
        copy_tree(c);
    }
    if (k->has_layer)
        copy_layer(k);
    if (access(strcpy(name, k->copied), F_OK) != 0 && errno == ENOENT)
        return;
    if (!c->error && k->unique)
        copy_fail(c, name, give_name(k, name));
    if (!c->error || !c->may_pass)
        fprintf(stderr, "job: %s files that this task has left are in %s\n", c->error ? "some of the" : "the",
                shown(k, c->error ? k->copied : name));
}

int keep_command(char **words)
{
    static struct keeping k = {.directory = "", .copy.left_out = IMAGE_CACHE_DIRECTORY};
    struct copy *c = &k.copy;
    const struct cli_option image_keep_options[] = {
        CLI_TEXT("unique", 0, &k.unique),
        CLI_TEXT("suffix", 0, &k.suffix),
        CLI_TEXT("scratch", 0, &k.scratch),
        CLI_TEXT("directory", 0, &k.directory),
        CLI_FLAG("layer", 0, &k.has_layer),
        CLI_FLAG("quiet", 0, &k.is_quiet),
        CLI_END,
    };
    struct cli_parser p = {.min = 1, .max = 1};
    if (!cli_parse(&p, image_keep_options, words) || (!k.unique && !k.suffix))
        return cli_usage(&p, usage_text);
    k.name = p.operands[0];
    strlcpy(c->from, k.scratch ? k.scratch : "", sizeof c->from);
    if (k.scratch && !copy_finds_file(c))
        k.scratch = NULL;
    if (k.scratch || k.has_layer)
        keep(&k);
    if (c->error && !(c->may_pass && k.is_quiet))
        fprintf(stderr, "job: cannot keep this task's files: %s: %s\n", shown(&k, c->failed), folder_error(c->error));
    if (c->may_pass)
        return IMAGE_KEEP_LATER;
    return c->error != 0;
}
