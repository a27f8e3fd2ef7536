/* Decides when the runner reviews the steps of a task. One thread takes the names server's events for all tasks.
 *
 * 1. A task's files are watched before each review, so no change is missed. Until both exist, its directory is too.
 * 2. A watch ends with its first event. A task counts as changed when it starts or arrives, when it cannot be watched,
 *    when events were lost, and when a review has left work.
 * 3. A task is reviewed at most once in STEPS_STORE_MS, so a short task needs no watch and many steps share a write.
 * 4. A review waits for /data and for files that the job controls, so each has its own thread. */
#include "steps.h"

#include <abi/file.h>
#include <abi/inotify.h>
#include <base/assert.h>
#include <base/try.h>
#include <idl/file.h>
#include <idl/inotify.h>
#include <jobs/step_table.h>

#define WAKE_BIT 1u

static struct os_mutex lock; /* for all below, and for the watches */
static struct os_cond reviewed;
static struct steps_watch *watches;
static handle_t queue, notification;
static bool has_thread;
static uint64_t wakes_at;

/* ---- events ---- */

static err_t watch_file(struct steps_watch *w, enum step_file file)
{
    static const char *const names[STEP_FILES] = {"", "/" STEP_LOG_NAME, "/" STEP_TABLE_NAME};
    char path[sizeof w->task->scratch + sizeof STEP_TABLE_NAME];
    const uint32_t changes = IN_MODIFY | IN_CLOSE_WRITE | IN_ATTRIB | IN_MOVE_SELF;
    const uint32_t mask = IN_ONESHOT | (file == STEP_FILE_DIRECTORY ? IN_CREATE | IN_MOVED_TO : changes);
    snprintf(path, sizeof path, "%s%s", w->task->scratch, names[file]);
    return inotify_watch_at(node_names(), DEADLINE_NEVER, mask, 0, false, path, node_names(), queue, &w->numbers[file]);
}

static void unwatch_file(struct steps_watch *w, enum step_file file)
{
    if (w->numbers[file])
        (void)inotify_remove(queue, DEADLINE_NEVER, w->numbers[file]);
    w->numbers[file] = 0;
}

/* E_NO_ENTRY: the task has had no step. */
static err_t watch_files(struct steps_watch *w)
{
    err_t err = E_OK;
    if (!queue)
        err = inotify_create(node_names(), DEADLINE_NEVER, NULL, &queue);
    for (enum step_file file = 0; file < STEP_FILES && !err; file++)
        err = watch_file(w, file);
    if (!err)
        unwatch_file(w, STEP_FILE_DIRECTORY);
    return err;
}

static void note_event(const struct inotify_event *event)
{
    for (struct steps_watch *w = watches; w; w = w->next)
        for (enum step_file file = 0; file < STEP_FILES; file++)
            w->has_changed |= event->mask & IN_Q_OVERFLOW || w->numbers[file] == (uint32_t)event->wd;
}

static void drop_queue(void)
{
    os_handle_close(queue);
    queue = HANDLE_NONE;
    for (struct steps_watch *w = watches; w; w = w->next) {
        memset(w->numbers, 0, sizeof w->numbers);
        w->has_changed = true;
    }
}

/* Empties the queue, and asks for a signal at its next event. */
static err_t take_events(void)
{
    uint8_t events[FILE_READ_DATA_MAX];
    struct inotify_event event;
    for (uint32_t ready, bytes;;) {
        err_t err = file_poll(queue, DEADLINE_NEVER, POLL_READABLE, WAKE_BIT, notification, &ready);
        if (err || !ready)
            return err;
        TRY(file_read(queue, DEADLINE_NEVER, 0, sizeof events, events, sizeof events, &bytes));
        for (size_t at = 0; at + sizeof event <= bytes; at += sizeof event + event.len) {
            memcpy(&event, events + at, sizeof event);
            note_event(&event);
        }
    }
}

/* ---- reviews ---- */

static uint64_t due_at(const struct steps_watch *w)
{
    return w->has_changed && w->review == REVIEW_NONE ? w->not_before : DEADLINE_NEVER;
}

static void schedule(struct steps_watch *w)
{
    w->not_before = os_deadline_ms(STEPS_STORE_MS);
    if (due_at(w) < wakes_at)
        os_signal(notification, WAKE_BIT);
}

static void review_thread(void)
{
    os_mutex_lock(&lock);
    struct steps_watch *w = watches;
    while (w && w->review != REVIEW_WANTED)
        w = w->next;
    ASSERT(w);
    w->review = REVIEW_RUNS;
    os_mutex_unlock(&lock);
    const bool is_done = steps_review(w->task);
    os_mutex_lock(&lock);
    w->review = REVIEW_NONE;
    w->has_changed |= !is_done;
    schedule(w);
    os_cond_broadcast(&reviewed);
    os_mutex_unlock(&lock);
}

static void begin_review(struct steps_watch *w)
{
    const err_t err = watch_files(w);
    if (err != E_NO_ENTRY && thread_start(review_thread))
        w->review = REVIEW_WANTED;
    w->has_changed = err ? err != E_NO_ENTRY : w->review == REVIEW_NONE;
    w->not_before = os_deadline_ms(STEPS_STORE_MS);
}

static void events_thread(void)
{
    for (uint64_t bits;; (void)os_wait(notification, WAKE_BIT, wakes_at, &bits)) {
        const uint64_t now = now_ns();
        os_mutex_lock(&lock);
        for (struct steps_watch *w = watches; w; w = w->next)
            if (due_at(w) <= now)
                begin_review(w);
        if (queue && take_events() != E_OK)
            drop_queue();
        wakes_at = DEADLINE_NEVER;
        for (const struct steps_watch *w = watches; w; w = w->next)
            wakes_at = smaller(wakes_at, due_at(w));
        os_mutex_unlock(&lock);
    }
}

/* If the thread cannot start, records wait for the next task's attempt or for steps_finish(). */
void steps_watch(struct steps_watch *w, struct task *task)
{
    *w = (struct steps_watch){0};
    if (!task_may_have_steps(task))
        return;
    os_mutex_lock(&lock);
    *w = (struct steps_watch){.next = watches, .task = task, .has_changed = true};
    watches = w;
    if (!has_thread && (notification || !os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &notification)))
        has_thread = thread_start(events_thread);
    schedule(w);
    os_mutex_unlock(&lock);
}

void steps_unwatch(struct steps_watch *w)
{
    if (!w->task)
        return;
    os_mutex_lock(&lock);
    while (w->review != REVIEW_NONE)
        (void)os_cond_wait(&reviewed, &lock, DEADLINE_NEVER);
    for (enum step_file file = 0; file < STEP_FILES; file++)
        unwatch_file(w, file);
    struct steps_watch **link = &watches;
    while (*link != w)
        link = &(*link)->next;
    *link = w->next;
    os_mutex_unlock(&lock);
}
