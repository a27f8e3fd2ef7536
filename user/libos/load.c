/* Process loading. A new process's addresses: program (below 2 GiB) ... first stack, guard, startup block, IPC buffer.
 */
#include <abi/paging.h>
#include <base/elf.h>
#include <os/load.h>
#include <os/stamp.h>
#include <os/startup.h>
#include <os/syscall.h>

#define STACK_HIGH (STARTUP_VA - 16 * PAGE_BYTES)
#define IPC_VA     (STARTUP_VA + LOAD_STARTUP_SPACE)
#define NAME_BYTES 31u

static uint64_t pages_up(uint64_t bytes)
{
    return (bytes + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1);
}

static uint64_t stack_bytes(const struct load *load)
{
    return load->stack_bytes ? pages_up(load->stack_bytes) : LOAD_STACK_BYTES;
}

/* Fresh Memory on the process's Budget, filled from `from`, mapped into it. Only the mapping holds it afterwards. */
static err_t map_copy(const struct load *load, handle_t process, uint64_t address, uint64_t bytes, const void *from,
                      uint64_t from_bytes, uint32_t vm_flags)
{
    handle_t memory;
    uint64_t done = 0, at;
    err_t err = os_create(load->budget, OBJECT_MEMORY, bytes, 0, 0, &memory);
    if (err != E_OK)
        return err;
    err = os_memory_rw(memory, 0, (void *)from, from_bytes, IPC_LEND_OUT, &done);
    if (err == E_OK && done != from_bytes)
        err = E_NO_MEMORY;
    if (err == E_OK)
        err = os_vm_map(process, memory, 0, bytes, address, vm_flags | VM_FIXED | VM_CHANGEABLE, &at);
    os_handle_close(memory);
    return err;
}

static err_t map_zeros(handle_t process, uint64_t address, uint64_t bytes, uint32_t vm_flags)
{
    uint64_t at;
    return os_vm_map(process, HANDLE_NONE, 0, bytes, address, vm_flags | VM_PRIVATE | VM_FIXED | VM_CHANGEABLE, &at);
}

static err_t map_segment(const struct load *load, handle_t process, const struct elf_segment *s)
{
    /* The last page of data is copied, because the rest of it must be zero. */
    uint64_t end = pages_up(s->file_bytes), shared = s->vm_flags & VM_WRITE ? s->file_bytes & ~(PAGE_BYTES - 1) : end,
             at;
    uint32_t private = s->vm_flags & VM_WRITE ? VM_PRIVATE | VM_CHANGEABLE : 0;
    err_t err = E_OK;
    if (shared)
        err = os_vm_map(process, load->memory, load->memory_offset + s->file_offset, shared, s->address,
                        s->vm_flags | VM_FIXED | private, &at);
    if (err == E_OK && end > shared)
        err = map_copy(load, process, s->address + shared, PAGE_BYTES,
                       (const uint8_t *)load->image + s->file_offset + shared, s->file_bytes - shared, s->vm_flags);
    if (err == E_OK && s->bytes > end)
        err = map_zeros(process, s->address + end, s->bytes - end, s->vm_flags);
    return err;
}

static err_t map_program(const struct load *load, handle_t process, const struct elf_plan *plan)
{
    err_t err = E_OK;
    for (uint32_t i = 0; err == E_OK && i < plan->count; i++)
        err = map_segment(load, process, &plan->segments[i]);
    if (err == E_OK)
        err = map_zeros(process, STACK_HIGH - stack_bytes(load), stack_bytes(load), VM_READ | VM_WRITE);
    return err;
}

void os_load_abandon(const struct loaded *loaded)
{
    os_control(loaded->process, OP_PROCESS_KILL, EXIT_KILLED, 9, 0, 0);
    os_handle_close(loaded->process);
    if (loaded->thread)
        os_handle_close(loaded->thread);
}

/* The kernel takes printable ASCII only. */
static uint32_t printable_name(const char *from, char name[NAME_BYTES])
{
    uint32_t length = 0;
    for (; length < NAME_BYTES && from[length]; length++)
        name[length] = from[length] >= ' ' && from[length] <= '~' ? from[length] : '?';
    return length;
}

