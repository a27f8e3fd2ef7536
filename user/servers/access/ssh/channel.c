/* Session channels: each runs a shell command or SFTP. libssh's callbacks only record requests; channels_step() moves
 * the data, with back-pressure in both directions.
 *
 * As with OpenSSH, a channel without a terminal lasts until its command has ended and no program holds its output.
 * Its input has a plain end only if the client has sent one, or the command has ended. Otherwise readers get EIO.
 *
 * A process server that was restarted does not signal a command's end. So while a command has no output left and has
 * not ended, the channel checks every PROBE_NS that its server still exists, and otherwise turns to the successor.
 */
#include "access.h"
#include "ssh.h"

#include <abi/file.h>
#include <abi/info.h>
#include <control/images.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <idl/pipe_ring.h>
#include <images/login_rc.h>
#include <images/start.h>
#include <libssh/callbacks.h>
#include <libssh/server.h>
#include <limits.h>
#include <os/log.h>
#include <os/syscall.h>
#include <poll.h>
#include <pty.h>
#include <shoal/cluster.h>
#include <shoal/fd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STREAMS = 3, CHUNK_BYTES = 32000, STATUS_UNKNOWN = 255, WORDS_MAX = 9, REQUESTS_PER_STEP = 8 };
#define OWN_SHELL "/bin/sh"
#define PROBE_NS  1000000000ull

static struct channel {
    ssh_channel ssh; /* NULL: this slot is free */
    struct ssh_channel_callbacks_struct callbacks;
    const struct identity *who;
    struct sftp_server *sftp;
    struct spawned program;
    struct spawn_end end; /* once the program has ended */
    bool has_terminal, program_ended, client_closed;
    const char *notice;           /* for the standard error of an SFTP client, until it is sent */
    int streams[STREAMS];         /* our ends of the program's descriptors 0 to 2; -1 when closed */
    int program_streams[STREAMS]; /* its ends, until it starts */
    struct input input;
    struct variables variables;
    uint64_t probe_at_ns; /* 0 until the output has ended */
} channels[CHANNELS_MAX];

