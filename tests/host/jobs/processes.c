/* The process and names servers, and the programs that the runner starts. Each process is a thread. */
#include "machine.h"

#include <abi/file.h>
#include <abi/saved.h>
#include <fcntl.h>
#include <idl/capture.h>
#include <idl/control.h>
#include <idl/directory.h>
#include <idl/file.h>
#include <idl/fs.h>
#include <idl/names.h>
#include <idl/process.h>
#include <idl/quotas.h>
#include <idl/recovery.h>
#include <idl/scratch.h>
#include <images/start.h>
#include <images/store.h>
#include <jobs/manifest.h>
#include <os/account.h>
#include <os/account_site.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <shoal/cluster.h>
#include <shoal/fd.h>
#include <shoal/net_mounts.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS_MAX 11u

__typeof__(capture_load) __wrap_capture_load;
__typeof__(file_read) __wrap_file_read;
__typeof__(file_write) __wrap_file_write, __real_file_write;
__typeof__(file_memory) __wrap_file_memory;

static struct process {
    char words[WORDS_MAX][24];
    uint32_t rank;
    handle_t output, errors;
    struct process *subject; /* of a mover */
    uint64_t offset;         /* of a task's next byte, which is all that a checkpoint has to save */
    bool is_frozen, is_writing, has_ended;
    const struct mover_arrival *arrival; /* of a member's mover, until the runner has read it */
    int answer;                          /* to that; negative: none yet */
    struct spawn_end end;                /* set by a signal too */
} table[16384];
static uint32_t process_count;
struct processes processes;

static uint64_t number(const struct process *p, uint32_t word)
{
    return strtoull(p->words[word], NULL, 10);
}

/* ---- programs ---- */

char task_byte(uint32_t rank, uint64_t offset)
{
    return (char)(offset % 100 == 99 ? '\n' : 'a' + (offset + offset / 100 + offset / 2600 + rank) % 26);
}

/* Blocks for as long as the server does not take the bytes, unless the task is killed. */
static void print(struct process *p, uint64_t left)
{
    char text[FILE_WRITE_DATA_MAX];
    const uint64_t wanted = 1 + (p->offset * 31 + 999) % sizeof text;
    const uint32_t count = (uint32_t)(left < wanted ? left : wanted);
    for (uint32_t i = 0; i < count; i++)
        text[i] = task_byte(p->rank, p->offset + i);
    p->is_writing = true;
    err_t err = file_write(p->output, os_deadline_ms(3000), FILE_OFFSET_OWN, text, count, NULL);
    p->offset += err ? 0 : count;
    processes.written += err ? 0 : count;
    if (err && err != E_UNKNOWN && err != E_NOT_DELIVERED)
        processes.write_errors++;
    if (!err && count % 8 == 0)
        (void)file_write(p->errors, os_deadline_ms(3000), FILE_OFFSET_OWN, "!\n", 2, NULL);
    p->is_writing = false;
}

static uint32_t run_task(struct process *p)
{
    while (!p->end.cause) {
        const uint64_t left = number(p, 1) - p->offset;
        if (p->is_frozen || (!left && (processes.stay || strcmp(p->words[3], "never") == 0))) {
            (void)wait_on(p, DEADLINE_NEVER);
        } else if (left) {
            print(p, left);
            sleep_ms(number(p, 2));
        } else {
            break;
        }
    }
    return (uint32_t)number(p, 3);
}

/* False: the mover fails. */
static bool pass(struct process *p, enum barrier barrier, uint64_t value)
{
    const struct mover_arrival arrival = {.barrier = barrier, .value = value};
    if (!number(p, 9))
        return true;
    p->arrival = &arrival;
    p->answer = -1;
    wake(p);
    while (p->answer < 0)
        (void)wait_on(p, DEADLINE_NEVER);
    if (barrier == BARRIER_NONE || barrier != processes.fatal_barrier)
        return p->answer == MOVER_GO_ON;
    processes.fatal_barrier = BARRIER_NONE;
    return false;
}

static bool write_checkpoint_file(const struct checkpoint_header *h, const char *suffix, const void *bytes,
                                  size_t count)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(h->task, h->number, suffix, path);
    const int fd = store_create(path, O_TRUNC, STORE_ANYONE),
              error = fd < 0 ? errno : store_write_all(fd, bytes, count);
    return close(fd) == 0 && !error;
}

