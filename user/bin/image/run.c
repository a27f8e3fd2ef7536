/* `image run`: enters an image, applies its configuration, and becomes the program. */
#define _GNU_SOURCE
#include "command.h"

#include <abi/mounts.h>
#include <base/vector.h>
#include <cli/exec.h>
#include <cli/options.h>
#include <fcntl.h>
#include <idl/cluster.h>
#include <idl/images.h>
#include <idl/jobs.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/net_mounts.h>
#include <shoal/volumes.h>
#include <sys/file.h>
#include <sys/stat.h>

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define OWN_COMMANDS MOUNT_OUTSIDE "/bin"
#define UCX_LIBRARY  "/usr/lib/x86_64-linux-gnu/libucp.so.0"
#define LOGIN_LOCK   "/run/.login.lock"
#define PATH_BYTES   1024u

struct options {
    char **variables; /* NAME=VALUE */
    size_t variable_count;
    const char *entry_point, *directory, *user;
    const char *job;   /* the name that the owner gave it */
    const char *check; /* it is the health check of a task that runs IMAGE_OF_DEFAULT or IMAGE_OF_WORDS */
    struct binds binds;
    const char *task;   /* the scratch directory of the task that it is */
    bool keeps_volumes; /* it is such a task, or joins one, with SCHED_VOLUMES_FROM_IMAGE */
    bool joins;         /* see IMAGE_JOINED_FD */
    bool is_login;      /* the image's directory does not apply */
    bool inherit; /* the caller was in this image: its environment and directory stay, and a root that it passed on */
};

static char config[IMAGE_CONFIG_BYTES_MAX + IMAGES_CONFIG_TEXT_MAX];
static struct image_settings settings = {.text = config};

/* ---- entering ---- */

const char *mount_error(err_t error)
{
    switch (error) {
    case E_NO_ENTRY:
        return image_store_error(ENOENT);
    case E_NOT_PERMITTED:
        return image_store_error(EPERM);
    case E_IO:
        return image_store_error(EIO);
    case E_CONFLICT:
        return image_store_error(EMLINK);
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
        shoal_root_join(root);
        (void)chdir(directory);
    }
    os_handle_close(server);
}

/* Without this, the task's results would end with its last process. */
static void offer_root(const char *scratch)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    handle_t server;
    err_t err = cluster_jobs_server(cluster, DEADLINE_NEVER, 0, &server);
    if (!err) {
        err = jobs_offer_root(server, DEADLINE_NEVER, scratch, cluster, shoal_root());
        os_handle_close(server);
    }
    if (err && err != E_NOT_FOUND) /* the task has ended, and this process only writes a notice */
        errx(STATUS_CANNOT_RUN, "the job server cannot keep the task's files: %s", os_error_text(err));
}

/* False: the task has no root of this image. */
static bool join_task(const char *hash)
{
    image_hash its;
    handle_t root;
    const handle_t given = shoal_fd_handle(IMAGE_JOINED_FD);
    const bool joins = given && !images_identity(given, DEADLINE_NEVER, its) && strcmp(its, hash) == 0 &&
                       !os_handle_dup(given, RIGHTS_ALL, &root);
    close(IMAGE_JOINED_FD);
    if (joins)
        shoal_root_join(root);
    return joins;
}

static char *next_item(enum image_item kind, const char *item)
{
    return image_setting(&settings, kind, item);
}

static const char *user_of(const struct options *o)
{
    return o->user && o->user[0] ? o->user : next_item(IMAGE_USER, NULL);
}

/* Whether the image chooses the program. A health check sees what its task sees. */
static bool runs_own_program(const struct options *o, bool has_words)
{
    if (o->check)
        return image_chooses_program(&settings, strcmp(o->check, IMAGE_OF_DEFAULT) != 0);
    return !o->inherit && !o->is_login && !o->entry_point && image_chooses_program(&settings, has_words);
}

/* NULL: no --env names one. */
static const char *named_folder(const struct options *o)
{
    const char *folder = NULL;
    for (char **variable = o->variables; variable < o->variables + o->variable_count; variable++)
        if (strncmp(*variable, VOLUME_VARIABLE "=", sizeof VOLUME_VARIABLE) == 0)
            folder = *variable + sizeof VOLUME_VARIABLE;
    return folder;
}

/* A root that release 0.4 has made for such a task has no volume. */
static bool names_all_data(const struct options *o)
{
    return named_folder(o) && strcmp(named_folder(o), MOUNT_DATA) == 0;
}

