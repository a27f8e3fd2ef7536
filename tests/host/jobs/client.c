/* What the tests ask of the server. */
#include "machine.h"

#include <os/job.h>
#include <unistd.h>

struct control admin;

handle_t connect_as(uint32_t classes)
{
    handle_t connection, authority = authority_of(classes);
    CHECK_EQUAL(os_scheduler_connect(authority, JOB_INTENT_CHANGE, os_deadline_ms(60000), &connection), E_OK);
    os_handle_close(authority);
    return connection;
}

handle_t jobs_endpoint(void)
{
    static handle_t endpoint;
    CHECK(endpoint || cluster_jobs_server(HANDLE_NONE, DEADLINE_NEVER, 1, &endpoint) == E_OK);
    return endpoint;
}

uint32_t encode(const char *job_file, const char *input, uint8_t spec_out[JOB_SPEC_MAX])
{
    static uint64_t token;
    static struct sched_draft draft;
    char text[SCHED_ITEMS_MAX + 256], item[STORE_PATH_MAX];
    uint32_t line;
    sched_draft_init(&draft);
    const int bytes = snprintf(text, sizeof text, "%s", job_file);
    if (!sched_draft_file(&draft, text, (uint32_t)bytes, &line))
        CHECK_STRING(draft.error, "");
    CHECK(sched_item_next(&draft.spec, SCHED_NAME, NULL) || sched_draft_add(&draft, SCHED_NAME, "task"));
    if (input) {
        CHECK(!store_hash_file(input, item) && !store_put_input(item, input, geteuid(), 1));
        snprintf(item + SCHED_HASH_CHARS, sizeof item - SCHED_HASH_CHARS, "%s", input);
        CHECK(sched_draft_add(&draft, SCHED_FILE, item));
    }
    draft.spec.token = cluster->node_fence << 32 | ++token;
    return sched_spec_encode(&draft.spec, spec_out);
}

uint64_t submit_as(uint32_t classes, const char *job_file, const char *input)
{
    uint8_t spec[JOB_SPEC_MAX];
    char refusal[JOB_TEXT_MAX + 1];
    uint64_t job;
    const handle_t connection = connect_as(classes), authority = authority_of(classes);
    const uint32_t bytes = encode(job_file, input, spec);
    CHECK_EQUAL(scheduler_submit(connection, DEADLINE_NEVER, spec, bytes, authority, &job, refusal), E_OK);
    CHECK_STRING(refusal, "");
    os_handle_close(connection);
    os_handle_close(authority);
    return job;
}

uint64_t submit(const char *job_file)
{
    return submit_as(ADMIN_CLASSES, job_file, NULL);
}

struct job_summary summary(uint64_t id)
{
    struct job_summary job = {.row.id = id};
    CHECK_EQUAL(control_summary_refresh(&admin, &job), E_OK);
    return job;
}

static void keep_first(const struct task_row *task, void *first)
{
    if (!((struct task_row *)first)->job)
        *(struct task_row *)first = *task;
}

struct task_row first_task(uint64_t job)
{
    struct task_row task = {0};
    CHECK_EQUAL(control_tasks_each(&admin, job, keep_first, &task), E_OK);
    return task;
}

struct job_row finish(uint64_t id, enum job_state state)
{
    struct job_row job = {.id = id};
    CHECK_EQUAL(control_job_wait(&admin, &job, os_deadline_ms(1000000)), E_OK);
    CHECK_EQUAL(job.state, state);
    return job;
}

void stop(uint64_t job)
{
    CHECK_EQUAL(control_job_stop(&admin, &(struct job_row){.id = job}), E_OK);
}

err_t read_log(uint64_t id, uint32_t rank, bool errors, const char **text_out)
{
    static char *text;
    size_t bytes;
    const struct job_row job = summary(id).row;
    const struct control_log_query query = {.rank = rank, .only_stdout = !errors, .only_stderr = errors};
    free(text);
    FILE *out = open_memstream(&text, &bytes);
    const err_t err = control_job_logs(&admin, &job, &query, out);
    fclose(out);
    *text_out = text;
    return err;
}

void check_log(uint64_t job, uint32_t rank, size_t bytes)
{
    const char *text;
    size_t same = 0;
    CHECK_EQUAL(read_log(job, rank, false, &text), E_OK);
    while (text[same] == task_byte(rank, same))
        same++;
    CHECK_EQUAL(same, bytes);
    CHECK_STRING(text + same, "");
}

bool has_note(uint64_t job, const char *note)
{
    const char *text;
    (void)read_log(job, 0, true, &text);
    return strstr(text, note);
}