static bool commit_cut(struct process *p, const struct checkpoint_header *h)
{
    struct checkpoint_manifest manifest;
    return pass(p, BARRIER_WRITTEN, 0) && manifest_collect(h->task, h->number, 1, &manifest) == 0 &&
           write_checkpoint_file(h, MANIFEST_SUFFIX, &manifest, manifest_bytes(&manifest)) && pass(p, BARRIER_SAVED, 0);
}

static uint32_t restore(struct process *p, struct checkpoint_header *h)
{
    p->subject->is_frozen = true;
    int error = checkpoint_header_read(h->task, h->number, h);
    if (!error && number(p, 9))
        error = manifest_check(h, 1);
    p->subject->offset = h->monotonic_ns;
    if (error)
        return error == EIO ? MOVER_UNREADABLE : MOVER_DAMAGED;
    if (pass(p, BARRIER_CHECKED, h->realtime_ns) && pass(p, BARRIER_REOPENED, 0) && pass(p, BARRIER_UNDONE, 0))
        return 0;
    return MOVER_FAILED;
}

/* The arguments are those of user/bin/mover/main.c. The task's offset and allocation take the places of its clocks. */
static uint32_t run_mover(struct process *p)
{
    char path[STORE_PATH_MAX];
    struct process *task = p->subject;
    struct checkpoint_header h = {CHECKPOINT_MAGIC, CHECKPOINT_VERSION, .task = number(p, 2), .number = number(p, 3)};
    if (processes.has_changes && strchr(p->words[7], 'w'))
        return MOVER_CANNOT_UNDO;
    if (strcmp(p->words[1], "begin") == 0 && processes.failing_begins) {
        processes.failing_begins--;
        return MOVER_FAILED;
    }
    if (strcmp(p->words[1], "begin") == 0)
        return 0;
    if (strcmp(p->words[1], "undo") == 0) {
        processes.undos++;
        return processes.undo_status;
    }
    if (strcmp(p->words[1], "restore") == 0)
        return restore(p, &h);
    if (!pass(p, BARRIER_COPIED, 0))
        return MOVER_FAILED;
    task->is_frozen = true;
    AWAIT(!task->is_writing);
    if (processes.failing_saves) {
        processes.failing_saves--;
        return MOVER_FAILED;
    }
    if (capture_save(p->output, DEADLINE_NEVER, 0, 0, 0, os_startup_handle(STARTUP_SYSTEM), &h.output_bytes, NULL, path,
                     sizeof path, NULL, NULL))
        return MOVER_FAILED;
    if (!pass(p, BARRIER_FROZEN, 0) || !pass(p, BARRIER_CAPTURED, 0) || !pass(p, BARRIER_NONE, 0))
        return MOVER_FAILED;
    h.monotonic_ns = task->offset;
    h.realtime_ns = number(p, 10);
    processes.journal = h.number;
    h.checksum = checkpoint_header_checksum(&h);
    if (!write_checkpoint_file(&h, IMAGE_SUFFIX, &h, sizeof h))
        return MOVER_FAILED;
    task->is_frozen = strchr(p->words[7], 's');
    wake(task);
    return !number(p, 9) || commit_cut(p, &h) ? 0 : MOVER_FAILED;
}

static void *run(void *process)
{
    struct process *p = process;
    uint32_t status;
    if (strcmp(p->words[0], "task") == 0)
        status = run_task(p);
    else if (p->subject)
        status = run_mover(p);
    else
        status = processes.other_status;
    if (!p->end.cause)
        p->end = (struct spawn_end){.cause = EXIT_EXITED, .code = status};
    os_handle_close(p->output);
    os_handle_close(p->errors);
    p->has_ended = true;
    processes.running--;
    wake(p);
    return NULL;
}

/* ---- the process server ---- */

static err_t send_signal(struct process *p, uint32_t signal)
{
    if (!p->end.cause && (signal == SIGKILL || (signal && !processes.ignore_sigterm)))
        p->end = (struct spawn_end){.cause = EXIT_KILLED, .code = signal};
    wake(p);
    return E_OK;
}

static void on_closed(void *process)
{
    (void)send_signal(process, SIGKILL);
}

