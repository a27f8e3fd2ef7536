/* Decides which files travel with a job: its program, an interpreter's script, and the `file` options. A task sees its
 * copy under the file's own path. An argument that names the file is replaced by the path of the copy all the same. */
#include <abi/info.h>
#include <abi/mounts.h>
#include <abi/roles.h>
#include <base/crc32c.h>
#include <base/saved_text.h>
#include <base/vector.h>
#include <cli/exec.h>
#include <errno.h>
#include <jobs/store.h>
#include <os/startup.h>
#include <sched/container.h>
#include <shoal/mounts.h>
#include <shoal/net_mounts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../private.h"

#define HASH_BYTES (SCHED_HASH_CHARS + 1)

bool path_join(const char *base, const char *path, char *to, size_t capacity)
{
    int length;
    if (path[0] == '/' || strcmp(path, ".") == 0)
        length = snprintf(to, capacity, "%s", path[0] == '/' ? path : base);
    else
        length = snprintf(to, capacity, "%s/%s", base[1] ? base : "", path);
    return (size_t)length < capacity;
}

/* Without symbolic links; NULL with errno. */
static char *absolute_path(const char *base, const char *path)
{
    char joined[STORE_PATH_MAX];
    if (path_join(base, path, joined, sizeof joined))
        return realpath(joined, NULL);
    errno = ENAMETOOLONG;
    return NULL;
}

bool path_is_in_volume(const struct control_submission *s, const char *word)
{
    struct sched_volume v;
    for (size_t i = 0; i < 2; i++) {
        if (!s->with_volumes[i])
            continue;
        SCHED_EACH_ITEM(item, s->with_volumes[i], SCHED_VOLUME)
        {
            if (!sched_volume_read(item, &v) && sched_path_is_under(word, v.target))
                return true;
        }
    }
    return false;
}

bool path_is_shared(const char *path)
{
    return sched_path_is_under(path, STORE_MOUNT) || sched_path_is_in_mount(path) || shoal_net_is_site_path(path);
}

/* For a job with inputs. */
static bool starts_in_scratch(const struct control_submission *s)
{
    return !s->directory || strcmp(s->directory, SCHED_SCRATCH) == 0;
}

static bool starts_in_base(const struct control_submission *s)
{
    return s->directory && path_is_shared(s->base) && strcmp(s->directory, s->base) == 0;
}

