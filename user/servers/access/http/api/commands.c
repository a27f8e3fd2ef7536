/* /v1/commands, `job exec` and the rolling upgrade: runs a command on this node with the token's role, and streams its
 * output as JSON lines. As over SSH, the command ends when its client hangs up. */
#include "access.h"
#include "connections/connection.h"
#include "http/http.h"

#include <abi/node.h>
#include <cli/home.h>
#include <cli/lines.h>
#include <control/cluster.h>
#include <control/jobs.h>
#include <fcntl.h>
#include <idl/control.h>
#include <os/account_site.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <string.h>
#include <unistd.h>
#include <yyjson.h>

enum { WORDS_MAX = 256, EXEC_WORDS = 5, CHECK_MS = 500, STREAMS = 2, STATUS_UNKNOWN = 255 };

/* As over SSH, a command without its home reports that, and starts where an account cannot write. */
#define ENTER_HOME "cd || cd " ACCOUNT_HOMES " 2>/dev/null || cd / || exit; "

struct stream {
    const char *name;
    size_t held; /* the start of a character, which the next read completes */
    char text[4096];
};

struct command {
    struct spawned process;
    struct pollfd pipes[STREAMS];
    struct stream streams[STREAMS];
};

static err_t start(struct command *c, const struct identity *who, const char *address, char **words)
{
    char actor[sizeof ACTOR_VARIABLE + ACTOR_BYTES] = ACTOR_VARIABLE "=";
    actor_text_at(who->name, address, actor + sizeof ACTOR_VARIABLE);
    char home[sizeof "HOME=" + ACCOUNT_HOME_BYTES] = "HOME=" ROLES_HOME;
    if (who->account)
        os_account_home(who->cluster, who->account, who->name, home + strlen("HOME="));
    char notice[ADMIN_HOME_NOTICE_BYTES] = "";
    if (who->role == ROLE_ADMIN)
        snprintf(home, sizeof home, "HOME=%s", admin_home_choose(true, notice));
    char *arguments[EXEC_WORDS + WORDS_MAX + 8] = {
        "/bin/env", home, actor, "sh", "-c", words[1] ? ENTER_HOME "exec \"$@\"" : ENTER_HOME "eval \"shift; $1\"",
        "sh"};
    for (size_t i = 0; words[i]; i++)
        arguments[7 + i] = words[i];
    struct spawn spawn = {.arguments = arguments, .contained = true};
    int ends[1 + STREAMS] = {open("/dev/null", O_RDONLY), -1, -1};
    for (int i = 0, pair[2]; i < STREAMS && pipe(pair) == 0; i++) {
        c->pipes[i] = (struct pollfd){.fd = pair[0], .events = POLLIN};
        ends[1 + i] = pair[1];
    }
    for (uint32_t fd = 0; fd <= STREAMS; fd++)
        os_spawn_fd(&spawn, fd, shoal_fd_handle(ends[fd]));
    if (notice[0] && ends[STREAMS] >= 0)
        dprintf(ends[STREAMS], "%s", notice);
    err_t err = E_FULL;
    if (ends[0] >= 0 && ends[STREAMS] >= 0)
        err = role_spawn(who, &spawn, &c->process);
    for (int fd = 0; fd <= STREAMS; fd++)
        close(ends[fd]);
    return err;
}

static void relay(struct json *j, struct pollfd *pipe, struct stream *s)
{
    ssize_t count = read(pipe->fd, s->text + s->held, sizeof s->text - s->held);
    size_t bytes = s->held + (count > 0 ? (size_t)count : 0);
    s->held = count > 0 ? lines_unfinished_character(s->text, bytes) : 0;
    if (bytes > s->held) {
        json_object(j, NULL);
        json_string(j, "stream", s->name);
        json_text(j, "text", s->text, bytes - s->held);
        json_end(j);
    }
    memmove(s->text, s->text + bytes - s->held, s->held);
    if (count <= 0) {
        close(pipe->fd);
        pipe->fd = -1;
    }
}