static void note_environment(struct process *p, char *const *variables)
{
    char *at = processes.environment;
    for (; *variables; variables++) {
        at = stpcpy(stpcpy(at, *variables), "\n");
        if (strncmp(*variables, "SHOAL_RANK=", strlen("SHOAL_RANK=")) == 0)
            p->rank = (uint32_t)strtoul(strchr(*variables, '=') + 1, NULL, 10);
    }
}

err_t os_spawn(const struct spawn *s, struct spawned *spawned_out)
{
    if (strcmp(s->path, "/bin/missing") == 0)
        return E_NO_ENTRY;
    CHECK(process_count < sizeof table / sizeof table[0]);
    struct process *p = &table[process_count++];
    char *const *words = s->arguments;
    if (strcmp(s->path, RANK_PROGRAM) == 0)
        words++;
    while (strcmp(s->path, TASK_START_PROGRAM) == 0 && strcmp(*words++, "--") != 0)
        continue;
    for (uint32_t i = 0; i < WORDS_MAX && words[i]; i++)
        snprintf(p->words[i], sizeof p->words[i], "%s", words[i]);
    if (s->task)
        note_environment(p, s->environment);
    if (s->task && processes.repeat_silently && !strstr(processes.environment, "\nSHOAL_ATTEMPT=1\n")) {
        strcpy(p->words[1], "0");
        strcpy(p->words[3], "0");
    }
    if (s->task && processes.leave_files) {
        char path[STORE_PATH_MAX];
        snprintf(path, sizeof path, "%s/result.%u", s->directory, p->rank);
        write_file(path, "result", 6);
    }
    p->is_frozen = s->held;
    p->subject = s->handles[MOVER_CONTROL] ? handle_data(s->handles[MOVER_CONTROL]) : NULL;
    os_handle_dup(s->handles[p->subject ? MOVER_OUTPUT : STARTUP_STDOUT], RIGHTS_ALL, &p->output);
    os_handle_dup(s->handles[p->subject ? MOVER_ERRORS : STARTUP_STDERR], RIGHTS_ALL, &p->errors);
    *spawned_out = (struct spawned){handle_new(OBJECT_ENDPOINT, p, on_closed), process_count};
    processes.running++;
    processes.tasks_started += s->task;
    thread_create(run, p, false);
    sleep_ms(1);
    return E_OK;
}

err_t control_wait(handle_t service, uint64_t deadline, uint32_t *cause_out, uint32_t *code_out, uint64_t *detail_out)
{
    const struct process *p = handle_data(service);
    while (!p->has_ended)
        if (!wait_on(p, deadline))
            return E_TIMED_OUT;
    *cause_out = p->end.cause;
    *code_out = p->end.code;
    return E_OK;
}

err_t os_spawn_wait(struct spawned *spawned, uint64_t deadline, struct spawn_end *end_out)
{
    return control_wait(spawned->control, deadline, &end_out->cause, &end_out->code, &end_out->detail);
}

err_t control_usage(handle_t service, uint64_t deadline, uint64_t *memory_bytes_out, uint64_t *peak_bytes_out,
                    uint64_t *cpu_ns_out)
{
    *cpu_ns_out = ((const struct process *)handle_data(service))->offset * 1000;
    *memory_bytes_out = *peak_bytes_out = processes.memory_bytes;
    return E_OK;
}

err_t control_conclusion(handle_t service, uint64_t deadline, uint32_t *cause_out, uint32_t *code_out,
                         uint64_t *detail_out, uint64_t *peak_bytes_out, uint64_t *cpu_ns_out, uint64_t *share_out,
                         uint32_t *memory_kills_out, bool *is_final_out)
{
    const err_t err = control_wait(service, deadline, cause_out, code_out, detail_out);
    *share_out = 0;
    *memory_kills_out = processes.memory_kills;
    *is_final_out = true;
    if (err)
        return err;
    return control_usage(service, deadline, peak_bytes_out, peak_bytes_out, cpu_ns_out);
}

err_t control_terminate(handle_t service, uint64_t deadline, uint32_t signal, uint32_t *running_out)
{
    struct process *p = handle_data(service);
    *running_out = !p->has_ended;
    return send_signal(p, signal);
}

err_t control_signal_tree(handle_t service, uint64_t deadline, uint32_t signal, bool itself, bool descendants)
{
    if (itself)
        return send_signal(handle_data(service), signal);
    return E_OK;
}

