/* `image build`: runs a command as root in a new layer, and saves the result as an image.
 *
 * Only the command's process enters the layer. This one keeps the caller's ids and paths, and writes to the store.
 *
 * A member of one group could forge the hash of another group's image, so the image server refuses a hash that two of
 * the user's groups have. Each build has a random UUID, and so a hash of its own. */
#include "saving.h"

#include <cli/exec.h>
#include <cli/options.h>
#include <idl/images.h>
#include <os/log.h>
#include <os/syscall.h>
#include <shoal/process_calls.h>
#include <shoal/volumes.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define PATH_BYTES    1024u
#define STATUS_SIGNAL 128

struct build {
    const char *name, *base, *entry_point, *directory;
    struct image_settings variables; /* of --env */
    struct binds binds;
    char **command;
};

/* ---- settings ---- */

/* Removes the items of a kind that begin with these bytes. */
static void remove_items(struct image_settings *s, enum image_item kind, const char *start, size_t bytes)
{
    char *to = s->text;
    for (const char *item = s->text, *next; item < s->text + s->bytes; item = next) {
        const size_t length = strlen(item) + 1;
        next = item + length;
        if (item[0] && (item[0] != (char)kind || strncmp(item + 1, start, bytes) != 0))
            to = (char *)memmove(to, item, length) + length;
    }
    *to = 0;
    s->bytes = (uint32_t)(to - s->text);
}

static void add_item(struct image_settings *s, enum image_item kind, const char *text)
{
    const size_t bytes = s->bytes + strlen(text) + 2;
    if (bytes > IMAGE_CONFIG_BYTES_MAX)
        errx(STATUS_USAGE, "an image's environment and command can have at most %u bytes", IMAGE_CONFIG_BYTES_MAX);
    char *larger = realloc(s->text, bytes + 1);
    if (!larger)
        err(1, "settings");
    s->text = larger;
    sprintf(&s->text[s->bytes], "%c%s", kind, text);
    s->text[bytes] = 0;
    s->bytes = (uint32_t)bytes;
}

/* An empty text only removes them. */
static void replace_items(struct image_settings *s, enum image_item kind, const char *text)
{
    remove_items(s, kind, "", 0);
    if (text[0])
        add_item(s, kind, text);
}

static void change_settings(const struct build *b, struct image_settings *s)
{
    for (const char *variable = NULL;;) {
        variable = image_setting(&b->variables, IMAGE_VARIABLE, variable);
        if (!variable)
            break;
        remove_items(s, IMAGE_VARIABLE, variable, strcspn(variable, "=") + 1);
        add_item(s, IMAGE_VARIABLE, variable);
    }
    if (b->directory)
        replace_items(s, IMAGE_DIRECTORY, b->directory);
    if (b->entry_point) {
        replace_items(s, IMAGE_ENTRY_POINT, b->entry_point);
        replace_items(s, IMAGE_COMMAND, "");
    }
}

/* ---- the command ---- */

static char **choose_command(char **words)
{
    static char *shell[4];
    if (words[0] && (words[1] || !strpbrk(words[0], " \t\n;&|<>") || access(words[0], X_OK) == 0))
        return words;
    shell[0] = access("/bin/bash", X_OK) == 0 ? "/bin/bash" : "sh";
    shell[2] = words[0];
    if (words[0])
        shell[1] = "-ec";
    else if (!isatty(STDIN_FILENO))
        shell[1] = "-e";
    else
        warnx("`exit 0` saves the image, and `exit 1` discards your changes");
    return shell;
}

/* Without HOME, programs use root's, and leave the caller's own files alone. */
static _Noreturn void enter_and_run(struct build *b, handle_t root, const struct image_settings *settings)
{
    char callers[PATH_BYTES];
    shoal_directory_name(callers);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || unsetenv("HOME") || setenv("USER", "root", 1) ||
        setenv("LOGNAME", "root", 1))
        err(STATUS_CANNOT_RUN, "cannot prepare the command");
    umask(022);
    shoal_root_join(root);
    binds_prepare(&b->binds, NULL, false);
    binds_attach(&b->binds, false);
    run_as_root(settings, callers, binds_export(&b->binds), choose_command(b->command));
}

