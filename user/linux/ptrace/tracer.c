/* ptrace. The process server decides what the caller may do, and tracee.c is the other side. */
#include <idl/tracing.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "stop_record.h"
#include "tracee.h"

static_assert(sizeof(struct stop_record) <= TRACING_RECORD_RECORD_MAX, "it fits a message");
static_assert(sizeof(struct stop_record) == 3072, "a tracer of release 0.6 rejects a longer one");
static_assert(TASK_NAME_BYTES == HOST_NAME_BYTES, "the process server reads task.name");

enum {
    TRACEME = 0,
    PEEKTEXT = 1,
    PEEKDATA = 2,
    PEEKUSER = 3,
    POKETEXT = 4,
    POKEDATA = 5,
    POKEUSER = 6,
    CONT = 7,
    KILL = 8,
    SINGLESTEP = 9,
    GETREGS = 12,
    SETREGS = 13,
    GETFPREGS = 14,
    SETFPREGS = 15,
    ATTACH = 16,
    DETACH = 17,
    SYSCALL = 24,
    SETOPTIONS = 0x4200,
    GETEVENTMSG = 0x4201,
    GETSIGINFO = 0x4202,
    SETSIGINFO = 0x4203,
    GETREGSET = 0x4204,
    SETREGSET = 0x4205,
    SEIZE = 0x4206,
    INTERRUPT = 0x4207,
    LISTEN = 0x4208,
    GETSIGMASK = 0x420a,
    SETSIGMASK = 0x420b,
    GET_SYSCALL_INFO = 0x420e
};
enum { SET_GENERAL = 1, SET_LEGACY = 2, SET_EXTENDED = 0x202 };

/* A request for a tracee that is stopped. */
struct visit {
    pid_t id;
    bool writes;
    struct stop_record record;
};

bool thread_view(pid_t process, pid_t id, struct thread_view *out)
{
    *out = (struct thread_view){0};
    const err_t err =
        tracing_thread(shoal_process_server(), DEADLINE_NEVER, (uint32_t)process, (uint32_t)id, &out->process,
                       &out->tracer, &out->is_stopped, &out->has_ended, out->name, sizeof out->name, NULL);
    out->name[sizeof out->name - 1] = 0;
    return !err;
}

static long attach(pid_t id, uint32_t settings)
{
    runtime_lock();
    const bool is_own = id && task_find(id) && !task.is_companion;
    runtime_unlock();
    if (is_own)
        return -EPERM;
    return tracing_result(tracing_attach(shoal_process_server(), DEADLINE_NEVER, (uint32_t)id, settings));
}

static long resume(pid_t id, enum trace_mode mode, uint64_t signal)
{
    const int number = signal_from_linux((int)MIN(signal, SIGNAL_COUNT));
    return tracing_result(tracing_resume(shoal_process_server(), DEADLINE_NEVER, (uint32_t)id, mode, (uint32_t)number));
}

static long kill_tracee(pid_t id)
{
    struct thread_view view;
    if (!thread_view(id, id, &view) || (pid_t)view.tracer != getpid())
        return -ESRCH;
    return result(kill((pid_t)view.process, SIGKILL));
}

static long copy_word(pid_t id, enum peek_way way, uint64_t address, uint64_t *word)
{
    return peek_copy(&(struct peek){id, 0, way}, address, word, sizeof *word) == sizeof *word ? 0 : -EIO;
}

/* ---- the record ---- */

static long exchange(const struct visit *v, void *field, void *given, size_t bytes)
{
    if (v->writes)
        memcpy(field, readable(given, bytes), bytes);
    else
        memcpy(writable(given, bytes), field, bytes);
    return 0;
}

static bool are_valid(const struct watchpoints *w)
{
    static const uint8_t lengths[] = {1, 2, 8, 4};
    for (unsigned slot = 0; slot < COUNT_OF(w->addresses); slot++) {
        const uint64_t kind = WATCH_KIND(w->control, slot), bytes = lengths[WATCH_LENGTH_CODE(w->control, slot)];
        if (w->addresses[slot] >= USER_END)
            return false;
        if (WATCH_IS_ENABLED(w->control, slot) &&
            (kind == WATCH_PORT || (kind == WATCH_EXECUTE && bytes > 1) || w->addresses[slot] % bytes))
            return false;
    }
    return true;
}