static bool is_in_image(const char *path)
{
    return sched_path_is_under(path, "/bin") || sched_path_is_under(path, "/share") ||
           sched_path_is_under(path, "/example");
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static uint32_t bucket_of(const char *name)
{
    return crc32c(0, name, strlen(name)) % INPUT_BUCKETS;
}

/* The input after `input` (NULL: the first) that has this name. */
static const struct input *next_named(const struct control_submission *s, const char *name, const struct input *input)
{
    for (uint32_t n = input ? input->next : s->buckets[bucket_of(name)]; n; n = s->inputs[n - 1].next)
        if (strcmp(s->inputs[n - 1].name, name) == 0)
            return &s->inputs[n - 1];
    return NULL;
}

const struct input *inputs_find_copy(const struct control_submission *s, const char *name)
{
    const struct input *input = NULL;
    for (input = next_named(s, name, input); input && !input->hash[0]; input = next_named(s, name, input))
        continue;
    return input;
}

/* The caller sets its path. Pointers to other inputs become invalid. NULL after an error. */
static struct input *new_input(struct control_submission *s, const char *name)
{
    if (!GROW_ARRAY(&s->inputs, s->input_count, 1, realloc))
        return sched_draft_fail(&s->draft, "out of memory"), NULL;
    struct input *input = &s->inputs[s->input_count];
    *input = (struct input){.name = strdup(name), .next = s->buckets[bucket_of(name)]};
    if (!input->name)
        return sched_draft_fail(&s->draft, "out of memory"), NULL;
    s->buckets[bucket_of(name)] = ++s->input_count;
    return input;
}

static const struct input *find_input(const struct control_submission *s, const char *word)
{
    const struct input *input = next_named(s, base_name(word), NULL);
    char *path = input ? absolute_path(s->base, word) : NULL;
    if (!path)
        return NULL;
    while (input && strcmp(path, input->path) != 0)
        input = next_named(s, input->name, input);
    free(path);
    return input;
}

#define HEAD_BYTES 256u

static void read_head(const char *path, char head[HEAD_BYTES])
{
    memset(head, 0, HEAD_BYTES);
    FILE *file = fopen(path, "r");
    if (file) {
        (void)fread(head, 1, HEAD_BYTES - 1, file);
        fclose(file);
    }
}

static bool can_show_at_path(const struct input *input)
{
    return input->hash[0] && strcmp(base_name(input->path), input->name) == 0 && !strchr(input->path, '\n');
}

/* A script in /data finds its neighbours through $0, so it runs under its own path. */
static bool is_shared_script(const struct input *input)
{
    char head[HEAD_BYTES];
    if (!path_is_shared(input->path))
        return false;
    read_head(input->path, head);
    return memcmp(head, "\177ELF", 4) != 0;
}

static bool add_copy(struct control_submission *s, struct input *input)
{
    char item[HASH_BYTES + STORE_PATH_MAX];
    const struct input *other = inputs_find_copy(s, input->name);
    if (other)
        return sched_draft_fail(&s->draft, "%s and %s have the same name", other->path, input->path);
    int error = store_hash_file(input->path, input->hash);
    if (error)
        return sched_draft_fail(&s->draft, "%s: %s", input->path, strerror(error));
    input->keeps_path = can_show_at_path(input) && is_shared_script(input);
    snprintf(item, sizeof item, "%s%s", input->hash, input->name);
    return sched_draft_add(&s->draft, SCHED_FILE, item);
}

/* Code is copied unless the image has it, so that editing it does not affect a queued job. Data is copied unless it is
 * on the cluster file system. */
static bool add_input(struct control_submission *s, const char *word, bool is_code)
{
    struct stat status;
    if (find_input(s, word))
        return true;
    struct input *input = new_input(s, base_name(word));
    if (!input)
        return false;
    input->path = absolute_path(s->base, word);
    if (!input->path || stat(input->path, &status) != 0)
        return sched_draft_fail(&s->draft, "%s: %s", word, strerror(errno));
    if (!S_ISREG(status.st_mode))
        return sched_draft_fail(&s->draft, "%s: not a regular file", word);
    return (is_code ? is_in_image(input->path) : path_is_shared(input->path)) || add_copy(s, input);
}

static bool is_local_file(const struct control_submission *s, const char *word)
{
    struct stat status;
    char *path = word[0] && word[0] != '-' && !path_is_in_volume(s, word) ? absolute_path(s->base, word) : NULL;
    bool local = path && (sched_path_is_under(path, "/tmp") || sched_path_is_under(path, MOUNT_OUTSIDE "/tmp")) &&
                 stat(path, &status) == 0 && S_ISREG(status.st_mode);
    free(path);
    return local;
}

static void warn_if_local(const struct control_submission *s, const char *word)
{
    if (is_local_file(s, word))
        control_warn(s->control, "warning: %s exists only on this node; declare it with --file to send it with the job",
                     word);
}

/* As works_in_tmp() of the runner. Files in any other default directory are kept. */
static bool starts_in_tmp(const struct control_submission *s)
{
    return !s->directory && !s->input_count && !s->draft.spec.mpi &&
           !sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL) && !user_is_account(callers_account(s->control));
}

/* The copy that a word of a command line stands for, or NULL. Sets s->draft.error on failure. */
static const struct input *copy_for_word(struct control_submission *s, const struct shell_word *word, bool follows_cd)
{
    char text[STORE_PATH_MAX];
    snprintf(text, sizeof text, "%.*s", (int)word->bytes, word->at);
    if (word->role == WORD_OUTPUT) {
        const bool is_local_to_node = text[0] == '/' ? sched_path_is_under(text, "/tmp") && !path_is_in_volume(s, text)
                                                     : !follows_cd && starts_in_tmp(s);
        if (is_local_to_node)
            control_warn(s->control,
                         "warning: %s is written to temporary storage on the task's node; use a path in " STORE_MOUNT,
                         text);
        return NULL;
    }
    bool is_path = strchr(text, '/') || strchr(text, '.'); /* else it is looked up in $PATH */
    if (word->role == WORD_CODE && is_path && is_local_file(s, text) && !add_input(s, text, true))
        return NULL;
    const struct input *input = word->role != WORD_CODE || is_path ? find_input(s, text) : NULL;
    if (!input && word->role != WORD_CODE)
        warn_if_local(s, text);
    bool finds_it = input && input->keeps_path && (text[0] == '/' || starts_in_base(s));
    return input && input->hash[0] && !finds_it ? input : NULL;
}