/* Returns the command's exit status. */
static int run_in(struct build *b, handle_t root, const struct image_settings *settings)
{
    int status;
    signal(SIGCHLD, SIG_DFL);
    const pid_t child = fork();
    if (child == 0)
        enter_and_run(b, root, settings);
    if (child < 0 || waitpid(child, &status, 0) != child)
        adding_refuse("cannot run the command: %s", exec_fork_failure(errno));
    return WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_SIGNAL + WTERMSIG(status);
}

/* ---- the steps ---- */

/* The lock ends with this process. */
static void await_other_builds(uint32_t store, const char *name)
{
    int error = image_lock_name(store, name, false);
    if (error == EAGAIN) {
        warnx("waiting for another build of %s", name);
        error = image_lock_name(store, name, true);
    }
    adding_check(error);
}

static handle_t mount_base(const char *base, image_hash hash_out, struct image_settings *settings_out)
{
    handle_t root;
    int error = image_hold(os_account(), base, hash_out, &root);
    if (!error)
        error = image_settings_read(os_account(), hash_out, settings_out);
    if (error)
        errx(STATUS_NO_IMAGE, "%s: %s", base, image_store_error(error));
    err_t failure = root ? E_OK : image_mount(hash_out, &root);
    if (!failure)
        failure = images_begin_build(root, DEADLINE_NEVER);
    if (failure)
        errx(STATUS_NO_IMAGE, "%s: %s", base, mount_error(failure));
    return root;
}

static void save(handle_t root, const char *base_hash, const struct image_settings *settings)
{
    const err_t failure = images_end_build(root, DEADLINE_NEVER);
    if (failure)
        adding_refuse("cannot read its layer: %s", os_error_text(failure));
    const struct layout layout = scan_root(root);
    const int out = adding_create();
    warnx("saving %.1f MiB of files", (double)layout.bytes / (1 << 20));
    const struct image_header header = pack_image(root, &layout, settings, out);
    os_handle_close(root);
    adding_finish(out, &header, base_hash);
}

/* ---- options ---- */

static bool read_variable(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (value[0] == '=' || !strchr(value, '='))
        return cli_fail(p, "%s: '%.60s' is not NAME=VALUE", p->option, value);
    add_item(option->context, IMAGE_VARIABLE, value);
    return true;
}

/* Options may stand before and after the name. Exits after an error. */
static void read_options(struct build *b, char **words)
{
    const struct cli_option image_build_options[] = {
        CLI_TEXT("from", 0, &b->base),
        CLI_TEXT("entrypoint", 0, &b->entry_point),
        CLI_TEXT("directory", 0, &b->directory),
        CLI_CALL("env", 0, CLI_VALUE, read_variable, &b->variables),
        CLI_CALL("volume", 0, CLI_VALUE, read_volume, &b->binds),
        CLI_END,
    };
    struct cli_parser before = {.rules = CLI_OPTIONS_FIRST, .min = 1, .max = CLI_ANY};
    struct cli_parser after = {.rules = CLI_OPTIONS_FIRST, .max = CLI_ANY};
    if (!cli_parse(&before, image_build_options, words))
        exit(cli_usage(&before, usage_text));
    if (!cli_parse(&after, image_build_options, before.operands + 1))
        exit(cli_usage(&after, usage_text));
    b->name = before.operands[0];
    b->command = after.operands;
    if (!b->base)
        errx(STATUS_USAGE, "name the image to start from with --from; `image list` shows them");
    if (b->directory && b->directory[0] && b->directory[0] != '/')
        errx(STATUS_USAGE, "--directory: '%s' is not an absolute path", b->directory);
}

int build_command(char **words)
{
    struct build b = {0};
    struct image_settings settings;
    image_hash base_hash;
    read_options(&b, words);
    adding_begin(b.name);
    await_other_builds(adding_make_store(), b.name);
    const handle_t root = mount_base(b.base, base_hash, &settings);
    change_settings(&b, &settings);
    const int status = run_in(&b, root, &settings);
    if (status)
        warnx("%s was not added: the command ended with status %d", b.name, status);
    else
        save(root, base_hash, &settings);
    free(settings.text);
    return status;
}
