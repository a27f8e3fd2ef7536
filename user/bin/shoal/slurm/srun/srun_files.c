/* The files of a step's --input, --output and --error. */
#include "srun.h"

#include <errno.h>
#include <fcntl.h>
#include <shoal/fd.h>
#include <sys/stat.h>
#include <unistd.h>

static const char **const patterns = step.details.files; /* by descriptor; NULL: the tasks have srun's stream */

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

static const char *path_for(const char *pattern, const struct task_place *place)
{
    char path[STORE_PATH_MAX];
    const struct pattern_values values = {
        .id = srun_number_in("SLURM_JOB_ID"),
        .job = srun_number_in(getenv("SLURM_ARRAY_JOB_ID") ? "SLURM_ARRAY_JOB_ID" : "SLURM_JOB_ID"),
        .index = srun_number_in("SLURM_ARRAY_TASK_ID"),
        .rank = place->rank,
        .node_position = place->position,
        .name = getenv("SLURM_JOB_NAME") ? getenv("SLURM_JOB_NAME") : "",
        .owner = slurm_user_name(slurm_own_user()),
        .node = slurm_node_name(place->node),
        .step = brief_text("%u", step.details.id)};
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

static int open_first(int target, const struct task_place *place)
{
    const int writing = O_WRONLY | O_CREAT | O_APPEND | (step.details.appends ? 0 : O_TRUNC);
    return open_file(path_for(patterns[target], place), target == STDIN_FILENO ? O_RDONLY : writing);
}

static bool has_no_input(void)
{
    struct stat input, null;
    return fstat(STDIN_FILENO, &input) != 0 ||
           (S_ISCHR(input.st_mode) && stat("/dev/null", &null) == 0 && input.st_rdev == null.st_rdev);
}

/* As with mpiexec, only rank 0 of an MPI program gets a device such as a terminal. */
static void choose_readers(void)
{
    struct stat status;
    uint64_t only;
    if (tasks_leave_member() && !differs_by_task(patterns[STDIN_FILENO]) && !has_no_input()) {
        step.details.input = STEP_INPUT_STREAM;
        return;
    }
    if (step.tasks == 1 || names_task(patterns[STDIN_FILENO], &only) || differs_by_task(patterns[STDIN_FILENO]))
        return;
    if (fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode)) {
        step.details.input = step.serves_pmi ? STEP_INPUT_FIRST : STEP_INPUT_SHARED;
        return;
    }
    const off_t offset = S_ISREG(status.st_mode) ? lseek(STDIN_FILENO, 0, SEEK_CUR) : -1;
    step.details.input = offset < 0 ? STEP_INPUT_STREAM : STEP_INPUT_FILE;
    step.details.input_offset = offset < 0 ? 0 : (uint64_t)offset;
}

/* A file that all tasks share becomes srun's own stream, but does not get srun's messages. */
void files_open(void)
{
    uint64_t only;
    const char *values[] = {request.input, request.output, request.error ? request.error : request.output};
    const int original = values[STDERR_FILENO] ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
    message_fd = original < 0 ? STDERR_FILENO : original;
    for (int target = STDIN_FILENO; target <= STDERR_FILENO; target++) {
        const char *pattern = patterns[target] = pattern_of(values[target]);
        if (!pattern || names_task(pattern, &only) || differs_by_task(pattern))
            continue;
        const int fd = open_first(target, &(struct task_place){.node = step.nodes[0]});
        if (dup2(fd, target) != target)
            slurm_die("%s: %s", pattern, strerror(errno));
        close(fd);
        os_startup_set(STARTUP_STDIN + (uint32_t)target, shoal_fd_handle(target)); /* which tasks inherit */
    }
    choose_readers();
}

bool files_differ_by_task(void)
{
    return differs_by_task(patterns[0]) || differs_by_task(patterns[1]) || differs_by_task(patterns[2]);
}

void files_empty(uint32_t position, uint32_t node, const agent_ranks *ranks)
{
    for (int target = STDIN_FILENO; target <= STDERR_FILENO; target++) {
        const bool is_output_again = target == STDERR_FILENO && patterns[STDOUT_FILENO] && patterns[target] &&
                                     strcmp(patterns[STDOUT_FILENO], patterns[target]) == 0;
        if (!differs_by_task(patterns[target]) || is_output_again)
            continue;
        const size_t count = pattern_uses(patterns[target], "t") ? ranks->count : 1;
        for (uint32_t local = 0; local < count; local++)
            close(open_first(target, &(struct task_place){ranks->at[local], local, position, node}));
    }
}

/* The task's starter adds the labels, so it writes the file. */
static void write_with_labels(int fd, const char *path)
{
    FILE *file = fdopen(open_file(path, O_WRONLY | O_APPEND), "a");
    if (!file)
        slurm_die("Could not open %s: %s", path, strerror(errno));
    group_redirect(fd, file);
}

char **files_add_options(char **at, const struct task_place *place)
{
    static char *const names[] = {"--input", "--output", "--error"};
    char quoted[2 * STORE_PATH_MAX];
    uint64_t only;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const bool is_left_out = names_task(patterns[fd], &only) && only != place->rank;
        if (!is_left_out && !differs_by_task(patterns[fd]))
            continue;
        if (step.details.label_width && !is_left_out && fd != STDIN_FILENO) {
            write_with_labels(fd, path_for(patterns[fd], place));
            continue;
        }
        (void)pattern_quote(is_left_out ? "/dev/null" : path_for(patterns[fd], place), quoted, sizeof quoted);
        *at++ = names[fd];
        *at++ = (char *)brief_text("%s", quoted);
    }
    return at;
}
