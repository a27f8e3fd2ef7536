/* `image run`: enters an image, applies its configuration, and becomes the program. */
#define _GNU_SOURCE
#include "command.h"

#include <abi/mounts.h>
#include <cli/exec.h>
#include <cli/options.h>
#include <idl/cluster.h>
#include <idl/images.h>
#include <idl/jobs.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <sys/stat.h>

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define OWN_COMMANDS MOUNT_OUTSIDE "/bin"
#define UCX_LIBRARY  "/usr/lib/x86_64-linux-gnu/libucp.so.0"
#define PATH_BYTES   1024u

struct options {
    char **variables; /* NAME=VALUE */
    size_t variable_count;
    const char *entry_point, *directory, *user;
    const char *job;   /* the name that the owner gave it */
    const char *check; /* it is the health check of a task that runs IMAGE_OF_DEFAULT or IMAGE_OF_WORDS */
    bool is_login;     /* the image's directory does not apply */
    bool inherit; /* the caller was in this image: its environment and directory stay, and a root that it passed on */
};

static char config[IMAGE_CONFIG_BYTES_MAX + IMAGES_CONFIG_TEXT_MAX];
static uint32_t config_bytes;

/* ---- entering ---- */

static const char *mount_error(err_t error)
{
    switch (error) {
    case E_NO_ENTRY:
        return image_store_error(ENOENT);
    case E_NOT_PERMITTED:
        return image_store_error(EPERM);
    case E_IO:
        return image_store_error(EIO);
    case E_CORRUPT:
        return "the image is damaged; add it again";
    case E_NOT_SUPPORTED:
        return "the image has a format that this release cannot read";
    case E_BAD_IMAGE:
        return "the image is for another architecture than x86-64";
    case E_FULL:
        return "no space for a writable layer: this node's /tmp is full";
    case E_NO_DEVICE:
        return "the image server is not running; see `service`";
    default:
        return os_error_text(error);
    }
}

/* `name` can also be a hash, and then the name that the image had may follow it. */
static const char *known_as(const char *name)
{
    return strlen(name) > IMAGE_HASH_CHARS ? name + IMAGE_HASH_CHARS : name;
}

/* A step continues in the layer that its allocation has on this node. The new layer is set up already, since it may
 * become that one. */
static void share_layer(const char *hash, bool is_step, const char *directory)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    const char *job = getenv("SHOAL_ALLOCATION");
    handle_t server, root;
    if (!job || cluster_jobs_server(cluster, DEADLINE_NEVER, PROCESS_ID_NODE(os_startup()->process_id), &server))
        return;
    if (jobs_layer(server, DEADLINE_NEVER, sched_job_id(job), is_step, hash, cluster, shoal_root(), &root) == E_OK) {
        os_handle_close(shoal_root());
        os_startup_set(STARTUP_ROOT, root);
        (void)chdir(directory);
    }
    os_handle_close(server);
}

static void enter(const char *name, const struct options *o, const char *directory)
{
    image_hash hash, current;
    strlcpy(hash, name, sizeof hash);
    if (o->inherit && image_current(current) && strcmp(current, hash) == 0)
        return;
    int error = image_is_hash(hash)
                    ? 0
                    : image_hold(os_account(), name, hash, &(handle_t){0}); /* the handle ends with `exec` */
    if (error)
        errx(STATUS_NO_IMAGE, "%s: %s", name, image_store_error(error));
    err_t failure = shoal_root_enter(hash);
    for (uint32_t length = !o->inherit; !failure && length; config_bytes += length)
        failure = images_config(shoal_root(), DEADLINE_NEVER, config_bytes, config + config_bytes,
                                IMAGES_CONFIG_TEXT_MAX, &length);
    if (failure)
        errx(STATUS_NO_IMAGE, "%s: %s", known_as(name), mount_error(failure));
    add_account();
    const char *volume = getenv(VOLUME_VARIABLE);
    if (o->inherit && volume && is_under(volume, MOUNT_DATA) && strcmp(volume, MOUNT_DATA) != 0)
        volume_attach(volume);
    else
        unsetenv(VOLUME_VARIABLE);
    share_layer(hash, o->inherit, directory);
}

