/* Sends messages to the server of `syslog` in shoal.conf: RFC 5424 over UDP, with the facility daemon.
 * A periodic count lets the server detect gaps. It is a message of its own, because filters match the format of the
 * others. */
#include "server.h"
#include "syslog_text.h"

#include <idl/net.h>
#include <netdb.h>
#include <sys/socket.h>
#include <time.h>

#define RESOLVE_NS    (300 * NS_PER_S) /* for which the server's address is used */
#define RETRY_NS      (2 * NS_PER_S)
#define CLOCK_WAIT_NS (60 * NS_PER_S) /* after the boot, for the node's name and the right time */
#define COUNT_NS      (300 * NS_PER_S)
#define BURST         16u /* messages between two pauses: UDP has no flow control */
#define DOUBLINGS_MAX 5u
#define PAUSE_US      20000

enum { FACILITY_DAEMON = 3 * 8 };

static struct {
    struct os_mutex lock;
    int socket;
    uint64_t renew_ns;
    uint32_t sent, failures; /* failures: to resolve the name, in a row */
    _Atomic uint64_t total;  /* of the messages that the server should have received */
    char name[32];
} server = {.socket = -1};

static bool has_address(void)
{
    char text[NET_STATUS_TEXT_MAX + 1];
    uint32_t ipv4 = 0;
    handle_t net;
    if (os_lookup("net", os_deadline_ms(ANSWER_MS), &net))
        return false;
    (void)net_status(net, os_deadline_ms(ANSWER_MS), &ipv4, NULL, NULL, NULL, text);
    os_handle_close(net);
    return ipv4;
}

static int open_socket(const char *setting)
{
    char host[256];
    struct addrinfo *found;
    const char *colon = strchr(setting, ':');
    snprintf(host, sizeof host, "%.*s", (int)strcspn(setting, ":"), setting);
    if (!has_address())
        return -1;
    const int error =
        getaddrinfo(host, colon ? colon + 1 : "514", &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found);
    if (error && !server.failures)
        os_log_error("syslog: cannot resolve %s: %s", host, gai_strerror(error));
    server.failures = error ? server.failures + (server.failures < DOUBLINGS_MAX) : 0;
    if (error)
        return -1;
    int fd = socket(found->ai_family, SOCK_DGRAM, 0);
    if (fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) != 0) {
        close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    return fd;
}

/* If the name cannot be resolved again, the last address stays in use. */
static void renew(const char *setting)
{
    const int fd = open_socket(setting);
    if (fd >= 0 && server.socket >= 0)
        close(server.socket);
    if (fd >= 0)
        server.socket = fd;
    server.renew_ns = shoal_now_ns() + (server.socket >= 0 ? RESOLVE_NS : RETRY_NS << server.failures);
}

static void read_name(void)
{
    struct cluster_node own;
    const char *name = member_read(status_read().node, &own) ? own.name : os_setting("node");
    strlcpy(server.name, name ? name : "-", sizeof server.name);
}

static bool send_message(const char *id, enum log_severity severity, uint64_t time_ms, const char *text)
{
    static uint64_t named_until_ns;
    char message[900], stamp[24];
    struct tm civil;
    if (shoal_now_ns() >= named_until_ns) {
        read_name();
        named_until_ns = shoal_now_ns() + RETRY_NS;
    }
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%S", gmtime_r(&(time_t){(time_t)(time_ms / 1000)}, &civil));
    snprintf(message, sizeof message, "<%d>1 %s.%03uZ %s shoal - %s - ", FACILITY_DAEMON + severity, stamp,
             (unsigned)(time_ms % 1000), server.name, id);
    syslog_append_text(message, sizeof message, text);
    if (++server.sent % BURST == 0)
        usleep(PAUSE_US);
    return send(server.socket, message, strlen(message), 0) > 0;
}

bool syslog_send(const char *id, enum log_severity severity, uint64_t time_ms, const char *text)
{
    const char *setting = os_setting("syslog");
    if (!setting || strcmp(setting, "off") == 0)
        return true;
    if (!clock_is_set() && shoal_now_ns() < CLOCK_WAIT_NS)
        return false;
    os_mutex_lock(&server.lock);
    if (shoal_now_ns() >= server.renew_ns)
        renew(setting);
    const bool sent = server.socket >= 0 && send_message(id, severity, time_ms, text);
    if (sent)
        server.total++;
    if (!sent && server.socket >= 0) { /* the network server may have restarted */
        close(server.socket);
        server.socket = -1;
        server.renew_ns = 0;
    }
    os_mutex_unlock(&server.lock);
    return sent;
}

void syslog_skip(void)
{
    server.total++;
}

void syslog_send_count(void)
{
    static uint64_t due_ns;
    char text[32];
    if (!server.total || shoal_now_ns() < due_ns)
        return;
    due_ns = shoal_now_ns() + COUNT_NS;
    snprintf(text, sizeof text, "messages=%llu", (unsigned long long)server.total);
    (void)syslog_send("count", LOG_SEVERITY_INFO, os_clock(CLOCK_ID_REALTIME_NS) / 1000000, text);
}
