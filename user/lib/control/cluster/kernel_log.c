/* Reads and filters a node's kernel log. */
#include "../private.h"

#include <abi/roles.h>
#include <control/cluster.h>
#include <control/node.h>
#include <control/processes.h>
#include <idl/process.h>
#include <shoal/cluster.h>
#include <time.h>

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
    if (err)
        return control_fail(c, err, "cannot read the log: %s", control_error_text(c->cluster, err, words));
    return E_OK;
}

/* A process id also names its node. 0: this node. */
static err_t select_lines(struct control *c, const char *node, const char *filter, struct filter *f, uint32_t *node_out)
{
    uint64_t id;
    *f = (struct filter){.text = filter};
    *node_out = 0;
    if (filter && control_process_id_read(filter, &id)) {
        snprintf(f->labels[0], sizeof f->labels[0], "', label %u:", PROCESS_ID_SERIAL(id));
        snprintf(f->labels[1], sizeof f->labels[1], "', label %u:", PROCESS_ID_SERIAL(id) | LABEL_USER_ROLE);
        *node_out = PROCESS_ID_NODE(id);
    }
    if (node && !*node_out)
        return control_node_find(c, node, node_out);
    return E_OK;
}

static void write_kept(const struct control_lines *lines, const char *why, const struct filter *f, FILE *out)
{
    char when[32];
    struct tm civil;
    strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", gmtime_r(&(time_t){(time_t)(lines->time_ms / 1000)}, &civil));
    fprintf(out, "--- %s; these are the last lines that it sent, at %s UTC ---\n", why, when);
    write_lines(lines->text, lines->bytes, f, out);
}

err_t control_kernel_log(struct control *c, const char *node, const char *filter, FILE *out)
{
    char words[CONTROL_TEXT_BYTES];
    struct control_lines lines;
    struct filter f;
    uint32_t which;
    handle_t service;
    err_t err = select_lines(c, node, filter, &f, &which);
    if (err)
        return err;
    err = control_process_service(c, which, &service);
    if (err == E_NOT_DELIVERED && which && !control_lines_newest(c, which, &lines)) {
        write_kept(&lines, "the node is down or cut off", &f, out);
        return E_OK;
    }
    if (err && !which)
        return control_fail(c, err, "the process server does not answer: %s",
                            control_error_text(c->cluster, err, words));
    if (err)
        return control_fail(c, err, "node %u: %s", which, control_node_error_text(c, which, err, words));
    err = write_log(c, service, &f, out);
    os_handle_close(service);
    return err;
}

err_t control_last_log(struct control *c, const char *node, const char *filter, FILE *out)
{
    struct cluster_node row;
    struct cluster_status status = {0};
    struct control_lines lines = {0};
    struct filter f;
    uint32_t which;
    err_t err = select_lines(c, node, filter, &f, &which);
    if (err)
        return err;
    (void)shoal_cluster_status(c->cluster, c->deadline, &status);
    if (!control_node_read(c->cluster, c->deadline, which ? which : status.node, &row))
        control_lines_stored(c->cluster, &row, &lines);
    if (!lines.time_ms)
        return control_fail(c, E_NOT_FOUND, "no earlier lines of that node are stored");
    write_kept(&lines, "the node was lost or rebooted", &f, out);
    return E_OK;
}