/* False: the client has hung up. */
static bool await_end(struct exchange *x, struct command *c, struct spawn_end *end_out)
{
    while (!x->transport->is_closed(x) && fflush(x->json.out) == 0) {
        if (c->pipes[0].fd < 0 && c->pipes[1].fd < 0) {
            uint64_t deadline = shoal_in_ms(CHECK_MS);
            err_t err = control_wait(c->process.control, deadline, &end_out->cause, &end_out->code, &end_out->detail);
            if (!err || shoal_now_ns() < deadline)
                return true;
        } else if (poll(c->pipes, STREAMS, CHECK_MS) > 0) {
            for (int i = 0; i < STREAMS; i++)
                if (c->pipes[i].fd >= 0 && c->pipes[i].revents)
                    relay(&x->json, &c->pipes[i], &c->streams[i]);
        }
    }
    return false;
}

/* One word is a command line. */
static void run(struct exchange *x, char **words)
{
    struct command c = {.pipes = {{.fd = -1}, {.fd = -1}}, .streams = {{.name = "stdout"}, {.name = "stderr"}}};
    struct spawn_end end = {EXIT_EXITED, STATUS_UNKNOWN, 0};
    if (helper_reserve(x) && succeeded(x, start(&c, &x->who, x->address, words))) {
        x->type = TYPE_JSON_LINES;
        response_stream(x);
        if (await_end(x, &c, &end)) {
            json_object(&x->json, NULL);
            json_uint(&x->json, "status", os_spawn_status(&end));
            json_end(&x->json);
        }
        os_handle_close(c.process.control);
    }
    helper_release(x);
    for (int i = 0; i < STREAMS; i++)
        close(c.pipes[i].fd);
}

static bool read_words(struct exchange *x, char *words[WORDS_MAX + 1])
{
    yyjson_val *body = body_json(x), *command = yyjson_obj_get(body, "command");
    if (!body)
        return false;
    if (!yyjson_arr_size(command) || yyjson_obj_size(body) != 1)
        return refuse(x, 400, "the only field is command, an array: the program and its arguments");
    for (size_t i = 0; i < yyjson_arr_size(command); i++) {
        yyjson_val *word = yyjson_arr_get(command, i);
        if (!yyjson_is_str(word) || i == WORDS_MAX)
            return refuse(x, 400, "command must have at most %d strings", WORDS_MAX);
        words[i] = (char *)yyjson_get_str(word);
    }
    return true;
}

void api_command(struct exchange *x)
{
    char *words[WORDS_MAX + 1] = {0};
    if (read_words(x, words))
        run(x, words);
}

void api_job_exec(struct exchange *x)
{
    char id[24], option[24], *words[EXEC_WORDS + WORDS_MAX + 1] = {"job", "exec", id}, **next = words + 3;
    uint64_t rank = CONTROL_ALL_RANKS;
    struct job_summary job;
    if (!query_number(x, "rank", 0, JOB_TASKS_MAX - 1, &rank) ||
        !controlled(x, control_job_summary(&x->control, x->name, &job)))
        return;
    snprintf(id, sizeof id, "%llu", (unsigned long long)job.row.id);
    snprintf(option, sizeof option, "--rank=%u", (uint32_t)rank);
    if (rank != CONTROL_ALL_RANKS)
        *next++ = option;
    *next++ = "--";
    if (read_words(x, next))
        run(x, words);
}

void api_upgrade_start(struct exchange *x)
{
    char node[SHOAL_KEY_MAX + 1], wait[24], batch[32], list[SCHED_NODE_RANGES_BYTES];
    char *words[7] = {"upgrade", "--wait", wait}, **word = words + 3;
    uint64_t wait_s = 600, batch_nodes = 0;
    struct node_set nodes = {0};
    bool force = false;
    if (!query_text(x, "node", node) || !query_flag(x, "force", &force) ||
        !query_number(x, "wait_s", 1, 86400, &wait_s) ||
        !query_number(x, "batch", 1, CLUSTER_NODES_MAX, &batch_nodes) ||
        !succeeded(x, x->who.role == ROLE_ADMIN ? E_OK : E_NO_RIGHT) ||
        (node[0] && !controlled(x, control_node_set_parse(&x->control, node, &nodes))))
        return;
    snprintf(wait, sizeof wait, "%llu", (unsigned long long)wait_s);
    snprintf(batch, sizeof batch, "--batch=%llu", (unsigned long long)batch_nodes);
    if (force)
        *word++ = "--force";
    if (batch_nodes)
        *word++ = batch;
    sched_node_ranges_write(&nodes, list);
    if (list[0])
        *word = list;
    run(x, words);
}