static long exchange_debug_register(const struct visit *v, uint64_t number, uint64_t *word)
{
    enum { STATUS = 6, CONTROL = 7 };
    struct watchpoints w = {0};
    const uint64_t at = v->record.watchpoints;
    if (at && peek_copy(&(struct peek){v->id, 0, PEEK_READ}, at, &w, sizeof w) != sizeof w)
        return -EIO;
    uint64_t registers[] = {
        w.addresses[0],       w.addresses[1], w.addresses[2], w.addresses[3], [STATUS] = w.status ^ WATCH_STATUS_IDLE,
        [CONTROL] = w.control};
    exchange(v, &registers[number], word, sizeof *word);
    if (!v->writes)
        return 0;
    if (number >= COUNT_OF(w.addresses) && number < STATUS)
        return -EIO;
    if (!at)
        return *word ? -ENOSPC : 0;
    memcpy(w.addresses, registers, sizeof w.addresses);
    w.status = registers[STATUS] ^ WATCH_STATUS_IDLE;
    w.control = registers[CONTROL];
    if (!are_valid(&w))
        return -EINVAL;
    return peek_copy(&(struct peek){v->id, 0, PEEK_WRITE}, at, &w, sizeof w) == sizeof w ? 0 : -EIO;
}

/* A word of Linux's struct user. All but the general and debug registers are 0. */
static long exchange_user_word(struct visit *v, uint64_t offset, uint64_t *word)
{
    enum { DEBUG_REGISTERS = 848, USER_BYTES = 912 };
    if (offset % sizeof *word || offset >= USER_BYTES)
        return -EIO;
    if (offset < sizeof v->record.registers)
        return exchange(v, (char *)&v->record.registers + offset, word, sizeof *word);
    if (offset >= DEBUG_REGISTERS)
        return exchange_debug_register(v, (offset - DEBUG_REGISTERS) / sizeof *word, word);
    if (v->writes)
        return -EIO;
    return exchange(v, &(uint64_t){0}, word, sizeof *word);
}

/* The part of the area that is left to software describes a signal frame in the record, and has XCR0 for a tracer. */
static long exchange_vectors(struct visit *v, void *given, size_t bytes)
{
    enum { OWN_START = offsetof(struct vectors, magic), OWN_BYTES = LEGACY_BYTES - OWN_START };
    struct vectors *kept = &v->record.vectors, shown = *kept;
    memset((char *)&shown + OWN_START, 0, OWN_BYTES);
    shown.magic = (uint32_t)kept->enabled;
    shown.present |= COMPONENT_X87;
    exchange(v, &shown, given, bytes);
    memcpy((char *)&shown + OWN_START, (char *)kept + OWN_START, OWN_BYTES);
    *kept = shown;
    return 0;
}

static long exchange_set(struct visit *v, uint64_t set, struct iovec *given)
{
    if (OUT(given)->iov_len % sizeof(uint64_t) || (set != SET_GENERAL && set != SET_LEGACY && set != SET_EXTENDED))
        return -EINVAL;
    if (set == SET_GENERAL)
        return exchange(v, &v->record.registers, given->iov_base,
                        given->iov_len = MIN(given->iov_len, sizeof v->record.registers));
    const size_t bytes = set == SET_LEGACY ? LEGACY_BYTES : MIN(v->record.vectors.bytes, sizeof v->record.vectors);
    if (!bytes)
        return -ENODEV;
    return exchange_vectors(v, given->iov_base, given->iov_len = MIN(given->iov_len, bytes));
}

static long describe_call(const struct visit *v, void *to, size_t capacity)
{
    const uint32_t x86_64 = 0xc000003e;
    const struct user_registers *r = &v->record.registers;
    struct call_info {
        uint32_t phase, architecture;
        uint64_t ip, sp, words[7];
    } info = {
        v->record.phase, x86_64, r->rip, r->rsp, {(uint64_t)r->call, r->rdi, r->rsi, r->rdx, r->r10, r->r8, r->r9}};
    size_t bytes = info.phase == PHASE_ENTRY ? sizeof info : offsetof(struct call_info, words);
    if (info.phase == PHASE_EXIT) { /* the result, and one byte that says whether it is an error */
        info.words[0] = r->rax;
        info.words[1] = r->rax > (uint64_t)-4096;
        bytes += sizeof(uint64_t) + 1;
    }
    exchange(v, &info, to, MIN(bytes, capacity));
    return (long)bytes;
}

