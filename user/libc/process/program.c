/* Loading a program for exec and posix_spawn: its file, #! lines, arguments and descriptors. */
#include <abi/net_mounts.h>
#include <abi/paging.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <idl/process.h>
#include <os/own_maps.h>
#include <os/spawn.h>
#include <os/stamp.h>
#include <shoal/fd.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files/paths/request_ids.h"
#include "ids.h"
#include "process.h"

#define INTERPRETERS_MAX 4
#define LINE_BYTES       256u
#define WORD_BYTES_MAX   131072u /* of one argument or variable, as on Linux */
#define STACK_BYTES_MIN  (64ull << 10)
#define STACK_BYTES_MAX  (1ull << 30)

/* ---- the file ---- */

static err_t read_whole(handle_t file, const struct load *load)
{
    for (uint64_t done = 0; done < load->image_bytes;) {
        uint64_t left = load->image_bytes - done;
        uint32_t count = 0;
        TRY(file_read_bulk(file, DEADLINE_NEVER, done, load->memory, done, left < IPC_LENT_MAX ? left : IPC_LENT_MAX,
                           &count));
        if (!count)
            return E_BAD_IMAGE;
        done += count;
    }
    return os_control(load->memory, OP_MEMORY_SEAL, 0, 0, 0, 0).err;
}

/* All who run a file share its pages, unless its server cannot hand them out. */
static err_t share_or_read(handle_t file, struct load *load)
{
    if (file_memory(file, DEADLINE_NEVER, 0, 0, load->image_bytes, &load->memory, &load->memory_offset,
                    &load->image_bytes) == E_OK)
        return E_OK;
    load->memory_offset = 0;
    TRY(os_create(load->budget, OBJECT_MEMORY, load->image_bytes, MEMORY_SHARED, 0, &load->memory));
    return read_whole(file, load);
}

static err_t take_image(handle_t file, struct load *load)
{
    if (!load->image_bytes)
        return E_BAD_IMAGE;
    TRY(linux_program_check_file(file, load->image_bytes));
    return share_or_read(file, load);
}

static err_t request_image(handle_t server, const struct start *s, void *context)
{
    struct load *load = context;
    struct opening file = {.flags = OPEN_READ};
    err_t err = path_send_open_program(server, s, &file);
    if (err)
        return err;
    os_handle_close(load->memory); /* of an earlier try */
    load->memory = HANDLE_NONE;
    load->image_bytes = file.bytes;
    err = take_image(file.handle, load);
    os_handle_close(file.handle);
    return err;
}

static err_t find_open_image(struct load *load, int fd, bool check_mode)
{
    struct stat status;
    if (fstat(fd, &status))
        return E_NO_ENTRY;
    if (!S_ISREG(status.st_mode) || (check_mode && !(status.st_mode & 0111)))
        return E_ACCESS;
    load->image_bytes = (uint64_t)status.st_size;
    return take_image(shoal_fd_handle(fd), load);
}

/* The pages of a program in this node's boot bundle are shared, not copied. */
static err_t find_in_bundle(struct load *load, const char *absolute)
{
    const char *path = mount_inherited_path(absolute);
    if (!path)
        return E_NO_ENTRY;
    return process_image(libc_process_server(), DEADLINE_NEVER, path, &load->memory_offset, &load->image_bytes,
                         &load->memory);
}

static err_t find_image(struct load *load, const char *path, bool check_mode)
{
    char absolute[PATH_MAX_BYTES];
    struct file_attributes file;
    if (strncmp(path, "/bin/", 5) == 0 && find_in_bundle(load, path) == E_OK)
        return E_OK;
    const int fd = file_descriptor_named(path);
    if (fd >= 0)
        return find_open_image(load, fd, check_mode);
    const struct path_at program = {AT_FDCWD, path, FINAL_TARGET};
    const err_t err = path_call(program, check_mode ? FILE_IDS_WANT_EXECUTE : 0, path_send_attributes, &file);
    if (err)
        return err;
    if (file.kind != FILE_REGULAR || (check_mode && !(file.mode & 0111)))
        return file.kind == FILE_DIRECTORY ? E_IS_DIRECTORY : E_ACCESS;
    if (check_mode && file_device_is_net(file.device)) /* only its server knows whom the mode admits */
        TRY(path_call(program, NEEDS_ACCESS | FILE_IDS_WANT_EXECUTE, path_send_attributes, &file));
    if (file.device == FILE_DEVICE_BUNDLE && !path_resolve(program, absolute) && !find_in_bundle(load, absolute))
        return E_OK;
    return path_call(program, 0, request_image, load);
}

