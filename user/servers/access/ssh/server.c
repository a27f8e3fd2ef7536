/* One SSH connection: key exchange, public-key authentication and the main loop. */
#include "access.h"
#include "connections/connection.h"
#include "connections/share_query.h"
#include "credentials/credentials.h"
#include "signature.h"
#include "ssh.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <abi/node.h>
#include <abi/socket.h>
#include <cli/home.h>
#include <errno.h>
#include <idl/file.h>
#include <libssh/callbacks.h>
#include <libssh/server.h>
#include <netinet/in.h>
#include <os/account.h>
#include <os/account_site.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <sched/container.h>
#include <semaphore.h>
#include <shoal/fd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

enum { LOGIN_LIMIT_S = 30, REFUSALS_MAX = 10, ACCOUNT_CHECK_S = 2, GOODBYE_MS = 2000, RESCUE_WAIT_S = 5 };
/* libssh leaves out those that it lacks: 0.11 has none of the post-quantum methods. */
#define KEY_EXCHANGES                                                                                                  \
    "mlkem768x25519-sha256,sntrup761x25519-sha512,sntrup761x25519-sha512@openssh.com,"                                 \
    "curve25519-sha256,curve25519-sha256@libssh.org,ecdh-sha2-nistp256"
/* OpenSSH's client reports that its output was closed only to a server whose name begins like this. */
#define SOFTWARE "OpenSSH_compatible Shoal"

static struct {
    uint32_t peer;
    char address[ADDRESS_TEXT_BYTES];
    struct identity who; /* set once a signature is verified */
    bool is_rescue, owes_banner;
    char home[ACCOUNT_HOME_BYTES];
    char *home_notice; /* NULL: the session is in its home */
    unsigned refusals;
    handle_t notification;
} client;

handle_t server_notification(void)
{
    return client.notification;
}

const struct identity *server_client(void)
{
    return &client.who;
}

bool server_is_rescue(void)
{
    return client.is_rescue;
}

const char *server_home_notice(void)
{
    return client.home_notice;
}

bool server_default_image(control_image_name name_out)
{
    struct control control;
    if (client.is_rescue)
        return false;
    control_open(&control, client.who.cluster, DEADLINE_NEVER);
    const bool found = control_image_default(&control, name_out);
    control_close(&control);
    return found;
}

bool server_poll(int fd, uint32_t events)
{
    uint32_t ready = 0;
    err_t err = file_poll(shoal_fd_handle(fd), DEADLINE_NEVER, events, BIT_DESCRIPTOR, client.notification, &ready);
    return err || ready & (events | POLL_HANGUP | SOCKET_POLL_ERROR); /* a socket also reports what was not asked for */
}

bool server_owner_name(uint32_t id, char name_out[OWNER_NAME_BYTES])
{
    strlcpy(name_out, id == OWNER_UNMAPPED ? UNMAPPED_NAME : "root", OWNER_NAME_BYTES);
    return id == 0 || id == OWNER_UNMAPPED || os_account_name(client.who.cluster, id, name_out) == E_OK ||
           os_group_name(client.who.cluster, id, name_out) == E_OK;
}

bool server_home_of(const char *name, char *home_out, size_t capacity)
{
    char home[ACCOUNT_HOME_BYTES];
    uint32_t id;
    if (strcmp(name, "root") == 0)
        return strlcpy(home_out, ADMIN_HOME, capacity) < capacity;
    if (os_account_id(client.who.cluster, name, &id))
        return false;
    os_account_home(client.who.cluster, id, name, home);
    return strlcpy(home_out, home, capacity) < capacity;
}

static void log_refusal(ssh_key key)
{
    unsigned char *hash = NULL;
    size_t bytes = 0;
    ssh_get_publickey_hash(key, SSH_PUBLICKEY_HASH_SHA256, &hash, &bytes);
    char *fingerprint = hash ? ssh_get_fingerprint_hash(SSH_PUBLICKEY_HASH_SHA256, hash, bytes) : NULL;
    os_log_warning("ssh: refused key %s from %s", fingerprint ? fingerprint : "(invalid)", client.address);
    free(fingerprint);
    ssh_clean_pubkey_hash(&hash);
}

/* Moves to a directory where an account cannot write. That is "/" for sshd, but an account may write to the root of its
 * default image. So "/" serves only a session that must not wait for /data, where the images are. */
static bool leave_for_read_only_directory(bool avoids_data)
{
    return (!avoids_data && chdir(ACCOUNT_HOMES) == 0) || chdir("/") == 0;
}

/* A request that the mount's client cannot answer from its cache. */
static void *ask_homes_server(void *answered)
{
    (void)statvfs(client.home, &(struct statvfs){0});
    sem_post(answered);
    return NULL;
}

/* If it does not, the thread goes on waiting. */
static bool does_homes_server_answer(void)
{
    static sem_t answered;
    struct timespec until;
    if (sem_init(&answered, 0, 0) || !connection_start_thread(ask_homes_server, &answered))
        return false;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += RESCUE_WAIT_S;
    while (sem_timedwait(&answered, &until))
        if (errno != EINTR)
            return false;
    return true;
}