err_t control_notify_descendants(handle_t service, uint64_t deadline, uint32_t signal)
{
    return E_OK; /* these processes have no descendants */
}

err_t control_freeze(handle_t service, uint64_t deadline, bool frozen)
{
    struct process *p = handle_data(service);
    p->is_frozen = frozen;
    return send_signal(p, 0);
}

void os_spawn_end_text(const struct spawn_end *end, char *to, uint32_t room)
{
    snprintf(to, room, "cause %u, code %u", end->cause, end->code);
}

/* ---- the other calls ---- */

err_t __wrap_capture_load(handle_t service, uint64_t deadline, uint32_t what, uint64_t subject, const void *record,
                          uint32_t record_length, handle_t authority, handle_t related, uint64_t *number_out,
                          handle_t *made_out)
{
    if (what == SAVED_DISK_ERRORS)
        *number_out = processes.have_disk_errors;
    if (what == SAVED_TASK)
        return os_create(HANDLE_NONE, OBJECT_BUDGET, 0, 0, 0, made_out);
    return E_OK;
}

err_t names_pipe(handle_t service, uint64_t deadline, handle_t *read_end_out, handle_t *write_end_out)
{
    *read_end_out = handle_new(OBJECT_ENDPOINT, &table[process_count], NULL);
    *write_end_out = handle_new(OBJECT_ENDPOINT, &table[process_count], NULL);
    return E_OK;
}

/* From the pipe of a mover, which is the process that started next. */
err_t __wrap_file_read(handle_t service, uint64_t deadline, uint64_t offset, uint32_t count, void *data_out,
                       uint32_t data_room, uint32_t *data_length_out)
{
    struct process *p = handle_data(service);
    while (!p->has_ended && !p->arrival)
        (void)wait_on(p, DEADLINE_NEVER);
    if (p->arrival)
        memcpy(data_out, p->arrival, *data_length_out = sizeof *p->arrival);
    else
        *data_length_out = (uint32_t)snprintf(data_out, data_room, "%s", p->end.code ? "the mover's reason" : "");
    p->arrival = NULL;
    return E_OK;
}

/* The only pipe that the runner writes to has the answers for a mover. */
err_t __wrap_file_write(handle_t service, uint64_t deadline, uint64_t offset, const void *data, uint32_t data_length,
                        uint32_t *count_out)
{
    struct process *p = handle_data(service);
    if ((uintptr_t)p - (uintptr_t)table >= sizeof table)
        return __real_file_write(service, deadline, offset, data, data_length, count_out);
    p->answer = *(const uint8_t *)data;
    wake(p);
    return E_OK;
}

err_t scratch_begin(handle_t service, uint64_t deadline, uint64_t limit_bytes, uint64_t reserved_bytes, uint64_t job,
                    uint32_t owner, bool has_view, bool movable, const char *path, char *directory_out)
{
    if (mkdir(path, 0750) != 0)
        return errno == ENOENT ? E_NO_ENTRY : E_IO;
    strcpy(directory_out, has_view ? path : "");
    return E_OK;
}

err_t scratch_end(handle_t service, uint64_t deadline, const char *view, const char *path, const void *names,
                  uint32_t names_length)
{
    char file[STORE_PATH_MAX];
    for (const char *name = names; name < (const char *)names + names_length; name += strlen(name) + 1) {
        snprintf(file, sizeof file, "%s/%s", path, name);
        (void)unlink(file);
    }
    return rmdir(path) ? E_NOT_EMPTY : E_OK;
}

err_t recovery_begin(handle_t service, uint64_t deadline, uint64_t task, uint64_t journal, uint32_t attempt,
                     handle_t authority)
{
    const struct checkpoint_header h = {.task = task, .number = journal};
    return write_checkpoint_file(&h, CHANGES_SUFFIX, "", 0) ? E_OK : E_IO;
}

