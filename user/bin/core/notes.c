/* The notes: threads, the signal, the command, the auxiliary vector and the mapped files. */
#include <shoal/proc_mount.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "core.h"

enum { NT_PRSTATUS = 1, NT_FPREGSET = 2, NT_PRPSINFO = 3, NT_AUXV = 6, NT_SIGINFO = 0x53494749, NT_FILE = 0x46494c45 };
enum { LINUX_SIGBUS = 7, LINUX_SIGSYS = 31, LINUX_CS = 0x33, LINUX_SS = 0x2b, FXSAVE_BYTES = 512 };

#define MAPPINGS_MAX 65536u

struct status_note {
    int32_t signal, code, error, current_signal;
    uint64_t pending, mask;
    struct core_ids ids;
    uint64_t times[8];
    uint64_t general[15], call, rip, cs, rflags, rsp, ss, fs_base, other_segments[5];
    uint64_t has_vectors;
};
static_assert(sizeof(struct status_note) == 336, "elf_prstatus");

struct process_note {
    uint64_t state, flags;
    uint32_t user, group;
    struct core_ids ids;
    char name[16], arguments[80];
};
static_assert(sizeof(struct process_note) == 136, "elf_prpsinfo");

struct signal_note {
    int32_t signal, error, code, padding;
    uint64_t address, rest[13];
};
static_assert(sizeof(struct signal_note) == 128, "siginfo_t");

bool is_linux(void)
{
    return crashed.settings.auxiliary.bytes != 0;
}

/* The other crash signals have Linux's numbers. */
static int linux_signal(void)
{
    if (crashed.signal == SIGBUS)
        return LINUX_SIGBUS;
    return crashed.signal == SIGSYS ? LINUX_SIGSYS : (int)crashed.signal;
}

static void note(FILE *to, uint32_t type, const void *data, size_t bytes)
{
    const struct {
        uint32_t owner_bytes, bytes, type;
        char owner[8];
    } head = {sizeof "CORE", (uint32_t)bytes, type, "CORE"};
    fwrite(&head, sizeof head, 1, to);
    fwrite(data, 1, bytes, to);
    fwrite("\0\0", 1, -bytes % 4, to);
}

static void note_thread(FILE *to, size_t index)
{
    static uint8_t vectors[PAGE_BYTES];
    const struct captured_thread *t = &crashed.threads[index];
    const struct thread_registers *r = &t->registers;
    struct status_note status = {.signal = linux_signal(),
                                 .current_signal = linux_signal(),
                                 .ids = crashed.ids,
                                 .call = UINT64_MAX,
                                 .rip = r->rip,
                                 .cs = LINUX_CS,
                                 .rflags = r->rflags,
                                 .rsp = r->rsp,
                                 .ss = LINUX_SS,
                                 .fs_base = r->fs_base,
                                 .has_vectors = t->has_vectors};
    status.ids.pid = (int32_t)thread_id(crashed.threads, index, (uint32_t)crashed.ids.pid);
    memcpy(status.general, r, sizeof status.general);
    note(to, NT_PRSTATUS, &status, sizeof status);
    if (t->has_vectors &&
        !capture(OP_CAPTURE_THREAD, crashed.process, index, &(struct captured_thread){0}, (uint64_t)vectors).err)
        note(to, NT_FPREGSET, vectors, FXSAVE_BYTES);
}

static void note_signal(FILE *to)
{
    enum { FIRST_CODE = 1, SECOND_CODE = 2 }; /* SEGV_MAPERR; SEGV_ACCERR or BUS_ADRERR */
    struct signal_note info = {.signal = linux_signal()};
    struct captured_region r;
    if (crashed.info.code) {
        const bool is_access = crashed.signal == SIGSEGV || crashed.signal == SIGBUS;
        info.address = is_access ? crashed.info.fault_address : crashed.info.fault_ip;
        const bool is_mapped =
            !capture(OP_CAPTURE_REGION, crashed.process, info.address, &r, 0).err && r.start <= info.address;
        info.code = is_access && is_mapped ? SECOND_CODE : FIRST_CODE;
    }
    note(to, NT_SIGINFO, &info, sizeof info);
}

static void note_process(FILE *to)
{
    const struct startup *s = &crashed.startup;
    struct process_note info = {.user = getuid(), .group = getgid(), .ids = crashed.ids};
    struct process_span words = {STARTUP_VA + s->argv_offset, s->envv_offset - s->argv_offset};
    if (is_linux())
        (void)peek(PROCESS_PARTS_VA + offsetof(struct process_parts, spans[PART_ARGUMENTS]), &words, sizeof words);
    const size_t bytes = MIN(words.bytes, sizeof info.arguments - 1);
    (void)peek(words.address, info.arguments, bytes);
    for (size_t i = 0; i + 1 < bytes; i++)
        if (!info.arguments[i])
            info.arguments[i] = ' ';
    strlcpy(info.name, crashed.info.name, sizeof info.name);
    note(to, NT_PRPSINFO, &info, sizeof info);
}

static void note_auxiliary(FILE *to)
{
    uint8_t vector[1024];
    const struct process_span *span = &crashed.settings.auxiliary;
    if (span->bytes <= sizeof vector && peek(span->address, vector, span->bytes))
        note(to, NT_AUXV, vector, span->bytes);
}

static void write_name(FILE *to, uint64_t address)
{
    const size_t head = offsetof(struct shown_name, path);
    struct shown_name name = {0};
    if (peek(address, &name, head) && name.path_bytes < sizeof name.path &&
        peek(address + head, name.path, name.path_bytes) && name.path[0])
        shoal_name_as_seen(&name);
    fputs(name.path[0] ? name.path : "(deleted)", to);
    fputc(0, to);
}

static void note_files(FILE *to)
{
    static struct shown_mapping all[MAPPINGS_MAX];
    struct shown_files files;
    struct shown_mappings list;
    char *data;
    size_t bytes;
    if (!peek(SHOWN_FILES_VA, &files, sizeof files) || !peek(files.mappings, &list, sizeof list))
        return;
    const size_t count = MIN(list.count, MAPPINGS_MAX);
    if (!peek(list.address, all, count * sizeof *all))
        return;
    FILE *stream = open_memstream(&data, &bytes);
    require(stream ? E_OK : E_NO_MEMORY);
    fwrite((uint64_t[]){count, PAGE_BYTES}, sizeof(uint64_t), 2, stream);
    for (size_t i = 0; i < count; i++)
        fwrite((uint64_t[]){all[i].start, all[i].end, all[i].offset / PAGE_BYTES}, sizeof(uint64_t), 3, stream);
    for (size_t i = 0; i < count; i++)
        write_name(stream, all[i].name);
    require(ferror(stream) || fclose(stream) ? E_NO_MEMORY : E_OK);
    note(to, NT_FILE, data, bytes);
    free(data);
}

/* A debugger takes the first thread for the one that crashed. The Linux runtime's own threads are left out. */
void notes_write(FILE *to)
{
    size_t first = 0;
    require(crashed.thread_count ? E_OK : E_GONE);
    for (size_t i = 0; i < crashed.thread_count; i++)
        if (crashed.threads[i].mask & MASK_OF_CRASH)
            first = i;
    note_thread(to, first);
    note_process(to);
    note_signal(to);
    if (is_linux()) {
        note_auxiliary(to);
        note_files(to);
    }
    for (size_t i = 0; i < crashed.thread_count; i++)
        if (i != first && thread_is_programs(&crashed.threads[i], is_linux()))
            note_thread(to, i);
}
