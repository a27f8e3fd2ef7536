/* `job logs` of a finished job: any bytes as a stored segment. Output is never invented, and it is called incomplete
 * only with a warning that says why. The first byte of the input holds the options. */
#include <control/jobs.h>
#include <jobs/store.h>
#include <test/unreached.h>

#include "fuzz.h"

static unsigned warnings;

int store_log_segments(uint64_t job, uint64_t token, int (*visit)(const char *path, void *context), void *context)
{
    return visit(fuzz_file_path, context);
}

struct reader;
void log_files_open(struct reader *r), log_files_close(struct reader *r);
err_t log_files_print(struct reader *r);

// clang-format off
void log_files_open(struct reader *r) {}
void log_files_close(struct reader *r) {}
err_t log_files_print(struct reader *r) { return E_OK; }
err_t control_summary_refresh(struct control *c, struct job_summary *job) { return E_OK; }
void control_warn(struct control *c, const char *format, ...) { warnings++; }
err_t control_fail(struct control *c, err_t err, const char *format, ...) { return err; }
// clang-format on

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    enum { JSON = 1, LABEL = 2, ALL = 4, STDERR = 8, TAIL = 16 };
    struct input in = {data, bytes};
    const uint8_t options = input_byte(&in);
    const struct control_log_query query = {.rank = CONTROL_ALL_RANKS,
                                            .json = options & JSON,
                                            .label = options & LABEL,
                                            .all = options & ALL,
                                            .only_stderr = options & STDERR,
                                            .tail_bytes = options & TAIL ? 10 : 0};
    char *text;
    size_t text_bytes;
    FILE *out = open_memstream(&text, &text_bytes);
    fuzz_file_write(in.at, in.left);
    warnings = 0;
    const err_t err = control_job_logs(NULL, &(struct job_row){.count = 1, .state = JOB_SUCCEEDED}, &query, out);
    fclose(out);
    MUST(err == (warnings ? E_IO : E_OK));
    MUST(options & (JSON | LABEL) || text_bytes <= in.left);
    free(text);
    return 0;
}

UNREACHED(cluster_jobs_server)
UNREACHED(control_attempts_each)
UNREACHED(control_job_refresh)
UNREACHED(deadline_in)
UNREACHED(jobs_runs)
UNREACHED(table_tasks_each)
