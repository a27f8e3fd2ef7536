/* The pages of scheduler.queue. */
#include "world.h"

#include <sched/queue_page.h>
#include <stdio.h>
#include <string.h>

static uint8_t page[QUEUE_PAGE_MIN];

static void check_entry(const union queue_entry *entry)
{
    const struct sched_job *listed = sched_find(s, entry->summary.row.id);
    struct job_summary summary;
    uint8_t brief[JOB_SPEC_MAX];
    CHECK(listed && !listed->finished);
    sched_summarize(s, listed, &summary);
    memset(summary.row.reason, 0, sizeof summary.row.reason);
    CHECK(memcmp(&summary, &entry->summary, sizeof summary) == 0);
    CHECK(entry->brief_bytes == sched_brief_encode(listed, brief));
    CHECK(memcmp(brief, entry->brief, entry->brief_bytes) == 0);
}

/* Returns the number of pages. */
static uint32_t check_pages(uint32_t jobs)
{
    uint32_t pages = 0;
    for (uint64_t after = 0;; pages++) {
        const uint32_t bytes = queue_page_write(s, after, page, sizeof page);
        if (!bytes)
            break;
        union queue_entry entry = {.words = {0}};
        for (uint32_t at = 0, taken; at < bytes; at += taken, jobs--) {
            taken = queue_page_read(page + at, bytes - at, &entry);
            CHECK(taken && entry.summary.row.id > after);
            check_entry(&entry);
            after = entry.summary.row.id;
        }
    }
    CHECK(jobs == 0);
    return pages;
}

static void test_pages_have_each_unfinished_job_once(void)
{
    char options[256];
    world_with_history();
    for (int i = 0; i < 200; i++) {
        snprintf(options, sizeof options, "cpu=1;note=comment=%0*d", i * 37 % 200, i);
        CHECK(submit(options));
    }
    CHECK(exit_all(2, 0) == 1);
    CHECK(check_pages(199) > 1);
}

static void test_a_page_holds_fifty_similar_jobs(void)
{
    world_with_history();
    for (int i = 0; i < 200; i++)
        CHECK(submit("cpu=1"));
    CHECK(check_pages(200) <= 4);
}

static void test_a_malformed_page_is_rejected(void)
{
    union queue_entry entry = {.words = {0}};
    world_with_history();
    CHECK(submit("cpu=1"));
    CHECK(!queue_page_read(page, queue_page_write(s, 0, page, sizeof page) - 1, &entry));
    CHECK(!queue_page_read(memset(page, 0xff, sizeof page), sizeof page, &entry));
}

int main(void)
{
    RUN(test_pages_have_each_unfinished_job_once);
    RUN(test_a_page_holds_fifty_similar_jobs);
    RUN(test_a_malformed_page_is_rejected);
    return 0;
}