err_t os_load_image(const struct load *load, struct loaded *loaded_out, const char **why_out)
{
    struct elf_plan plan;
    char name[NAME_BYTES];
    err_t err = elf_plan(load->image, load->image_bytes, &plan, why_out);
    if (err != E_OK)
        return err;
    const char *refusal = os_stamp_refusal(load->image, load->image_bytes);
    if (refusal && why_out)
        *why_out = refusal;
    if (refusal)
        return E_BAD_IMAGE;
    *loaded_out = (struct loaded){.entry = plan.entry, .stack_high = STACK_HIGH, .ipc_buffer = IPC_VA};
    err = os_create(load->budget, OBJECT_PROCESS, (uint64_t)name, printable_name(load->name, name), load->priority,
                    &loaded_out->process);
    if (err != E_OK)
        return err;
    err = map_program(load, loaded_out->process, &plan);
    if (err != E_OK)
        os_load_abandon(loaded_out);
    return err;
}

err_t os_load_thread(struct load *load, struct loaded *loaded)
{
    err_t err = os_create(load->budget, OBJECT_THREAD, loaded->process, IPC_VA, load->priority, &loaded->thread);
    load->handles[STARTUP_PROCESS] = loaded->process;
    load->handles[STARTUP_THREAD] = loaded->thread;
    load->handles[STARTUP_BUDGET] = load->budget;
    for (uint32_t i = 0; err == E_OK && i < STARTUP_HANDLES; i++) {
        if (!load->handles[i])
            continue;
        struct sys_result r = os_control(loaded->process, OP_PROCESS_GRANT, load->handles[i], RIGHTS_ALL, 0, 0);
        load->handles[i] = (handle_t)r.value;
        err = r.err;
    }
    return err;
}

struct piece {
    uint64_t offset;
    const void *from;
    uint64_t bytes;
};

static err_t map_pieces(const struct load *load, handle_t process, const struct piece *pieces, uint32_t count,
                        uint64_t bytes)
{
    handle_t memory;
    uint64_t unused;
    err_t err = os_create(load->budget, OBJECT_MEMORY, bytes, 0, 0, &memory);
    if (err != E_OK)
        return err;
    for (const struct piece *p = pieces; err == E_OK && p < pieces + count; p++)
        if (p->bytes)
            err = os_memory_rw(memory, p->offset, (void *)p->from, p->bytes, IPC_LEND_OUT, &unused);
    if (err == E_OK)
        err = os_vm_map(process, memory, 0, pages_up(bytes), STARTUP_VA, VM_READ | VM_WRITE | VM_FIXED, &unused);
    os_handle_close(memory);
    return err;
}

err_t os_load_startup(const struct load *load, const struct loaded *loaded)
{
    const char *directory = load->directory ? load->directory : "/";
    struct startup s = {.magic = STARTUP_MAGIC,
                        .ipc_buffer = loaded->ipc_buffer,
                        .stack_low = STACK_HIGH - stack_bytes(load),
                        .stack_high = STACK_HIGH,
                        .argc = load->argc,
                        .envc = load->envc,
                        .argv_offset = sizeof s,
                        .envv_offset = sizeof s + load->arguments_bytes,
                        .cwd_offset = sizeof s + load->arguments_bytes + load->environment_bytes,
                        .fd_mask = load->fd_mask,
                        .process_id = load->process_id,
                        .tty_flags = load->tty_flags,
                        .level = load->level};
    uint64_t strings_end = s.cwd_offset + __builtin_strlen(directory) + 1, inherited_at = (strings_end + 7) & ~7ull;
    const struct piece pieces[] = {{0, &s, sizeof s},
                                   {s.argv_offset, load->arguments, load->arguments_bytes},
                                   {s.envv_offset, load->environment, load->environment_bytes},
                                   {s.cwd_offset, directory, strings_end - s.cwd_offset},
                                   {inherited_at, load->inherited, load->inherited_bytes}};
    if (strings_end > STARTUP_ARGUMENTS_MAX + PAGE_BYTES)
        return E_TOO_LONG;
    s.bytes = load->inherited ? inherited_at + load->inherited_bytes : strings_end;
    __builtin_memcpy(s.handles, load->handles, sizeof s.handles);
    return map_pieces(load, loaded->process, pieces, sizeof pieces / sizeof pieces[0], s.bytes);
}

err_t os_load(const struct load *load, struct loaded *loaded_out, const char **why_out)
{
    struct load granted = *load;
    err_t err = os_load_image(load, loaded_out, why_out);
    if (err != E_OK)
        return err;
    err = os_load_thread(&granted, loaded_out);
    if (err == E_OK)
        err = os_load_startup(&granted, loaded_out);
    if (err != E_OK)
        os_load_abandon(loaded_out);
    return err;
}

err_t os_load_run(const struct loaded *loaded)
{
    return os_control(loaded->thread, OP_THREAD_START, loaded->entry, loaded->stack_high, STARTUP_VA, 0).err;
}