/* The text of the configuration's next item of a kind; `item` NULL: of the first. */
static char *next_item(enum image_item kind, char *item)
{
    for (char *at = item ? item + strlen(item) + 1 : config; at < config + config_bytes; at += strlen(at) + 1)
        if (*at == (char)kind)
            return at + 1;
    return NULL;
}

/* ---- the volume ---- */

static bool declares_data(void)
{
    for (char *path = NULL; (path = next_item(IMAGE_VOLUME, path));)
        if (strcmp(path, MOUNT_DATA) == 0)
            return true;
    return false;
}

/* Whether the image chooses the program. A health check sees what its task sees. */
static bool runs_own_program(const struct options *o, char **arguments)
{
    const bool has_entry_point = next_item(IMAGE_ENTRY_POINT, NULL);
    if (o->check)
        return has_entry_point || strcmp(o->check, IMAGE_OF_DEFAULT) == 0;
    return !o->inherit && !o->entry_point && (has_entry_point || (!arguments[0] && next_item(IMAGE_COMMAND, NULL)));
}

/* False: the program sees all of /data. */
static bool apply_volume(const struct options *o, const char *name, char **arguments)
{
    struct volume volume = {.job = o->job, .image = known_as(name), .is_quiet = o->check};
    if (!declares_data() || !runs_own_program(o, arguments))
        return false;
    for (char **variable = o->variables; variable < o->variables + o->variable_count; variable++)
        if (strncmp(*variable, VOLUME_VARIABLE "=", sizeof VOLUME_VARIABLE) == 0)
            volume.folder = *variable + sizeof VOLUME_VARIABLE;
    return volume_make(&volume);
}

/* ---- the environment and the directory ---- */

static void set(const char *name, const char *value)
{
    if (setenv(name, value, 1) != 0)
        err(STATUS_CANNOT_RUN, "%s", name);
}

static void put(char *variable)
{
    if (variable[0] != '=' && strchr(variable, '=') && putenv(variable) != 0)
        err(STATUS_CANNOT_RUN, "%s", variable);
}

static void apply_environment(const struct options *o)
{
    char *path;
    if (!o->inherit)
        set("PATH", DEFAULT_PATH);
    for (char *variable = NULL; (variable = next_item(IMAGE_VARIABLE, variable));)
        put(variable);
    for (char **variable = o->variables; variable < o->variables + o->variable_count; variable++)
        if (strncmp(*variable, VOLUME_VARIABLE "=", sizeof VOLUME_VARIABLE) != 0) /* it is set only with a volume */
            put(*variable);
    if (o->inherit)
        return;
    if (access(UCX_LIBRARY, F_OK) == 0 && !exec_set_mpi_defaults()) /* for an MPI program that runs alone */
        err(STATUS_CANNOT_RUN, "environment");
    if (asprintf(&path, "%s:" OWN_COMMANDS, getenv("PATH")) < 0)
        err(STATUS_CANNOT_RUN, "PATH");
    set("PATH", path);
    free(path);
}

bool is_under(const char *path, const char *directory)
{
    size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '/' || !path[length]);
}

static void make_directories(char *path)
{
    for (char *slash = path; slash && *slash;) {
        slash = strchr(slash + 1, '/');
        if (slash)
            *slash = 0;
        (void)mkdir(path, 0755);
        if (slash)
            *slash = '/';
    }
}

/* Without a directory of the image's own, the program stays in the caller's. */
static void apply_directory(const struct options *o, const char *callers, bool has_volume)
{
    char path[sizeof MOUNT_OUTSIDE + PATH_BYTES];
    char *wanted = (char *)o->directory;
    if (!wanted && !o->is_login)
        wanted = next_item(IMAGE_DIRECTORY, NULL);
    bool has_same_name = !callers[1] || (is_under(callers, MOUNT_DATA) && !has_volume) ||
                         is_under(callers, MOUNT_JOBS) || is_under(callers, MOUNT_OUTSIDE);
    snprintf(path, sizeof path, "%s%s", has_same_name ? "" : MOUNT_OUTSIDE, callers);
    if (wanted && !o->directory && access(wanted, F_OK) != 0)
        make_directories(wanted);
    if (chdir(wanted ? wanted : path) != 0 && (wanted || has_same_name || chdir("/") != 0))
        err(STATUS_CANNOT_RUN, "%s", wanted ? wanted : path);
    set("PWD", shoal_directory_name(path));
}