/* Adds the line of `sh -c LINE`, with the paths of inputs replaced by those of their copies. */
static bool add_line(struct control_submission *s, const char *line)
{
    char *changed = NULL;
    size_t bytes;
    FILE *out = open_memstream(&changed, &bytes);
    if (!out)
        return sched_draft_fail(&s->draft, "out of memory");
    const char *rest = line;
    bool follows_cd = false;
    for (struct shell_word word = {0}; !s->draft.error[0] && shell_word_next(line, &word);) {
        const struct input *copy = copy_for_word(s, &word, follows_cd);
        follows_cd |= word.role == WORD_CODE && word.bytes == strlen("cd") && memcmp(word.at, "cd", word.bytes) == 0;
        if (!copy ||
            (word.at[0] != '/' && word.role != WORD_CODE && word.bytes == strlen(copy->name) && starts_in_scratch(s)))
            continue; /* a bare name is found in the scratch directory */
        fprintf(out, "%.*s$SHOAL_FILES/%s", (int)(word.at - rest), rest, copy->name);
        rest = word.at + word.bytes;
    }
    fputs(rest, out);
    bool added = fclose(out) == 0 ? !s->draft.error[0] && sched_draft_add(&s->draft, SCHED_ARG, changed)
                                  : sched_draft_fail(&s->draft, "out of memory");
    free(changed);
    return added;
}

static bool add_argument(struct control_submission *s, const char *word)
{
    const struct input *input = find_input(s, word);
    if (!input)
        warn_if_local(s, word);
    if (input && input->hash[0] && !input->keeps_path)
        return sched_draft_add(&s->draft, SCHED_FILE_ARG, input->name);
    return sched_draft_add(&s->draft, SCHED_ARG, input && word[0] != '/' ? input->path : word);
}

/* The script in `sh [-FLAG...] SCRIPT`, `lua SCRIPT`, `awk -f SCRIPT` or `sed -f SCRIPT`; NULL if there is none. */
static const char *script_of(const struct sched_spec *source, const char *program)
{
    const char *name = base_name(program), *word = program;
    bool shell = strcmp(name, "sh") == 0 || strcmp(name, "ash") == 0;
    if (strcmp(name, "awk") == 0 || strcmp(name, "sed") == 0) {
        for (;;) {
            word = sched_item_next(source, SCHED_ARG, word);
            if (!word || strcmp(word, "-f") == 0)
                break;
        }
        return word ? sched_item_next(source, SCHED_ARG, word) : NULL;
    }
    if (!shell && strcmp(name, "lua") != 0)
        return NULL;
    while (word) {
        word = sched_item_next(source, SCHED_ARG, word);
        if (!word || word[0] != '-')
            break;
        if (!word[1] || (shell && strpbrk(word, "cs")))
            return NULL;
        const bool takes_value = shell ? word[strlen(word) - 1] == 'o' : strchr("el", word[1]) && !word[2];
        if (takes_value)
            word = sched_item_next(source, SCHED_ARG, word); /* the flag's value */
    }
    return word;
}

/* In a container image, any file but those of /tmp and /data may be the image's, whatever this node has there. */
static bool may_be_in_container(const struct control_submission *s, const char *word)
{
    if (!sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL))
        return false;
    char *path = absolute_path(s->base, word);
    bool is_outside = path && (path_is_shared(path) || is_local_file(s, word));
    free(path);
    return !is_outside || path_is_in_volume(s, word);
}

/* The script in `python3 [-FLAG...] SCRIPT` and the like, if only this node has it. */
static const char *local_script_of(const struct control_submission *s, const struct sched_spec *source,
                                   const char *word)
{
    static const char *const interpreters[] = {"python", "bash", "perl", "ruby", "node", "Rscript"};
    bool is_interpreter = false;
    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        is_interpreter |= strncmp(base_name(word), interpreters[i], strlen(interpreters[i])) == 0;
    while (is_interpreter) {
        word = sched_item_next(source, SCHED_ARG, word);
        if (!word || word[0] != '-')
            break;
    }
    return is_interpreter && word && is_local_file(s, word) ? word : NULL;
}