// clang-format off
#define CALL handle_t service, uint64_t deadline
err_t control_kill(CALL, uint32_t code) { return send_signal(handle_data(service), SIGKILL); }
err_t control_start(CALL) { return control_freeze(service, deadline, false); }
err_t control_start_with(CALL, uint32_t first_slot, uint32_t second_slot, handle_t first, handle_t second) { return control_start(service, deadline); }
err_t fs_fence(CALL, handle_t authority) { processes.fences++; return E_OK; }
err_t names_clone(CALL, const char *from, const char *to) { return link(from, to) ? E_IO : E_OK; }
err_t names_leave(CALL, uint64_t job, const char *path, bool *appended_out) { return *appended_out = false, E_OK; }
err_t names_origin(CALL, const char *path, bool *only_opened_out, bool *left_out) { return E_NO_ENTRY; }
err_t directory_rename_at(CALL, uint32_t flags, const char *from, const char *to, handle_t a, handle_t b) { return names_rename(service, deadline, from, to); }
err_t names_attributes(CALL, const char *path, void *out, uint32_t room, uint32_t *length_out) { return E_NO_ENTRY; }
err_t cluster_permissions(CALL, uint32_t *classes_out, char *prefix_out) { return *classes_out = ADMIN_CLASSES, E_OK; }
err_t names_rename(CALL, const char *from, const char *to) { return rename(from, to) ? E_IO : E_OK; }
err_t names_reserve(CALL, uint64_t bytes, uint64_t node_bytes, const char *path) { return E_OK; }
err_t control_memory_kills(CALL, uint32_t *count_out) { return *count_out = processes.memory_kills, E_OK; }
err_t recovery_commit(CALL, uint64_t task, handle_t authority) { return E_OK; }
err_t recovery_abandon(CALL, uint64_t task, uint64_t journal, handle_t authority) { return processes.abandoned++, E_OK; }
err_t recovery_settle(CALL, handle_t authority) { return E_OK; }
err_t quotas_enforce(CALL) { return E_OK; }
err_t scratch_capacity(handle_t service, uint64_t deadline, uint64_t *bytes_out, bool *in_memory_out)
{
    *bytes_out = 1u << 30;
    *in_memory_out = false;
    return E_OK;
}

err_t scratch_soften(CALL, const char *path) { return E_OK; }
err_t names_sponsor(CALL, uint64_t share, const char *path) { return E_OK; }
err_t names_usage(CALL, const char *path, uint64_t *bytes_out) { *bytes_out = 0; return E_OK; }
err_t process_reserve(CALL, uint64_t id, uint64_t bytes, uint32_t millis, uint64_t *share_out) { return E_OK; }
err_t __wrap_file_memory(CALL, uint32_t flags, uint64_t first, uint64_t length, handle_t *memory_out,
                         uint64_t *offset_out, uint64_t *bytes_out) { return E_NOT_SUPPORTED; }
err_t os_account_name(handle_t service, uint32_t user, char name_out[ACCOUNT_NAME_MAX + 1]) { return E_NOT_FOUND; }
err_t os_account_id(handle_t service, const char *name, uint32_t *user_out) { return E_NOT_FOUND; }
void os_account_home(handle_t cluster, uint32_t user, const char *name, char home_out[ACCOUNT_HOME_BYTES]) { abort(); }
handle_t shoal_cluster(void) { return HANDLE_NONE; }
bool os_account_is_removed(handle_t cluster, uint32_t user) { return false; }
bool os_group_has_member(handle_t cluster, uint32_t group, uint32_t user) { return false; }
uint32_t os_account(void) { return 0; }
err_t os_spawn_role(struct spawn *s, bool user) { return s->handles[STARTUP_NAMES] = handle_new(OBJECT_ENDPOINT, NULL, NULL), os_spawn_service(0, &s->service); }
err_t os_spawn_service(uint64_t deadline, handle_t *service_out) { return *service_out = handle_new(OBJECT_ENDPOINT, NULL, NULL), E_OK; }
void os_spawn_fd(struct spawn *s, uint32_t fd, handle_t file) { s->handles[STARTUP_STDIN + fd] = file; }
err_t shoal_data_service(handle_t *service_out) { return os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, service_out); }
handle_t shoal_fd_handle(int fd) { return HANDLE_NONE; }
void shoal_net_refuse(void) {}
bool os_endpoint_is_alive(handle_t endpoint) { return true; }
err_t os_spawn_find_again(struct spawned *spawned, uint64_t deadline) { return E_GONE; }
int image_sweep(uint32_t store, bool (*is_used)(const char *hash, void *context), void *context) { return 0; }
// clang-format on