/* False: /data gets no folder, unless it has a --volume. */
static bool attach_data_folder(const struct options *o, const char *name, bool is_declared)
{
    struct volume volume = {
        .folder = named_folder(o), .job = o->job, .image = known_as(name), .user = user_of(o), .is_quiet = o->check};
    const char *inherited = o->inherit ? getenv(VOLUME_VARIABLE) : NULL;
    if (binds_replace_data(&o->binds))
        return false;
    if (inherited && sched_path_is_under(inherited, MOUNT_DATA)) {
        volume_attach(inherited);
        return true;
    }
    if (is_declared)
        volume_make(&volume);
    return is_declared;
}

static void add_declared_volumes(struct options *o, const char *name, bool is_own_program, bool has_joined)
{
    const struct volume volume = {.job = o->job,
                                  .image = known_as(name),
                                  .user = user_of(o),
                                  .is_quiet = o->joins,
                                  .is_of_task = o->keeps_volumes,
                                  .is_joined = has_joined};
    if (o->keeps_volumes || (is_own_program && !o->task && !o->joins))
        volumes_add_declared(&volume, &settings, &o->binds);
}

static void attach_volumes(struct options *o, const char *name, bool is_own_program)
{
    struct binds *b = &o->binds;
    if (o->inherit)
        binds_inherit(b);
    binds_prepare(b, user_of(o), o->inherit);
    binds_attach(b, attach_data_folder(o, name, is_own_program && image_declares_data(&settings)));
}

static err_t read_settings(void)
{
    err_t failure = E_OK;
    for (uint32_t length = 1; !failure && length; settings.bytes += length)
        failure = images_config(shoal_root(), DEADLINE_NEVER, settings.bytes, config + settings.bytes,
                                IMAGES_CONFIG_TEXT_MAX, &length);
    return failure;
}

/* True: the program gets another /data than the cluster's. */
static bool enter(const char *name, struct options *o, const char *directory, bool has_words)
{
    image_hash hash, current;
    strlcpy(hash, name, sizeof hash);
    if (o->inherit && !o->binds.count && image_current(current) && strcmp(current, hash) == 0)
        return false;
    int error = 0;
    if (!image_is_hash(hash))
        error = image_hold(os_account(), name, hash, &(handle_t){0}); /* the handle ends with `exec` */
    if (error)
        errx(STATUS_NO_IMAGE, "%s: %s", name, image_store_error(error));
    const bool has_joined = o->joins && join_task(hash), is_apart = o->inherit && o->binds.count;
    err_t failure = has_joined ? E_OK : shoal_root_enter(hash);
    if (!failure && !o->inherit)
        failure = read_settings();
    if (failure)
        errx(STATUS_NO_IMAGE, "%s: %s", known_as(name), mount_error(failure));
    const bool is_own_program = runs_own_program(o, has_words);
    if (!has_joined)
        add_account();
    add_declared_volumes(o, name, is_own_program, has_joined);
    if (!has_joined) {
        attach_volumes(o, name, is_own_program);
    } else if (o->binds.count || (is_own_program && image_declares_data(&settings) && !names_all_data(o))) {
        binds_await(&o->binds);
    }
    if (!o->joins && !is_apart)
        share_layer(hash, o->inherit, directory);
    if (o->task)
        offer_root(o->task);
    return binds_export(&o->binds);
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
    for (char *variable = next_item(IMAGE_VARIABLE, NULL); variable; variable = next_item(IMAGE_VARIABLE, variable))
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

int make_directories(char *path)
{
    int error = 0;
    for (char *slash = path; slash && *slash;) {
        slash = strchr(slash + 1, '/');
        if (slash)
            *slash = 0;
        if (mkdir(path, 0755) != 0 && errno != EEXIST && !error)
            error = errno;
        if (slash)
            *slash = '/';
    }
    return error;
}

/* After a failed chdir. The image's user may not enter an admin's home, for example. */
static bool is_closed_to_user(const struct options *o)
{
    return errno == EACCES && !o->is_login && user_of(o);
}

/* Without a directory of the image's own, the program stays in the caller's. */
static void apply_directory(const struct options *o, const char *callers, bool has_volume)
{
    char path[sizeof MOUNT_OUTSIDE + PATH_BYTES];
    char *wanted = (char *)o->directory;
    if (!wanted && !o->is_login)
        wanted = next_item(IMAGE_DIRECTORY, NULL);
    bool has_same_name = !callers[1] || (sched_path_is_under(callers, MOUNT_DATA) && !has_volume) ||
                         sched_path_is_in_mount(callers) || shoal_net_is_site_path(callers) ||
                         sched_path_is_under(callers, MOUNT_JOBS) || sched_path_is_under(callers, MOUNT_OUTSIDE);
    snprintf(path, sizeof path, "%s%s", has_same_name ? "" : MOUNT_OUTSIDE, callers);
    if (wanted && !o->directory && access(wanted, F_OK) != 0)
        (void)make_directories(wanted);
    if (chdir(wanted ? wanted : path) != 0 && (wanted || (has_same_name && !is_closed_to_user(o)) || chdir("/") != 0))
        err(STATUS_CANNOT_RUN, "%s", wanted ? wanted : path);
    set("PWD", shoal_directory_name(path));
}

/* ---- the command ---- */

static char **append_items(char **to, enum image_item kind)
{
    for (char *item = next_item(kind, NULL); item; item = next_item(kind, item))
        *to++ = item;
    return to;
}

static char **make_command(const struct options *o, char **arguments)
{
    size_t count = 0;
    while (arguments[count])
        count++;
    char **command = calloc(settings.bytes / 2 + count + 2, sizeof *command), **at = command;
    if (!command)
        err(STATUS_CANNOT_RUN, "arguments");
    if (!o->entry_point && image_has_entry_point(&settings))
        at = append_items(at, IMAGE_ENTRY_POINT);
    else if (o->entry_point && o->entry_point[0])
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
         sched_path_is_under(command[0], "/tmp") ? "; the /tmp outside is " MOUNT_OUTSIDE "/tmp" : "");
}