static void close_image(struct load *load)
{
    if (load->image)
        os_vm_unmap(os_process(), (uint64_t)load->image, pages_up(load->image_bytes));
    if (load->memory)
        os_handle_close(load->memory);
    load->image = NULL;
    load->memory = HANDLE_NONE;
}

static err_t open_image(struct load *load, const char *path, bool check_mode)
{
    uint64_t at = 0;
    close_image(load);
    err_t err = find_image(load, path, check_mode);
    if (!err && !load->image_bytes)
        err = E_BAD_IMAGE;
    if (!err)
        err = os_map_own(load->memory, load->memory_offset, pages_up(load->image_bytes), VM_READ, &at);
    load->image = (const void *)at;
    load->name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    if (err)
        return err;
    return linux_program_check_image(load->image, load->image_bytes);
}

err_t program_open_helper(struct load *load, const char *path)
{
    uint64_t at = 0;
    close_image(load);
    err_t err = process_image(libc_process_server(), DEADLINE_NEVER, path, &load->memory_offset, &load->image_bytes,
                              &load->memory);
    if (!err)
        err = os_map_own(load->memory, load->memory_offset, pages_up(load->image_bytes), VM_READ, &at);
    load->image = (const void *)at;
    return err == E_NO_ENTRY ? E_BAD_IMAGE : err;
}

/* ---- #! ---- */

/* The words in front of a script's arguments. They are filled in from the back, and end with NULL. */
struct interpreters {
    char lines[INTERPRETERS_MAX + 1][LINE_BYTES];
    char *words[2 * INTERPRETERS_MAX + 2], **first;
    const char *program; /* the path of the file that is open */
};

/* Copies what follows "#!", without a byte order mark, carriage return or trailing blanks. False: no such line. */
static bool interpreter_line(const struct load *load, char line[LINE_BYTES])
{
    const char *at = load->image, *end = at + load->image_bytes;
    size_t length = 0;
    if (end - at >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0)
        at += 3;
    if (end - at < 2 || at[0] != '#' || at[1] != '!')
        return false;
    for (at += 2; at < end && *at != '\n' && *at != '\r'; at++) {
        if (length == LINE_BYTES - 1)
            return false;
        line[length++] = *at;
    }
    while (length && strchr(" \t", line[length - 1]))
        length--;
    line[length] = 0;
    return length > 0;
}

static err_t open_interpreter(struct load *load, char *line, struct interpreters *list)
{
    char *path = line + strspn(line, " \t"), *gap = path + strcspn(path, " \t");
    if (*gap)
        *--list->first = gap + strspn(gap, " \t");
    *gap = 0;
    *--list->first = path;
    err_t err = open_image(load, list->program = path, false);
    if (err == E_NO_ENTRY && strncmp(path, "/usr/", 5) == 0 && strstr(path, "/bin/")) /* all programs are in /bin */
        err = open_image(load, list->program = strstr(path, "/bin/"), false);
    return err;
}

static err_t open_program(struct load *load, const struct program_request *request, struct interpreters *list)
{
    list->first = &list->words[2 * INTERPRETERS_MAX + 1];
    *list->first = NULL;
    err_t err = open_image(load, list->program = request->path, request->check_mode);
    for (int depth = 0; !err && interpreter_line(load, list->lines[depth]); depth++) {
        if (depth == 0)
            *--list->first = (char *)request->path;
        if (depth < INTERPRETERS_MAX)
            err = open_interpreter(load, list->lines[depth], list);
        else
            err = E_LOOP;
    }
    return err;
}

