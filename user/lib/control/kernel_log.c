/* Reads and filters a node's kernel log. */
#include "private.h"

#include <abi/roles.h>
#include <control/cluster.h>
#include <control/processes.h>
#include <idl/process.h>

#define LOG_BYTES (128u << 10)
#define READ_MS   30000u

/* A line is shown if it has one of these texts. The kernel names a process by the label of its Budget. */
struct filter {
    const char *text; /* NULL: all lines are shown */
    char labels[2][32];
};

static bool is_wanted(const struct filter *f, const char *line)
{
    return f->labels[0][0] ? strstr(line, f->labels[0]) || strstr(line, f->labels[1])
                           : !f->text || strstr(line, f->text);
}

/* Indented lines, such as registers and a backtrace, belong to the line before them. */
static void write_lines(const char *text, size_t bytes, const struct filter *f, FILE *out)
{
    bool shown = false;
    for (size_t length; bytes; text += length, bytes -= length) {
        const char *end = memchr(text, '\n', bytes);
        char line[600];
        length = end ? (size_t)(end - text) + 1 : bytes;
        snprintf(line, sizeof line, "%.*s", (int)length, text);
        const char *said = strstr(line, "] ");
        shown = is_wanted(f, line) || (shown && said && strncmp(said + 2, "  ", 2) == 0);
        if (shown)
            fputs(line, out);
    }
}

static err_t write_log(struct control *c, handle_t service, const struct filter *f, FILE *out)
{
    char *text = malloc(LOG_BYTES), words[CONTROL_TEXT_BYTES];
    uint64_t position = 0;
    uint32_t used = 0, length = 1;
    err_t err = text ? E_OK : E_NO_MEMORY;
    while (!err && length && used + PROCESS_KERNEL_LOG_TEXT_MAX <= LOG_BYTES) {
        err = process_kernel_log(service, deadline_in(c, READ_MS), position, &position, text + used, LOG_BYTES - used,
                                 &length);
        used += err ? 0 : length;
    }
    write_lines(text, used, f, out);
    free(text);
    return err ? control_fail(c, err, "cannot read the log: %s", control_error_text(c->cluster, err, words)) : E_OK;
}

err_t control_kernel_log(struct control *c, const char *node, const char *filter, FILE *out)
{
    struct filter f = {.text = filter};
    char number[12], words[CONTROL_TEXT_BYTES];
    uint64_t id;
    uint32_t which = 0;
    handle_t service;
    if (filter && control_process_id_read(filter, &id)) {
        snprintf(f.labels[0], sizeof f.labels[0], "', label %u:", PROCESS_ID_SERIAL(id));
        snprintf(f.labels[1], sizeof f.labels[1], "', label %u:", PROCESS_ID_SERIAL(id) | LABEL_USER_ROLE);
        snprintf(number, sizeof number, "%u", PROCESS_ID_NODE(id));
        node = PROCESS_ID_NODE(id) ? number : node;
    }
    err_t err = node ? control_node_find(c, node, &which) : E_OK;
    if (err)
        return err;
    if ((err = control_process_service(c, which, &service)))
        return node ? control_fail(c, err, "node %s: %s", node, control_node_error_text(c, which, err, words))
                    : control_fail(c, err, "the process server does not answer: %s",
                                   control_error_text(c->cluster, err, words));
    err = write_log(c, service, &f, out);
    os_handle_close(service);
    return err;
}