/* Programs read their start-up files from $HOME, so that must not lead to the server either. */
static bool go_without_home(void)
{
    setenv("HOME", "/", 1);
    return asprintf(&client.home_notice, "Could not chdir to home directory %s: its NFS server does not answer\n",
                    client.home) >= 0 &&
           leave_for_read_only_directory(true);
}

/* False: the login cannot go on. */
static bool enter_home(const char *name)
{
    const char *home = client.home;
    os_account_home(client.who.cluster, client.who.account, name, client.home);
    setenv("HOME", home, 1);
    setenv("USER", name, 1);
    setenv("LOGNAME", name, 1);
    if (client.is_rescue && !sched_path_is_under(home, MOUNT_DATA) && !does_homes_server_answer())
        return go_without_home();
    if (chdir(home) == 0)
        return true;
    const int error = errno;
    const bool has_data_failed =
        sched_path_is_under(home, MOUNT_DATA) && error != ENOENT && error != ENOTDIR && error != EACCES;
    os_log_error("ssh: %s: %s", home, strerror(error));
    return asprintf(&client.home_notice, "Could not chdir to home directory %s: %s\n", home, strerror(error)) >= 0 &&
           leave_for_read_only_directory(client.is_rescue || has_data_failed);
}

static bool enter_admins_home(void)
{
    static char notice[ADMIN_HOME_NOTICE_BYTES];
    const char *home = admin_home_choose(!client.is_rescue, notice);
    setenv("HOME", home, 1);
    if (notice[0])
        client.home_notice = notice;
    if (chdir(home) == 0)
        return true;
    return asprintf(&client.home_notice, "Could not chdir to home directory %s: %s\n", home, strerror(errno)) >= 0 &&
           chdir(admin_spare_home()) == 0;
}

static void send_banner(ssh_session session, const char *sentence)
{
    ssh_string text = ssh_string_from_char(sentence);
    if (text && ssh_send_issue_banner(session, text) == SSH_OK)
        client.owes_banner = true;
    ssh_string_free(text);
}

static void refuse_signature(ssh_session session, const struct identity *who, const char *flaw)
{
    char sentence[200];
    client.refusals++;
    os_log_warning("ssh: refused the key of %s from %s: %s", who->name, client.address, flaw);
    snprintf(sentence, sizeof sentence, "Your key is refused, because %s.\n", flaw);
    send_banner(session, sentence);
}

static void refuse_for_share(ssh_session session, const struct identity *who)
{
    client.refusals = REFUSALS_MAX;
    os_log_warning("ssh: refused %s from %s: too many connections of that user", who->name, client.address);
    send_banner(session, "Your share of this node's SSH connections is used up; close some.\n");
}

/* A client first asks without a signature whether a key would be accepted. */
static int on_public_key(ssh_session session, const char *user, ssh_key key, char signature, void *context)
{
    if (!user || client.refusals >= REFUSALS_MAX || client.who.role != ROLE_NONE)
        return SSH_AUTH_DENIED;
    struct identity who = identity_of_ssh_key(key, user);
    if (who.role == ROLE_NONE || (signature != SSH_PUBLICKEY_STATE_NONE && signature != SSH_PUBLICKEY_STATE_VALID)) {
        client.refusals++;
        log_refusal(key);
        return SSH_AUTH_DENIED;
    }
    if (signature == SSH_PUBLICKEY_STATE_VALID && signature_flaw(key)) {
        refuse_signature(session, &who, signature_flaw(key));
        return SSH_AUTH_DENIED;
    }
    if (signature == SSH_PUBLICKEY_STATE_VALID && !share_query_ask(role_user(&who))) {
        refuse_for_share(session, &who);
        return SSH_AUTH_DENIED;
    }
    if (signature == SSH_PUBLICKEY_STATE_VALID) {
        if (role_open(&who) || (who.role != ROLE_ADMIN && role_become(&who)))
            return SSH_AUTH_DENIED;
        client.who = who;
        client.is_rescue = login_is_rescue(user);
        if (who.role == ROLE_ACCOUNT && !enter_home(who.name))
            _exit(1);
        if (who.role == ROLE_ADMIN && !enter_admins_home())
            _exit(1);
        setenv("SHOAL_ROLE", role_name(who.role), 1);
        setenv(ACTOR_VARIABLE, actor_text(who.name, client.peer, (char[ACTOR_BYTES]){0}), 1);
        os_log("ssh: accepted the key of %s (%s) from %s", who.name, role_name(who.role), client.address);
        if (public_key_is_short(key)) {
            os_log_warning("ssh: the RSA key of %s has fewer than 2048 bits", who.name);
            send_banner(session, "Warning: " SHORT_KEY_WARNING ".\n");
        }
    }
    return SSH_AUTH_SUCCESS;
}

static bool is_removed(void)
{
    return client.who.role == ROLE_ACCOUNT && os_account_is_stopped(client.who.cluster, client.who.account);
}