/* ---- arguments ---- */

static size_t measure(char *const *words, uint32_t *count)
{
    size_t bytes = 0;
    for (; words && *words; words++, ++*count) {
        const size_t length = strlen(*words);
        bytes += length < WORD_BYTES_MAX ? length + 1 : STARTUP_ARGUMENTS_MAX + 1;
    }
    return bytes;
}

static char *pack(char *to, char *const *words)
{
    for (; words && *words; words++)
        to = stpcpy(to, *words) + 1;
    return to;
}

/* exec keeps the thread's IPC buffer, and a loader before release 0.4 put that 1 MiB after the startup block. */
static size_t strings_limit(void)
{
    return (uint64_t)os_ipc_buffer() - STARTUP_VA < LOAD_STARTUP_SPACE ? STARTUP_BYTES_MAX - PAGE_BYTES
                                                                       : STARTUP_ARGUMENTS_MAX;
}

static err_t pack_strings(struct program *p, char *const *for_runtime, char *const *front,
                          const struct program_request *request)
{
    char *const *arguments = request->arguments;
    if (*front && arguments && *arguments)
        arguments++; /* the script's path replaces argv[0] */
    size_t arguments_bytes =
        measure(for_runtime, &p->load.argc) + measure(front, &p->load.argc) + measure(arguments, &p->load.argc);
    size_t environment_bytes = measure(request->environment, &p->load.envc);
    if (arguments_bytes + environment_bytes > strings_limit())
        return E_TOO_BIG;
    p->strings = malloc(arguments_bytes + environment_bytes + 1);
    if (!p->strings)
        return E_NO_MEMORY;
    pack(pack(pack(pack(p->strings, for_runtime), front), arguments), request->environment);
    p->load.arguments = p->strings;
    p->load.arguments_bytes = (uint32_t)arguments_bytes;
    p->load.environment = p->strings + arguments_bytes;
    p->load.environment_bytes = (uint32_t)environment_bytes;
    return E_OK;
}

/* An errno value could not tell the reason, and a shell would run the file as a script. So bin/loader starts in its
 * place and says why, as Linux's dynamic loader does for a missing version of a library. */
static err_t open_refuser(struct program *p, const char *program, const char *refusal)
{
    char *const words[] = {"loader", (char *)program, (char *)refusal, NULL};
    TRY(pack_strings(p, words, (char *[]){NULL}, &(struct program_request){0}));
    return program_open_helper(&p->load, "/bin/loader");
}

err_t program_load(struct program *p, const struct program_request *request, handle_t budget)
{
    struct interpreters list;
    uint64_t stack = limit_of(RLIMIT_STACK) < STACK_BYTES_MAX ? limit_of(RLIMIT_STACK) : STACK_BYTES_MAX;
    memset(p, 0, offsetof(struct program, directory));
    p->load = (struct load){.budget = budget,
                            .level = 9,
                            .priority = PRIORITY_NORMAL,
                            .stack_bytes = stack > STACK_BYTES_MIN ? stack : STACK_BYTES_MIN,
                            .directory = cwd_last_name(p->directory)};
    err_t err = open_program(&p->load, request, &list);
    const bool is_linux = err == E_LINUX_PROGRAM;
    const char *refusal = err ? NULL : os_stamp_refusal(p->load.image, p->load.image_bytes);
    if (is_linux)
        err = linux_runtime_open(&p->load);
    if (refusal)
        err = open_refuser(p, list.program, refusal);
    else if (!err)
        err = pack_strings(p, (char *[]){is_linux ? (char *)list.program : NULL, NULL}, list.first, request);
    if (!err)
        err = os_load_image(&p->load, &p->loaded, NULL);
    close_image(&p->load);
    p->load.name = NULL;
    return err;
}

/* ---- descriptors ---- */