static long use_record(struct visit *v, long request, uint64_t address, uint64_t data)
{
    struct stop_record *r = &v->record;
    switch (request) {
    case PEEKTEXT:
    case PEEKDATA:
        return copy_word(v->id, PEEK_READ, address, OUT((uint64_t *)data));
    case POKETEXT:
    case POKEDATA:
        return copy_word(v->id, PEEK_FORCE, address, &data);
    case PEEKUSER:
    case POKEUSER:
        return exchange_user_word(v, address, v->writes ? &data : (uint64_t *)data);
    case GETREGS:
    case SETREGS:
        return exchange(v, &r->registers, (void *)data, sizeof r->registers);
    case GETFPREGS:
    case SETFPREGS:
        return exchange_vectors(v, (void *)data, LEGACY_BYTES);
    case GETREGSET:
    case SETREGSET:
        return exchange_set(v, address, (struct iovec *)data);
    case GETSIGINFO:
    case SETSIGINFO:
        if (!r->info.number)
            return -EINVAL;
        return exchange(v, &r->info, (void *)data, sizeof r->info);
    case GETSIGMASK:
    case SETSIGMASK:
        if (address != sizeof r->mask)
            return -EINVAL;
        return exchange(v, &r->mask, (void *)data, sizeof r->mask);
    case GETEVENTMSG:
        return exchange(v, &r->message, (void *)data, sizeof r->message);
    case GET_SYSCALL_INFO:
        return describe_call(v, (void *)data, address);
    case LISTEN:
        if (r->info.code >> 8 != EVENT_STOP)
            return -EIO;
        return resume(v->id, TRACE_LISTEN, 0);
    default:
        return unsupported(EIO, "request", (unsigned long)request);
    }
}

static long visit(long request, pid_t id, uint64_t address, uint64_t data)
{
    const handle_t server = shoal_process_server();
    struct visit v = {.id = id,
                      .writes = request == POKEUSER || request == SETREGS || request == SETFPREGS ||
                                request == SETREGSET || request == SETSIGINFO || request == SETSIGMASK};
    const err_t err = tracing_record(server, DEADLINE_NEVER, (uint32_t)id, &v.record, sizeof v.record, NULL);
    const long value = err ? tracing_result(err) : use_record(&v, request, address, data);
    if (value < 0 || !v.writes)
        return value;
    return tracing_result(tracing_amend(server, DEADLINE_NEVER, (uint32_t)id, &v.record, sizeof v.record));
}

LINUX_CALL(ptrace, long request, pid_t id, uint64_t address, uint64_t data)
{
    const bool are_options = !(data & ~(uint64_t)OPTIONS_KNOWN);
    switch (request) {
    case TRACEME:
        return tracing_result(tracing_offer(shoal_process_server(), DEADLINE_NEVER, (uint32_t)task.id));
    case ATTACH:
        return attach(id, 0);
    case SEIZE:
        if (!are_options || address)
            return -EIO;
        return attach(id, (uint32_t)data | TRACE_SEIZED);
    case SETOPTIONS:
        if (!are_options)
            return -EINVAL;
        return tracing_result(tracing_configure(shoal_process_server(), DEADLINE_NEVER, (uint32_t)id, (uint32_t)data));
    case INTERRUPT:
        return tracing_result(tracing_interrupt(shoal_process_server(), DEADLINE_NEVER, (uint32_t)id));
    case KILL:
        return kill_tracee(id);
    case CONT:
        return resume(id, TRACE_RUN, data);
    case SYSCALL:
        return resume(id, TRACE_CALLS, data);
    case SINGLESTEP:
        return resume(id, TRACE_STEP, data);
    case DETACH:
        return resume(id, TRACE_DETACH, data);
    default:
        return visit(request, id, address, data);
    }
}
