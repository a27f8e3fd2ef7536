/* From a preparation and an image to a running process. */
#include "process.h"

#include <base/elf.h>
#include <os/load.h>
#include <os/memory.h>
#include <os/stamp.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

static struct preparation *spare; /* one is kept, since most starts do not overlap */
static uint32_t preparation_count;

struct preparation *preparation_take(void)
{
    struct preparation *p = spare;
    if (preparation_count == PREPARATIONS_MAX || (!p && os_pages(sizeof *p, (void **)&p)))
        return NULL;
    spare = NULL;
    preparation_count++;
    memset(p, 0, offsetof(struct preparation, strings));
    return p;
}

void preparation_free(struct child *c)
{
    struct preparation *p = c->preparation;
    if (!p)
        return;
    for (uint32_t i = 0; i < STARTUP_HANDLES; i++)
        if (p->handles[i])
            os_handle_close(p->handles[i]);
    if (spare)
        os_vm_unmap(os_process(), (uint64_t)p, (sizeof *p + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1));
    else
        spare = p;
    preparation_count--;
    c->preparation = NULL;
}

bool bundle_image(const char *path, struct image *image_out)
{
    const struct bundle_part *part = path[0] == '/' ? bundle_tree_find(&server_state.bundle, path) : NULL;
    if (part)
        *image_out = (struct image){server_state.bundle_memory, part->offset,
                                    bundle_tree_bytes(&server_state.bundle, part), part->bytes};
    return part != NULL;
}

bool bundle_program(const char *path, struct image *image_out)
{
    struct elf_linux headers;
    if (!bundle_image(path, image_out) || image_out->length < 4 || memcmp(image_out->bytes, "\177ELF", 4) != 0)
        return false;
    const struct elf_source file = elf_in_memory(image_out->bytes, image_out->length);
    return elf_linux_read(&file, &headers) == E_WRONG_TYPE && !os_stamp_refusal(image_out->bytes, image_out->length);
}

/* What every process of this node has, unless its starter gave something else. Of the cluster it has what it was given:
 * this server's own handle would be more than its starter may have. */
static err_t give_own(struct child *c)
{
    handle_t *slot = &c->preparation->handles[STARTUP_CONTROL];
    return *slot ? E_OK : child_mint(c, BADGE_SELF | badge_of_user(c->user), slot);
}

static uint32_t descriptor_mask(const struct preparation *p)
{
    uint32_t mask = 0;
    for (uint32_t fd = 0; fd < 7; fd++)
        if (p->handles[fd < 3 ? STARTUP_STDIN + fd : STARTUP_FDS + fd - 3])
            mask |= 1u << fd;
    return mask;
}

static err_t load(struct child *c, const struct image *image, struct loaded *loaded_out)
{
    struct preparation *p = c->preparation;
    const char *directory = p->strings + p->arguments_bytes + p->environment_bytes;
    struct load load = {.memory = image->memory,
                        .memory_offset = image->offset,
                        .image = image->bytes,
                        .image_bytes = image->length,
                        .budget = c->budget,
                        .name = c->command,
                        .level = 9,
                        .priority = c->priority,
                        .stack_bytes = LOAD_PROGRAM_STACK_BYTES,
                        .process_id = process_id_for_startup(pid_process(c->pid)),
                        .argc = p->argc,
                        .envc = p->envc,
                        .arguments = p->strings,
                        .arguments_bytes = p->arguments_bytes,
                        .environment = p->strings + p->arguments_bytes,
                        .environment_bytes = p->environment_bytes,
                        .directory = p->taken > p->argc + p->envc ? directory : "/",
                        .fd_mask = descriptor_mask(p)};
    if (p->taken < p->argc + p->envc)
        return E_INVALID; /* fewer strings than were announced */
    memcpy(load.handles, p->handles, sizeof load.handles);
    return os_load(&load, loaded_out, NULL);
}

err_t child_start(struct child *c, const struct image *image)
{
    struct loaded loaded;
    err_t err = c->budget ? E_OK : child_make_budget(c);
    if (!err)
        err = give_own(c);
    if (!err)
        err = load(c, image, &loaded);
    if (err) {
        child_drop_budget(c);
        return err;
    }
    c->fenced |=
        (c->tree_flags & TREE_LEASED) || ((c->tree_flags & TREE_CONTAINED) && c->preparation->handles[STARTUP_EXTRA]);
    preparation_free(c);
    child_running(c, loaded.process);
    group_listen(c);
    (void)os_load_run(&loaded); /* fails only if its tree was just killed, which the watch reports */
    os_handle_close(loaded.thread);
    return E_OK;
}

/* bin/loader gets the path in front of the program's arguments. */
err_t child_start_loader(struct child *c)
{
    struct preparation *p = c->preparation;
    struct image image;
    uint32_t path_bytes = (uint32_t)strlen(p->path) + 1;
    if (!bundle_image("/bin/loader", &image))
        return E_NO_ENTRY;
    memmove(p->strings + path_bytes, p->strings, p->bytes);
    memcpy(p->strings, p->path, path_bytes);
    p->arguments_bytes += path_bytes;
    p->argc++;
    p->taken++;
    err_t err = child_start(c, &image);
    if (err)
        child_kill(c, SIGNAL_KILL);
    return err;
}