/* ---- the command ---- */

static char **append_items(char **to, enum image_item kind)
{
    for (char *item = NULL; (item = next_item(kind, item));)
        *to++ = item;
    return to;
}

static char **make_command(const struct options *o, char **arguments)
{
    size_t count = 0;
    while (arguments[count])
        count++;
    char **command = calloc(config_bytes / 2 + count + 2, sizeof *command), **at = command;
    if (!command)
        err(STATUS_CANNOT_RUN, "arguments");
    if (!o->entry_point)
        at = append_items(at, IMAGE_ENTRY_POINT);
    else if (o->entry_point[0])
        *at++ = (char *)o->entry_point;
    if (!count && !o->entry_point)
        append_items(at, IMAGE_COMMAND);
    memcpy(at, arguments, count * sizeof *at);
    return command;
}

static _Noreturn void become(char **command)
{
    exec_command(command);
    if (errno != ENOENT)
        err(STATUS_CANNOT_RUN, "%s", command[0]);
    if (strchr(command[0], '/') && access(command[0], F_OK) == 0)
        errx(STATUS_NO_PROGRAM, "%s: its interpreter is not in the image", command[0]);
    errx(STATUS_NO_PROGRAM, "%s: no such program in the image%s", command[0],
         is_under(command[0], "/tmp") ? "; the /tmp outside is " MOUNT_OUTSIDE "/tmp" : "");
}

/* ---- options ---- */

static bool read_variable(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct options *o = option->context;
    if (!strchr(value, '='))
        return cli_fail(p, "%s: '%.60s' is not NAME=VALUE", p->option, value);
    char **variables = realloc(o->variables, (o->variable_count + 1) * sizeof *variables);
    if (!variables)
        err(STATUS_CANNOT_RUN, "environment");
    variables[o->variable_count++] = (char *)value;
    o->variables = variables;
    return true;
}

/* Returns the image's name and the words after it. Exits after an error. */
static char **read_options(struct options *o, char **words)
{
    const struct cli_option image_run_options[] = {
        CLI_FLAG("inherit", 0, &o->inherit),
        CLI_TEXT("entrypoint", 0, &o->entry_point),
        CLI_TEXT("directory", 0, &o->directory),
        CLI_TEXT("job", 0, &o->job),
        CLI_TEXT("check", 0, &o->check),
        CLI_TEXT("user", 0, &o->user),
        CLI_CALL("env", 0, CLI_VALUE, read_variable, o),
        CLI_END,
    };
    struct cli_parser p = {.rules = CLI_OPTIONS_FIRST, .min = 1, .max = CLI_ANY};
    if (!cli_parse(&p, image_run_options, words))
        exit(cli_usage(&p, usage_text));
    return p.operands;
}

int run_command(char **words)
{
    char callers[PATH_BYTES];
    struct options o = {0};
    words = read_options(&o, words);
    shoal_directory_name(callers);
    const char *name = *words++;
    char **arguments = words + (*words && strcmp(*words, "--") == 0);
    enter(name, &o, callers);
    const bool has_volume = apply_volume(&o, name, arguments);
    const char *user = o.user ? o.user : next_item(IMAGE_USER, NULL);
    if (!o.inherit)
        set_default_home(has_volume);
    if (user)
        become_user(user);
    apply_environment(&o);
    if (!o.inherit)
        apply_directory(&o, callers, has_volume);
    char **command = make_command(&o, arguments);
    if (!command[0])
        errx(STATUS_USAGE, "the image has no default command; name a program");
    become(command);
}

void enter_for_login(const char *name)
{
    char callers[PATH_BYTES];
    const struct options o = {.is_login = true};
    shoal_directory_name(callers);
    enter(name, &o, callers);
    set_default_home(false);
    apply_environment(&o);
    apply_directory(&o, callers, false);
}