/* The text after `#!`; NULL if the file does not start with that. */
static char *interpreter_line(char *head)
{
    head += saved_utf8_mark(head, HEAD_BYTES);
    return memcmp(head, "#!", 2) == 0 ? head + 2 + strspn(head + 2, " \t") : NULL;
}

/* A task would only report that some file is missing. */
static bool has_interpreter(struct control_submission *s, const char *program, char *line)
{
    line[strcspn(line, " \t\r\n")] = 0;
    bool is_elsewhere = path_is_shared(line) || sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL);
    if (line[0] != '/' || is_elsewhere || access(line, F_OK) == 0 || errno != ENOENT)
        return true;
    return sched_draft_fail(&s->draft, "%s: its interpreter %s does not exist%s", program, line, exec_advice(line));
}

static bool add_program(struct control_submission *s, const char *program)
{
    char path[STORE_PATH_MAX], head[HEAD_BYTES];
    struct stat status;
    if (strcmp(program, "exit") == 0 || strcmp(program, "exec") == 0) /* built into the shell */
        return sched_draft_add(&s->draft, SCHED_ARG, "sh") && sched_draft_add(&s->draft, SCHED_ARG, "-c") &&
               sched_draft_add(&s->draft, SCHED_ARG, "$0 \"$@\"") && sched_draft_add(&s->draft, SCHED_ARG, program);
    const bool may_be_in_image = strchr(program, '/') ? may_be_in_container(s, program)
                                                      : sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL) != NULL;
    if (may_be_in_image)
        return sched_draft_add(&s->draft, SCHED_ARG, program);
    if (!strchr(program, '/')) {
        snprintf(path, sizeof path, "%s/bin/%s", shoal_root() ? MOUNT_OUTSIDE : "", program);
        if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
            return sched_draft_fail(&s->draft, "%s: no such program in /bin%s", program,
                                    exec_advice(program)[0] ? exec_advice(program) : "; name any other by its path");
        return sched_draft_add(&s->draft, SCHED_ARG, program);
    }
    if (!add_input(s, program, true))
        return false;
    const struct input *input = find_input(s, program);
    if (!input || !input->hash[0])
        return add_argument(s, program);
    if (!sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL) && exec_lacks_loader(input->path))
        return sched_draft_fail(&s->draft, "%s: " EXEC_NO_LOADER, program);
    read_head(input->path, head);
    char *line = interpreter_line(head);
    bool failed;
    if (line)
        failed = !has_interpreter(s, program, line);
    else
        failed = memcmp(head, "\177ELF", 4) != 0 && !sched_draft_add(&s->draft, SCHED_ARG, "sh");
    if (failed)
        return false;
    return add_argument(s, program);
}

static bool add_list(struct control_submission *s, const char *path)
{
    char name[256];
    snprintf(name, sizeof name, "%.200s.lines", base_name(path));
    struct input *input = each_prepare(s, path) ? new_input(s, name) : NULL;
    if (!input)
        return false;
    input->path = strdup(s->list_path);
    return input->path ? add_copy(s, input) && sched_draft_add(&s->draft, SCHED_LIST, input->name)
                       : sched_draft_fail(&s->draft, "out of memory");
}

bool inputs_add_text(struct control_submission *s, const char *name, const char *text, size_t bytes)
{
    char path[] = "/tmp/input-XXXXXX";
    struct input *input = new_input(s, name);
    if (!input)
        return false;
    const int fd = mkstemp(path);
    if (fd < 0)
        return sched_draft_fail(&s->draft, "cannot copy %s to /tmp: %s", name, strerror(errno));
    input->path = strdup(path);
    input->is_temporary = true;
    int error = ENOMEM;
    if (input->path)
        error = store_write_all(fd, text, bytes);
    close(fd);
    if (!input->path)
        unlink(path);
    if (error)
        return sched_draft_fail(&s->draft, "cannot copy %s to /tmp: %s", name, strerror(error));
    return add_copy(s, input);
}