static void close_stream(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static void close_streams(int fds[STREAMS])
{
    for (int i = 0; i < STREAMS; i++)
        close_stream(&fds[i]);
}

static bool is_started(const struct channel *c)
{
    return c->sftp || c->program.control || c->program_ended;
}

static void end_input(struct channel *c)
{
    if (!c->has_terminal && c->streams[STDIN_FILENO] >= 0)
        (void)pipe_ring_expect_more(shoal_fd_handle(c->streams[STDIN_FILENO]), DEADLINE_NEVER, false);
    close_stream(&c->streams[STDIN_FILENO]);
}

/* False: the process server has restarted, and its successor does not know the program. */
static bool follow_restart(struct channel *c)
{
    while (!os_endpoint_is_alive(c->program.control)) {
        if (os_spawn_find_again(&c->program, DEADLINE_NEVER))
            return false;
        (void)control_watch(c->program.control, DEADLINE_NEVER, server_notification(), 1ull << (c - channels));
    }
    return true;
}

/* ---- requests ---- */

static err_t open_pipes(struct channel *c)
{
    for (int i = 0; i < STREAMS; i++) {
        int ends[2];
        if (pipe(ends))
            return E_FULL;
        c->streams[i] = ends[i == STDIN_FILENO];
        c->program_streams[i] = ends[i != STDIN_FILENO];
    }
    return pipe_ring_expect_more(shoal_fd_handle(c->streams[STDIN_FILENO]), DEADLINE_NEVER, true);
}

static int on_resize(ssh_session session, ssh_channel ssh, int columns, int rows, int width, int height, void *context)
{
    const struct channel *c = context;
    struct winsize size = {.ws_col = (unsigned short)columns, .ws_row = (unsigned short)rows};
    return ioctl(c->streams[STDOUT_FILENO], TIOCSWINSZ, &size);
}

static int on_terminal(ssh_session session, ssh_channel ssh, const char *type, int columns, int rows, int width,
                       int height, void *context)
{
    struct channel *c = context;
    if (is_started(c) || c->has_terminal ||
        openpty(&c->streams[STDIN_FILENO], &c->program_streams[STDIN_FILENO], NULL, NULL, NULL))
        return SSH_ERROR;
    c->has_terminal = true;
    c->streams[STDOUT_FILENO] = dup(c->streams[STDIN_FILENO]);
    if (columns > 0 && rows > 0)
        on_resize(session, ssh, columns, rows, width, height, c);
    const char *name = ptsname(c->streams[STDIN_FILENO]);
    const bool is_described =
        name && variables_set(&c->variables, "SSH_TTY", name) && variables_set(&c->variables, "TERM", type);
    return is_described ? SSH_OK : SSH_ERROR;
}

static int on_variable(ssh_session session, ssh_channel ssh, const char *name, const char *value, void *context)
{
    struct channel *c = context;
    return !is_started(c) && variables_accept(&c->variables, name, value) ? SSH_OK : SSH_ERROR;
}

/* After a failure the session goes on without an agent. */
static void on_agent(ssh_session session, ssh_channel ssh, void *context)
{
    struct channel *c = context;
    const char *path = is_started(c) ? NULL : agent_socket_path(session);
    if (path)
        (void)variables_set(&c->variables, "SSH_AUTH_SOCK", path);
}

/* A terminal that was closed before it had a session has sent no SIGHUP. */
static bool is_hung_up(int fd)
{
    struct pollfd terminal = {.fd = fd, .events = POLLIN};
    return poll(&terminal, 1, 0) == 1 && terminal.revents & POLLHUP;
}

int terminal_main(int argc, char **argv)
{
    if (argc > 0 && login_tty(STDIN_FILENO) == 0 && !is_hung_up(STDIN_FILENO))
        execv(argv[0], argv);
    perror("cannot start the shell");
    return 126;
}

int rc_main(int argc, char **argv)
{
    login_rc_run(OWN_SHELL);
    if (argc > 0)
        execv(argv[0], argv);
    perror("cannot start the shell");
    return 126;
}

/* Each program in the list does its part and executes the rest. A rescue login must get past a broken ~/.ssh/rc. */
static void list_words(const struct channel *c, const char *image, const char *command, char *words_out[WORDS_MAX])
{
    const char **word = (const char **)words_out;
    if (c->has_terminal) {
        *word++ = ACCESS_PROGRAM;
        *word++ = "--terminal";
    }
    if (image) {
        const char *const login[] = {IMAGE_PROGRAM, "login", "--rc", "--", image, command, NULL};
        memcpy(word, login, sizeof login);
        return;
    }
    if (!server_is_rescue() && login_rc_exists()) {
        *word++ = ACCESS_PROGRAM;
        *word++ = "--rc";
    }
    *word++ = OWN_SHELL;
    *word++ = command ? "-c" : NULL; /* no login shell: it would run a .profile that any user can write */
    *word++ = command;
    *word = NULL;
}

/* A NULL command starts a shell that reads its commands from the channel. */
static int on_exec(ssh_session session, ssh_channel ssh, const char *command, void *context)
{
    struct channel *c = context;
    if (is_started(c))
        return SSH_ERROR;
    control_image_name image;
    char *words[WORDS_MAX], directory[PATH_MAX];
    list_words(c, server_default_image(image) ? image : NULL, command, words);
    struct spawn spawn = {.arguments = words, .directory = getcwd(directory, sizeof directory)};
    spawn.detached = !c->has_terminal; /* gives it a session of its own; terminal_main() makes one itself */
    err_t err = E_OK;
    if (!c->has_terminal)
        err = open_pipes(c);
    if (!err && server_home_notice())
        dprintf(c->program_streams[c->has_terminal ? STDIN_FILENO : STDERR_FILENO], "%s", server_home_notice());
    for (uint32_t i = 0; i < STREAMS; i++)
        os_spawn_fd(&spawn, i, shoal_fd_handle(c->program_streams[i]));
    spawn.environment = variables_complete(&c->variables);
    if (!err && !spawn.environment)
        err = E_NO_MEMORY;
    if (!err)
        err = role_spawn(c->who, &spawn, &c->program);
    if (!err && c->has_terminal) /* it may handle SIGHUP after this process has ended */
        err = control_detach(c->program.control, DEADLINE_NEVER);
    if (!err)
        err = control_watch(c->program.control, DEADLINE_NEVER, server_notification(), 1ull << (c - channels));
    close_streams(c->program_streams);
    if (err) {
        os_log_error("ssh: cannot start a shell: %s", os_error_text(err));
        close_streams(c->streams);
        return SSH_ERROR;
    }
    fcntl(c->streams[STDIN_FILENO], F_SETFL, O_NONBLOCK);
    return SSH_OK;
}

static int on_shell(ssh_session session, ssh_channel ssh, void *context)
{
    return on_exec(session, ssh, NULL, context);
}

static int on_subsystem(ssh_session session, ssh_channel ssh, const char *name, void *context)
{
    struct channel *c = context;
    if (is_started(c) || strcmp(name, "sftp") != 0)
        return SSH_ERROR;
    c->sftp = sftp_start(ssh);
    c->notice = server_home_notice();
    return c->sftp ? SSH_OK : SSH_ERROR;
}

static void on_signal(ssh_session session, ssh_channel ssh, const char *name, void *context)
{
    struct channel *c = context;
    if (c->program.control && follow_restart(c))
        signal_send(c->program.control, name);
}

static void on_close(ssh_session session, ssh_channel ssh, void *context)
{
    struct channel *c = context;
    c->client_closed = true;
}

int ssh_message_handle_channel_request(ssh_session, ssh_channel, ssh_buffer, const char *, uint8_t); /* libssh's */

/* "End of write": the client can deliver no more output, so the program gets SIGPIPE when it writes. */
int on_channel_request(ssh_session session, ssh_channel ssh, ssh_buffer packet, const char *request, uint8_t want_reply)
{
    if (want_reply || strcmp(request, "eow@openssh.com") != 0)
        return ssh_message_handle_channel_request(session, ssh, packet, request, want_reply);
    for (struct channel *c = channels; c < channels + CHANNELS_MAX; c++)
        if (c->ssh == ssh && !c->sftp)
            close_stream(&c->streams[STDOUT_FILENO]);
    return SSH_OK;
}

ssh_channel channel_open(ssh_session session, const struct identity *who)
{
    for (struct channel *c = channels; c < channels + CHANNELS_MAX; c++) {
        if (c->ssh || c->program.control)
            continue;
        *c = (struct channel){.ssh = ssh_channel_new(session),
                              .who = who,
                              .streams = {-1, -1, -1},
                              .program_streams = {-1, -1, -1},
                              .callbacks = {.size = sizeof c->callbacks,
                                            .userdata = c,
                                            .channel_pty_request_function = on_terminal,
                                            .channel_pty_window_change_function = on_resize,
                                            .channel_env_request_function = on_variable,
                                            .channel_auth_agent_req_function = on_agent,
                                            .channel_exec_request_function = on_exec,
                                            .channel_shell_request_function = on_shell,
                                            .channel_subsystem_request_function = on_subsystem,
                                            .channel_signal_function = on_signal,
                                            .channel_close_function = on_close}};
        ssh_set_channel_callbacks(c->ssh, &c->callbacks);
        return c->ssh;
    }
    return NULL;
}

/* ---- the end ---- */

/* A program on a terminal gets SIGHUP instead, when the terminal is closed. */
static void kill_program(struct channel *c)
{
    if (c->program.control && !c->has_terminal && follow_restart(c))
        control_kill(c->program.control, DEADLINE_NEVER, SIGKILL);
}

/* The slot stays taken until the program has ended, because that will signal the slot's bit. */
static void channel_release(struct channel *c)
{
    kill_program(c);
    close_streams(c->streams);
    close_streams(c->program_streams);
    free(c->input.bytes);
    variables_free(&c->variables);
    if (c->sftp)
        sftp_stop(c->sftp);
    sftp_flow_end(c->ssh);
    ssh_remove_channel_callbacks(c->ssh, &c->callbacks);
    ssh_channel_close(c->ssh);
    ssh_channel_free(c->ssh);
    c->ssh = NULL;
}

void channels_kill_programs(void)
{
    for (struct channel *c = channels; c < channels + CHANNELS_MAX; c++)
        kill_program(c);
}

/* This comes before the end of the output, since a filter may wait until the process is gone. */
static void reap_program(struct channel *c)
{
    const err_t err = os_spawn_wait(&c->program, DEADLINE_NEVER, &c->end);
    if (err)
        c->end = (struct spawn_end){.cause = EXIT_EXITED, .code = STATUS_UNKNOWN};
    c->program_ended = true;
    os_handle_close(c->program.control);
    c->program.control = HANDLE_NONE;
    if (c->ssh && !err)
        end_input(c);
    close_stream(&c->streams[STDIN_FILENO]);
}

static void probe_server(struct channel *c)
{
    const uint64_t now = shoal_now_ns();
    if (now < c->probe_at_ns)
        return;
    if (c->probe_at_ns && !follow_restart(c))
        reap_program(c);
    c->probe_at_ns = now + PROBE_NS;
}

static void channel_exit(struct channel *c, const struct spawn_end *end)
{
    ssh_channel_request_send_exit_status(c->ssh, (int)os_spawn_status(end));
    signal_report(c->ssh, end);
    channel_release(c);
}

/* ---- data ---- */

static bool move_input(struct channel *c)
{
    const int fd = c->streams[STDIN_FILENO];
    enum flow flow = fd < 0 ? FLOW_WAITS : input_move(&c->input, c->ssh, fd);
    if (flow == FLOW_ENDED)
        end_input(c);
    return flow != FLOW_WAITS;
}

static bool expects_output(const struct channel *c)
{
    return !c->program_ended || !c->has_terminal;
}

static bool move_output(struct channel *c, int stream)
{
    static char chunk[CHUNK_BYTES];
    int *fd = &c->streams[stream];
    uint32_t window = ssh_channel_window_size(c->ssh);
    if (*fd < 0 || window == 0)
        return false;
    bool readable = server_poll(*fd, POLL_READABLE);
    if (!readable && expects_output(c))
        return false;
    const size_t wanted = window < sizeof chunk ? window : sizeof chunk;
    ssize_t bytes = readable ? read(*fd, chunk, wanted) : 0;
    if (bytes < 0 && errno == EAGAIN) /* ^C can discard a terminal's output after the poll */
        return true;
    if (bytes <= 0)
        close_stream(fd);
    else if (stream == STDERR_FILENO)
        ssh_channel_write_stderr(c->ssh, chunk, (uint32_t)bytes);
    else
        ssh_channel_write(c->ssh, chunk, (uint32_t)bytes);
    return true;
}

static bool step_program(struct channel *c)
{
    bool moved = move_input(c);
    moved |= move_output(c, STDOUT_FILENO);
    moved |= move_output(c, STDERR_FILENO);
    if (c->streams[STDOUT_FILENO] >= 0 || c->streams[STDERR_FILENO] >= 0)
        return moved;
    if (!c->program_ended)
        probe_server(c);
    if (!c->program_ended)
        return moved;
    channel_exit(c, &c->end);
    return true;
}

static bool step_sftp(struct channel *c)
{
    if (c->notice)
        sftp_flow_explain(c->ssh, c->notice);
    c->notice = NULL;
    bool moved = sftp_flow_send(c->ssh);
    for (int served = 0; served < REQUESTS_PER_STEP; served++, moved = true) {
        if (sftp_continue_copy(c->sftp))
            return true;
        if (sftp_flow_is_behind(c->ssh) || !sftp_flow_has_request(c->ssh))
            return moved;
        const int bytes = ssh_channel_poll(c->ssh, 0);
        if (bytes < 0 || !sftp_step(c->sftp)) {
            channel_exit(c, &(struct spawn_end){.cause = EXIT_EXITED, .code = bytes != SSH_EOF});
            break;
        }
    }
    return true;
}

static void wake_for_next_probe(void)
{
    uint64_t first = DEADLINE_NEVER;
    for (const struct channel *c = channels; c < channels + CHANNELS_MAX; c++) {
        if (c->ssh && c->probe_at_ns && c->probe_at_ns < first)
            first = c->probe_at_ns;
    }
    if (first != DEADLINE_NEVER)
        os_control(server_notification(), OP_NOTIFICATION_TIMER, first, BIT_DESCRIPTOR, 0, 0);
}

bool channels_step(uint64_t signalled)
{
    bool moved = false;
    for (struct channel *c = channels; c < channels + CHANNELS_MAX; c++) {
        if (c->program.control && signalled >> (c - channels) & 1)
            reap_program(c);
        if (c->ssh && c->client_closed)
            channel_release(c);
        if (c->ssh && is_started(c))
            moved |= c->sftp ? step_sftp(c) : step_program(c);
    }
    wake_for_next_probe();
    return moved;
}
