/* The program and the libraries of a process, and their files.
 *
 * A path may lead to another build by now. So a file counts only if it has the object's first bytes: the headers and
 * build id of a Linux file, or the first code of an SDK program. If the kernel has evicted them, the path decides. */
#include <abi/open_files.h>
#include <abi/paging.h>
#include <abi/posix.h>
#include <base/crc32c.h>
#include <bundle/tree.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/process.h>
#include <os/memory.h>
#include <shoal/proc_mount.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stack.h"

#define HEAD_BYTES      1024u
#define SDK_CODE_OFFSET PAGE_BYTES /* in its file */

static struct object *objects;
static struct source {
    struct shown_name name;
    bool has_head;
    uint8_t head[HEAD_BYTES];
} *sources; /* with the same index */
static size_t count;

static void add(uint64_t start, uint64_t end, const struct shown_name *name)
{
    objects = grow(objects, count, sizeof *objects);
    sources = grow(sources, count, sizeof *sources);
    objects[count] = (struct object){.start = start, .end = end};
    sources[count].name = *name;
    sources[count].has_head = peek(start, sources[count].head, HEAD_BYTES);
    count++;
}

/* An object reaches from the mapping of its file's first page to the end of its code. A linker may put the code into
 * that page too, which is then mapped twice. */
static void list_mapped_files(void)
{
    struct region_info region = {0};
    struct shown_name name, current = {0};
    uint64_t start = 0, offset;
    uint32_t bytes;
    while (!process_region(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, sample.process.pid, region.end, &offset,
                           &region, sizeof region, NULL, &name, sizeof name, &bytes)) {
        if (!bytes)
            continue;
        name.path[name.path_bytes] = 0;
        if (name.inode != current.inode || name.device != current.device)
            start = 0;
        current = name;
        if (!start && !offset)
            start = region.start;
        if (!start || !(region.flags & VM_EXEC))
            continue;
        if (count && objects[count - 1].start == start)
            objects[count - 1].end = region.end;
        else
            add(start, region.end, &name);
    }
}

/* ---- Shoal's own programs are stripped, and the boot bundle has their symbols ---- */

static const struct bundle_tree *bundle(void)
{
    static struct bundle_tree tree;
    struct os_memory mapped;
    handle_t memory;
    if (tree.base)
        return &tree;
    require(process_image(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, STACK_PROGRAM, NULL, NULL, &memory));
    require(os_memory_attach(memory, VM_READ, &mapped));
    require(bundle_tree_init(&tree, mapped.at, mapped.bytes));
    return &tree;
}

static void find_in_bundle(struct object *object, const struct source *source)
{
    const struct bundle_tree *tree = bundle();
    for (const struct bundle_part *part = tree->parts; part < tree->parts + tree->count && !object->symbols; part++) {
        const struct bundle_part *program = strncmp(part->name, "sym/", strlen("sym/")) == 0
                                                ? bundle_tree_find(tree, part->name + strlen("sym"))
                                                : NULL;
        if (program && program->bytes >= SDK_CODE_OFFSET + HEAD_BYTES &&
            memcmp((const char *)bundle_tree_bytes(tree, program) + SDK_CODE_OFFSET, source->head, HEAD_BYTES) == 0) {
            object->symbols = bundle_tree_bytes(tree, part);
            object->symbol_bytes = part->bytes;
        }
    }
}

static void list_sdk_program(void)
{
    struct shown_name name = {0};
    strlcpy(name.path, sample.process.name, sizeof name.path);
    add(SDK_START, RUNTIME_START, &name);
    if (sources->has_head)
        find_in_bundle(objects, sources);
}

void objects_list(struct address_space *space)
{
    count = 0;
    if (sample.is_linux)
        list_mapped_files();
    else
        list_sdk_program();
    for (size_t i = 0; i < count; i++) {
        const struct source *s = &sources[i];
        const char *slash = strrchr(s->name.path, '/'), *name = slash ? slash + 1 : s->name.path;
        objects[i].name = *name ? name : "(deleted)";
        objects[i].identity = (uint64_t)crc32c(0, name, strlen(name)) << 32 ^
                              (s->has_head ? crc32c(0, s->head, HEAD_BYTES) : s->name.inode);
    }
    space->objects = objects;
    space->object_count = count;
}

/* ---- files ---- */

/* ESTALE: it is another file. */
static int open_checked(const char *path, const struct source *source)
{
    uint8_t head[HEAD_BYTES] = {0};
    const int fd = open(path, O_RDONLY | O_NONBLOCK);
    if (fd < 0)
        return -1;
    const bool is_read = pread(fd, head, sizeof head, sample.is_linux ? 0 : SDK_CODE_OFFSET) >= 0;
    if (is_read && (!source->has_head || memcmp(head, source->head, sizeof head) == 0))
        return fd;
    const int error = is_read ? ESTALE : errno;
    close(fd);
    errno = error;
    return -1;
}

/* `folders` has the format of PATH. */
static int open_in(const char *folders, const char *name, const struct source *source)
{
    char path[PATH_MAX];
    int fd = -1;
    for (const char *at = folders, *end; at && fd < 0; at = *end ? end + 1 : NULL) {
        end = at + strcspn(at, ":");
        snprintf(path, sizeof path, "%s/%.*s/%s", *at == '/' ? "" : sample.directory, (int)(end - at), at, name);
        fd = open_checked(path, source);
    }
    return fd;
}

/* Nothing records its path, so it is sought as a shell would, and among the files that travel with the job. */
static int open_sdk_program(const struct source *source)
{
    const char *word = sample.first_argument, *slash = strrchr(word, '/');
    const int fd = open_in(variable_in(sample.variables, "SHOAL_FILES"), slash ? slash + 1 : word, source);
    if (fd >= 0)
        return fd;
    if (slash)
        return open_in(*word == '/' ? "/" : ".", word, source);
    const char *folders = variable_in(sample.variables, "PATH");
    return open_in(folders ? folders : "/bin", word, source);
}

int object_open(const struct object *object)
{
    const struct source *source = &sources[object - objects];
    struct shown_name name = source->name;
    if (sample.is_linux && name.path[0])
        shoal_name_as_seen(&name);
    const int fd = sample.is_linux ? open_checked(name.path, source) : open_sdk_program(source);
    if (fd < 0)
        complain("cannot read %s: %s", name.path[0] ? name.path : "a mapped file",
                 errno == ESTALE ? "the file has changed since it was loaded" : strerror(errno));
    return fd;
}