_Noreturn void run_as_root(const struct image_settings *given, const char *callers, bool has_volume, char **command)
{
    const struct options o = {0};
    settings = *given;
    set_default_home(has_volume);
    become_user("0");
    apply_environment(&o);
    apply_directory(&o, callers, has_volume);
    if (callers[1] && !next_item(IMAGE_DIRECTORY, NULL) &&
        strcmp(shoal_directory_name((char[PATH_BYTES]){0}), "/") == 0)
        warnx("warning: a build cannot see your directory %s, so it starts in /; keep its inputs in " MOUNT_DATA,
              callers);
    become(command);
}

/* ---- options ---- */

static bool read_variable(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct options *o = option->context;
    if (!strchr(value, '='))
        return cli_fail(p, "%s: '%.60s' is not NAME=VALUE", p->option, value);
    if (!GROW_ARRAY(&o->variables, o->variable_count, 1, realloc))
        err(STATUS_CANNOT_RUN, "environment");
    o->variables[o->variable_count++] = (char *)value;
    return true;
}

bool read_volume(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    const char *why = binds_add(option->context, value);
    return !why || cli_fail(p, "invalid volume '%.70s': %s", value, why);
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
        CLI_CALL("volume", 0, CLI_VALUE, read_volume, &o->binds),
        CLI_FLAG("join", 0, &o->joins),
        CLI_TEXT("task", 0, &o->task),
        CLI_FLAG("keep-volumes", 0, &o->keeps_volumes),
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
    const bool has_volume = enter(name, &o, callers, arguments[0]);
    const char *user = user_of(&o);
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

/* These lines are not the user's changes, so they alone are no reason to keep a file when the image changes. */
static void add_generated_accounts(handle_t root)
{
    const bool generates_users = images_generated(root, DEADLINE_NEVER, false, "/etc/passwd") == E_OK;
    const bool generates_groups = images_generated(root, DEADLINE_NEVER, false, "/etc/group") == E_OK;
    add_account();
    (void)images_generated(root, DEADLINE_NEVER, generates_users, "/etc/passwd");
    (void)images_generated(root, DEADLINE_NEVER, generates_groups, "/etc/group");
}

/* Logins take turns in changing /etc. One that gets no lock, as on a full /tmp, must still get in. */
static void join_environment(const char *name, handle_t root)
{
    shoal_root_join(root);
    const err_t failure = read_settings();
    if (failure)
        errx(STATUS_NO_IMAGE, "%s: %s", name, mount_error(failure));
    const int lock = open(LOGIN_LOCK, O_RDWR | O_CREAT, 0600);
    if (lock >= 0)
        (void)flock(lock, LOCK_EX);
    add_generated_accounts(root);
    if (lock >= 0)
        close(lock);
    (void)binds_export(&(struct binds){0});
}

void enter_for_login(const char *name, handle_t environment)
{
    char callers[PATH_BYTES];
    struct options o = {.is_login = true};
    shoal_directory_name(callers);
    if (environment)
        join_environment(name, environment);
    else
        (void)enter(name, &o, callers, true);
    set_default_home(false);
    apply_environment(&o);
    apply_directory(&o, callers, false);
}