static ssh_channel on_channel(ssh_session session, void *context)
{
    return client.who.role == ROLE_NONE || is_removed() ? NULL : channel_open(session, &client.who);
}

/* For what the other callbacks do not take. Returning 1 refuses it. */
static int on_message(ssh_session session, ssh_message message, void *context)
{
    if (client.who.role == ROLE_NONE)
        return 1;
    if (ssh_message_type(message) == SSH_REQUEST_GLOBAL)
        return !remote_port_request(message);
    if (ssh_message_type(message) != SSH_REQUEST_CHANNEL_OPEN ||
        ssh_message_subtype(message) != SSH_CHANNEL_DIRECT_TCPIP)
        return 1;
    forward_open(message);
    return 0;
}

static bool handshake(ssh_session session, ssh_key host_key)
{
    static struct ssh_server_callbacks_struct callbacks = {.size = sizeof callbacks,
                                                           .auth_pubkey_function = on_public_key,
                                                           .channel_open_request_session_function = on_channel};
    ssh_bind options = ssh_bind_new();
    if (!options || ssh_bind_options_set(options, SSH_BIND_OPTIONS_PROCESS_CONFIG, &(bool){false}) ||
        ssh_bind_options_set(options, SSH_BIND_OPTIONS_IMPORT_KEY, host_key) ||
        ssh_bind_options_set(options, SSH_BIND_OPTIONS_KEY_EXCHANGE, KEY_EXCHANGES) ||
        ssh_bind_options_set(options, SSH_BIND_OPTIONS_BANNER, SOFTWARE) || ssh_bind_accept_fd(options, session, 0))
        return false;
    ssh_bind_free(options);
    ssh_set_server_callbacks(session, &callbacks);
    ssh_set_message_callback(session, on_message, NULL);
    ssh_set_auth_methods(session, SSH_AUTH_METHOD_PUBLICKEY);
    ssh_set_fd_towrite(session); /* otherwise libssh reads first, and a client that ends at once gets no greeting */
    return ssh_handle_key_exchange(session) == SSH_OK;
}

/* A thread enforces the login limit and the removal of an account, because a client can keep the main thread waiting
 * inside libssh. */
static void *watch_login(void *unused)
{
    for (unsigned waited_s = 0; client.who.role == ROLE_NONE; waited_s += ACCOUNT_CHECK_S) {
        if (waited_s >= LOGIN_LIMIT_S) {
            os_log_warning("ssh: refused %s: no login within %d s", client.address, LOGIN_LIMIT_S);
            _exit(1);
        }
        sleep(ACCOUNT_CHECK_S);
    }
    if (client.who.role != ROLE_ACCOUNT)
        return NULL;
    do
        sleep(ACCOUNT_CHECK_S);
    while (!is_removed());
    os_log("ssh: closed the connection of %s from %s: the account was removed", client.who.name, client.address);
    _exit(1);
}

static void serve(ssh_session session, ssh_event event)
{
    static struct ssh_counter_struct traffic;
    uint64_t signalled = 0;
    bool has_released_stack = false;
    ssh_set_counters(session, &traffic, NULL);
    while (client.refusals < REFUSALS_MAX && !(ssh_get_status(session) & (SSH_CLOSED | SSH_CLOSED_ERROR))) {
        /* Any libssh call can receive packets for any channel, so only a round without input may sleep. */
        uint64_t received = traffic.in_bytes;
        if (ssh_event_dopoll(event, 0) == SSH_ERROR)
            return;
        const bool forwarded = forwards_step();
        bool busy = channels_step(signalled) || forwarded || traffic.in_bytes != received ||
                    server_poll(0, POLL_READABLE | (ssh_get_status(session) & SSH_WRITE_PENDING ? POLL_WRITABLE : 0));
        if (!busy && !has_released_stack && client.who.role != ROLE_NONE) {
            release_unused_stack();
            has_released_stack = true;
        }
        if (os_wait(client.notification, UINT64_MAX, busy ? DEADLINE_POLL : DEADLINE_NEVER, &signalled))
            signalled = 0;
    }
}

int ssh_main(int argc, char **argv)
{
    ssh_key host_key;
    signal(SIGPIPE, SIG_IGN);
    share_query_prepare();
    client.peer = connection_prepare(shoal_fd_handle(0));
    address_text(client.peer, client.address);
    if (getentropy(&(char){0}, 1) || ssh_init() || host_key_obtain(&host_key) == SECRET_FAILED) {
        os_log_error("ssh: no entropy or no usable host key");
        return 1;
    }
    ssh_session session = ssh_new();
    ssh_event event = ssh_event_new();
    if (!session || !event || !connection_start_thread(watch_login, NULL) ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &client.notification))
        return 1;
    if (!handshake(session, host_key) || ssh_event_add_session(event, session)) {
        if (client.peer != INADDR_LOOPBACK) /* the address server checks that SSH answers */
            os_log_warning("ssh: key exchange with %s failed", client.address);
        return 1;
    }
    atexit(channels_kill_programs);
    serve(session, event);
    if (client.owes_banner)
        (void)ssh_blocking_flush(session, GOODBYE_MS);
    return 0;
}