static bool add_files(struct control_submission *s, const struct sched_spec *source)
{
    SCHED_EACH_ITEM(path, source, SCHED_FILE)
    {
        if (!add_input(s, path, false))
            return false;
    }
    return true;
}

bool inputs_add_script(struct control_submission *s, const struct sched_draft *source)
{
    char head[HEAD_BYTES] = "";
    const char *name = sched_item_next(&source->spec, SCHED_ARG, NULL);
    const char *list = sched_item_next(&source->spec, SCHED_LIST, NULL);
    memcpy(head, source->script, source->script_bytes < HEAD_BYTES ? source->script_bytes : HEAD_BYTES - 1);
    char *line = interpreter_line(head);
    bool is_added = (!line || has_interpreter(s, name, line)) &&
                    inputs_add_text(s, name, source->script, source->script_bytes) &&
                    sched_draft_add(&s->draft, SCHED_FILE_ARG, name);
    for (const char *word = name; is_added;) {
        word = sched_item_next(&source->spec, SCHED_ARG, word);
        if (!word)
            break;
        is_added = sched_draft_add(&s->draft, SCHED_ARG, word);
    }
    return is_added && add_files(s, &source->spec) && (!list || add_list(s, list));
}

err_t inputs_resolve(struct control_submission *s, const struct sched_spec *source)
{
    const char *word = sched_item_next(source, SCHED_ARG, NULL), *script = word ? script_of(source, word) : NULL;
    const char *list = sched_item_next(source, SCHED_LIST, NULL);
    bool shell = word && strcmp(base_name(word), "sh") == 0, is_line = false;
    if (word && !script)
        script = local_script_of(s, source, word);
    if (word && !add_program(s, word))
        return E_NO_ENTRY;
    if (!add_files(s, source))
        return E_INVALID;
    if ((script && !may_be_in_container(s, script) && !add_input(s, script, true)) || (list && !add_list(s, list)))
        return E_INVALID;
    while (word) {
        word = sched_item_next(source, SCHED_ARG, word);
        if (!word)
            break;
        if (!(is_line ? add_line : add_argument)(s, word))
            return E_INVALID;
        is_line = shell && !script && strcmp(word, "-c") == 0;
    }
    return E_OK;
}

/* A job that fits without the paths is not refused for them. */
bool inputs_add_paths(struct control_submission *s)
{
    const char *first_left = NULL;
    uint32_t bytes = 0, left = 0;
    SCHED_EACH_ITEM(path, &s->draft.spec, SCHED_PATH)
    {
        bytes += sched_item_cost(SCHED_PATH, path);
    }
    for (uint32_t i = 0; i < s->input_count; i++)
        bytes += s->inputs[i].keeps_path ? sched_item_cost(SCHED_PATH, s->inputs[i].path) : 0;
    for (uint32_t i = 0; i < s->input_count; i++) {
        const struct input *input = &s->inputs[i];
        if (!can_show_at_path(input))
            continue;
        if (!input->keeps_path && bytes + sched_item_cost(SCHED_PATH, input->path) > SCHED_PATHS_BYTES_MAX) {
            if (!left++)
                first_left = input->path;
            continue;
        }
        bytes += input->keeps_path ? 0 : sched_item_cost(SCHED_PATH, input->path);
        if (!sched_draft_add(&s->draft, SCHED_PATH, input->path))
            return false;
    }
    if (left)
        control_warn(s->control,
                     "warning: %u of the inputs, from %s on, cannot keep their paths; tasks find them in $SHOAL_FILES",
                     left, first_left);
    return true;
}

err_t inputs_upload(struct control_submission *s)
{
    struct handle_info role = {0}; /* geteuid() does not tell the two roles apart */
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &role);
    for (uint32_t i = 0; i < s->input_count; i++) {
        const struct input *input = &s->inputs[i];
        int error = 0;
        if (input->hash[0])
            error = store_put_input(input->hash, input->path, badge_user(role.badge), s->draft.spec.token);
        if (error)
            return control_fail(s->control, E_IO, "cannot store %s in " STORE_MOUNT ": %s", input->path,
                                error == EBADMSG ? "it changed while it was read" : strerror(error));
    }
    return E_OK;
}