/* Descriptors 0 to 6 also go into the startup slots, where programs without this library look for them. */
static err_t pass_descriptor(struct program *p, uint32_t fd, const struct open_file *file, handle_t process)
{
    struct sys_result r = os_control(process, OP_PROCESS_GRANT, file->handle, RIGHTS_ALL, 0, 0);
    if (r.err && r.err != E_GONE) /* a descriptor whose server has ended stays occupied */
        return r.err;
    p->inherited->descriptors[p->inherited->descriptor_count++] =
        (struct inherited_descriptor){fd, (handle_t)r.value, file->kind, (uint32_t)file->flags};
    if (fd < SPAWN_FDS) {
        p->load.handles[fd < 3 ? STARTUP_STDIN + fd : STARTUP_FDS + fd - 3] = (handle_t)r.value;
        p->load.fd_mask |= 1u << fd;
    }
    return E_OK;
}

err_t program_finish(struct program *p, const struct descriptors *d, handle_t process)
{
    err_t err = E_OK;
    const int groups = groups_chosen(0, NULL);
    p->inherited =
        malloc(sizeof *p->inherited + (size_t)d->count * sizeof p->inherited->descriptors[0] +
               sizeof(struct inherited_more) + sizeof(struct inherited_rights) + (size_t)groups * sizeof(gid_t));
    if (!p->inherited)
        return E_NO_MEMORY;
    limits_save(p->inherited);
    ids_save(&p->inherited->user);
    p->inherited->descriptor_count = 0;
    for (int fd = 0; !err && fd < d->count; fd++)
        if (d->at[fd].file && !d->at[fd].close_on_exec)
            err = pass_descriptor(p, (uint32_t)fd, d->at[fd].file, process);
    p->load.inherited = p->inherited;
    struct inherited_more *more = (void *)&p->inherited->descriptors[p->inherited->descriptor_count];
    limits_save_more(more);
    p->load.inherited_bytes = (uint32_t)((char *)ids_save_rights((void *)(more + 1), groups) - (char *)p->inherited);
    if (err)
        return err;
    return os_load_startup(&p->load, &p->loaded);
}

void program_pass_handles(struct program *p)
{
    static const uint8_t slots[] = {STARTUP_NAMES, STARTUP_SYSTEM, STARTUP_SUPERVISOR, STARTUP_CLUSTER};
    for (size_t i = 0; i < sizeof slots; i++)
        p->load.handles[slots[i]] = os_startup_handle(slots[i]);
    for (uint32_t slot = STARTUP_EXTRA; slot < STARTUP_HANDLES; slot++)
        p->load.handles[slot] = os_startup_handle(slot);
    p->load.fd_mask |= STARTUP_DIRECTORY_IS_CURRENT | (chroot_is_set ? STARTUP_HAS_TOP : 0) |
                       (ids_are_dropped ? STARTUP_DROPPED_IDS : 0);
}

void program_free(struct program *p)
{
    free(p->strings);
    free(p->inherited);
}

int program_errno(err_t err)
{
    switch (err) {
    case E_OK:
        return 0;
    case E_TOO_BIG:
        return E2BIG;
    case E_IS_DIRECTORY:
        return EACCES;
    case E_FULL:
        return EMFILE;
    default:
        return libc_errno(err);
    }
}

int program_search(const char *name, int (*attempt)(const char *path, void *context), void *context)
{
    char path[PATH_MAX_BYTES];
    int result = ENOENT;
    if (!*name || strchr(name, '/'))
        return attempt(name, context);
    for (const char *at = getenv("PATH") ? getenv("PATH") : "/bin";; at++) {
        size_t length = strcspn(at, ":");
        if (length + strlen(name) + 2 > sizeof path)
            return ENAMETOOLONG;
        memcpy(path, at, length);
        path[length] = '/';
        strcpy(path + length + (length > 0), name);
        int error = attempt(path, context);
        if (error != ENOENT && error != ENOTDIR && error != EACCES)
            return error;
        if (error == EACCES)
            result = error;
        at += length;
        if (!*at)
            return result;
    }
}
