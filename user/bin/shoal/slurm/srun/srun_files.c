/* The files of a step's --input, --output and --error. */
#include "srun.h"

#include <errno.h>
#include <fcntl.h>
#include <shoal/fd.h>
#include <unistd.h>

static const char *patterns[3]; /* by descriptor; NULL: the tasks have srun's stream */

/* Such a value gives srun's stream to that task only. */
static bool names_task(const char *pattern, uint64_t *rank_out)
{
    return pattern && cli_read_number(pattern, rank_out) && *rank_out < step.tasks;
}

/* With a backslash, nothing in a name is replaced. */
static const char *pattern_of(const char *value)
{
    if (!value || strcasecmp(value, "all") == 0 || strcmp(value, "-") == 0)
        return NULL;
    if (!strchr(value, '\\'))
        return value;
    FILE *out = collect_begin();
    for (const char *at = value; *at; at++) {
        if (at[0] == '\\' && at[1])
            at++;
        fprintf(out, "%s%c", *at == '%' ? "%" : "", *at);
    }
    return text_of("%s", collect_end(out));
}

static bool differs_by_task(const char *pattern)
{
    return pattern && pattern_uses(pattern, "tnN");
}

static const char *path_for(const char *pattern, uint32_t rank)
{
    char path[STORE_PATH_MAX];
    const uint32_t position = step.places[rank].position;
    const struct pattern_values values = {
        .id = srun_number_in("SLURM_JOB_ID"),
        .job = srun_number_in(getenv("SLURM_ARRAY_JOB_ID") ? "SLURM_ARRAY_JOB_ID" : "SLURM_JOB_ID"),
        .index = srun_number_in("SLURM_ARRAY_TASK_ID"),
        .rank = rank,
        .node_position = position,
        .name = getenv("SLURM_JOB_NAME") ? getenv("SLURM_JOB_NAME") : "",
        .owner = slurm_user_name(slurm_own_user()),
        .node = control_node_name_text(control(), step.nodes[position]),
        .step = brief_text("%u", step.id)};
    if (!pattern_expand(strcasecmp(pattern, "none") == 0 ? "/dev/null" : pattern, &values, path, sizeof path))
        slurm_die("%s: %s", pattern, strerror(ENAMETOOLONG));
    return brief_text("%s", path);
}

static int open_file(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC, 0666);
    if (fd < 0)
        slurm_die("Could not open %s: %s", path, strerror(errno));
    return fd;
}

/* All files are emptied before any task appends. One that all tasks share becomes srun's own stream, but does not get
 * srun's messages. */
void files_open(void)
{
    uint64_t only;
    const char *values[] = {request.input, request.output, request.error ? request.error : request.output};
    const int writing = O_WRONLY | O_CREAT | O_APPEND | (request_appends() ? 0 : O_TRUNC);
    const int original = values[STDERR_FILENO] ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
    message_fd = original < 0 ? STDERR_FILENO : original;
    for (int target = STDIN_FILENO; target <= STDERR_FILENO; target++) {
        const char *pattern = patterns[target] = pattern_of(values[target]);
        if (!pattern || names_task(pattern, &only))
            continue;
        for (uint32_t rank = 0; rank < (differs_by_task(pattern) ? step.tasks : 1); rank++) {
            const int fd = open_file(path_for(pattern, rank), target == STDIN_FILENO ? O_RDONLY : writing);
            if (!differs_by_task(pattern) && dup2(fd, target) != target)
                slurm_die("%s: %s", pattern, strerror(errno));
            close(fd);
        }
        os_startup_set(STARTUP_STDIN + (uint32_t)target, shoal_fd_handle(target)); /* which tasks inherit */
    }
    const char *input = patterns[STDIN_FILENO];
    if ((names_task(input, &only) || differs_by_task(input) || input_share()) && step.serves_pmi && step.tasks > 1)
        set_variable("SHOAL_MPI_OWN_INPUT", "1"); /* for mpi-rank */
}

/* srun adds the labels, so it writes the file. */
static void write_with_labels(int fd, const char *path)
{
    FILE *file = fdopen(open_file(path, O_WRONLY | O_APPEND), "a");
    if (!file)
        slurm_die("Could not open %s: %s", path, strerror(errno));
    group_redirect(fd, file);
}

char **files_add_options(char **at, uint32_t rank)
{
    static char *const names[] = {"--input", "--output", "--error"};
    char quoted[2 * STORE_PATH_MAX];
    uint64_t only;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const bool is_left_out = names_task(patterns[fd], &only) && only != rank;
        if (!is_left_out && !differs_by_task(patterns[fd]))
            continue;
        if (srun.labels && !is_left_out && fd != STDIN_FILENO) {
            write_with_labels(fd, path_for(patterns[fd], rank));
            continue;
        }
        (void)pattern_quote(is_left_out ? "/dev/null" : path_for(patterns[fd], rank), quoted, sizeof quoted);
        *at++ = names[fd];
        *at++ = (char *)brief_text("%s", quoted);
    }
    return at;
}
