/* The limits of watches and queues. tests/guest/event_oracle.c compares the events with Linux's. */
#include <stdlib.h>
#include <test/check.h>
#include <vfs/change_events.h>

enum { WATCHES = 64, PAGES = 4 };

static struct vfs_events *all;

static void *take_page(void)
{
    return calloc(1, PAGE_BYTES);
}

static void ignore(struct vfs_queue *q) {}

static uint32_t watch_all(struct vfs_queue *q)
{
    uint32_t count = 0;
    while (vfs_watch_add(all, q, (struct file_key){SPACE_DATA, count}, IN_MODIFY, &(uint32_t){0}) == E_OK)
        count++;
    return count;
}

static void modify(uint64_t id)
{
    vfs_report(all, &(struct file_event){IN_MODIFY, .file = {SPACE_DATA, id}});
}

static void test_no_user_takes_everything(void)
{
    struct vfs_queue first = {.user = 1}, again = {.user = 1}, other = {.user = 2};
    CHECK_EQUAL(watch_all(&first), WATCHES / 2);
    CHECK_EQUAL(watch_all(&again), 0);
    for (uint32_t i = 0; i < 2000; i++)
        modify(i % 2);
    CHECK_EQUAL(watch_all(&other), WATCHES / 4);
    modify(0);
    CHECK(first.has_overflowed && !other.has_overflowed && other.count == 1);
    vfs_queue_close(all, &first);
    vfs_queue_close(all, &other);
    CHECK(all->of_watches.free == WATCHES && all->of_pages.free == PAGES && !all->by_file.count);
}

static void test_an_overflow_keeps_its_place(void)
{
    struct vfs_queue q = {0};
    struct inotify_event events[4];
    watch_all(&q);
    for (uint32_t i = 0; !q.has_overflowed; i++)
        modify(i % 2);
    vfs_queue_drop(all, &q, q.bytes - sizeof *events);
    modify(2);
    CHECK_EQUAL(vfs_queue_peek(&q, 0, events, sizeof *events - 1), 0);
    CHECK_EQUAL(vfs_queue_peek(&q, 0, events, sizeof events), 3 * sizeof *events);
    CHECK(events[0].mask == IN_MODIFY && events[1].mask == IN_Q_OVERFLOW && events[2].wd == 3);
    vfs_queue_close(all, &q);
}

int main(void)
{
    static const struct vfs_events_ops ops = {take_page, free, ignore};
    all = calloc(1, VFS_EVENTS_BYTES(WATCHES));
    vfs_events_init(all, &ops, WATCHES, PAGES);
    RUN(test_no_user_takes_everything);
    RUN(test_an_overflow_keeps_its_place);
    return 0;
}
