/* `image run`: enters an image, applies its configuration, and becomes the program. */
#define _GNU_SOURCE
#include "command.h"

#include <abi/mounts.h>
#include <cli/exec.h>
#include <idl/images.h>
#include <os/log.h>
#include <shoal/mounts.h>
#include <sys/stat.h>

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define OWN_COMMANDS MOUNT_OUTSIDE "/bin"
#define UCX_LIBRARY  "/usr/lib/x86_64-linux-gnu/libucp.so.0"
#define PATH_BYTES   1024u

struct options {
    char **variables; /* NAME=VALUE, until `variables_end` */
    char **variables_end;
    char *entry_point, *directory, *user;
    char *job;    /* the name that the owner gave it */
    char *check;  /* it is the health check of a task that runs IMAGE_OF_DEFAULT or IMAGE_OF_WORDS */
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

static void enter(const char *name, const struct options *o)
{
    image_hash hash, current;
    strlcpy(hash, name, sizeof hash);
    if (o->inherit && image_current(current) && strcmp(current, hash) == 0)
        return;
    int error = image_is_hash(hash) ? 0 : image_hold(name, hash, &(handle_t){0}); /* the handle ends with `exec` */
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
    for (char **variable = o->variables; variable < o->variables_end; variable++)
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
    for (char **variable = o->variables; variable < o->variables_end; variable++)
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
    char *wanted = o->directory ? o->directory : next_item(IMAGE_DIRECTORY, NULL);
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
        *at++ = o->entry_point;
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

/* The value of `--NAME VALUE` or `--NAME=VALUE`, with *words at the last word that it takes; else NULL. */
static char *value_of(char ***words, const char *flag)
{
    char *word = **words;
    size_t length = strlen(flag);
    if (strncmp(word, flag, length) != 0)
        return NULL;
    return word[length] == '=' ? word + length + 1 : !word[length] && (*words)[1] ? *++*words : NULL;
}

/* Collects the variables at the front of `words`. Returns the first word after the options, or NULL. */
static char **read_options(struct options *o, char **words)
{
    o->variables = o->variables_end = words;
    for (char *value; *words && **words == '-'; words++) {
        if (strcmp(*words, "--inherit") == 0)
            o->inherit = true;
        else if ((value = value_of(&words, "--entrypoint")))
            o->entry_point = value;
        else if ((value = value_of(&words, "--directory")))
            o->directory = value;
        else if ((value = value_of(&words, "--job")))
            o->job = value;
        else if ((value = value_of(&words, "--check")))
            o->check = value;
        else if ((value = value_of(&words, "--user")))
            o->user = value;
        else if ((value = value_of(&words, "--env")) && strchr(value, '='))
            *o->variables_end++ = value;
        else
            return NULL;
    }
    return words;
}

int run_command(char **words)
{
    char callers[PATH_BYTES];
    struct options o = {0};
    if (!(words = read_options(&o, words)) || !*words)
        return usage();
    shoal_directory_name(callers);
    const char *name = *words++;
    char **arguments = words + (*words && strcmp(*words, "--") == 0);
    enter(name, &o);
    const bool has_volume = apply_volume(&o, name, arguments);
    char *user = o.user ? o.user : next_item(IMAGE_USER, NULL);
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
