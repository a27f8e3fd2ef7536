/* Checks that this node's SSH and HTTPS servers answer. A check starts processes, so only the holder makes checks, and
 * a node whose last check has failed.
 *
 * A server that rejects the connection because it has too many clients has answered. Otherwise any client could move
 * the address, and so end everybody's sessions. */
#include "server.h"

#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/socket.h>

enum { SSH_PORT = 22, HTTPS_PORT = 443, INTERVAL_S = 10, RETRY_S = 1, PATIENCE_MS = 15000 };

static sem_t wanted;
static _Atomic bool holds;
static const char *_Atomic fault;

/* The client's input ends at once, so a server that works sends its greeting or closes the connection. */
static bool answers(uint16_t port)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval limit = {.tv_sec = PATIENCE_MS / 1000};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        return false;
    bool has_answered = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
                        connect(fd, (const struct sockaddr *)&to, sizeof to) == 0;
    if (has_answered) {
        (void)shutdown(fd, SHUT_WR); /* it fails if the server has closed already */
        has_answered = poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PATIENCE_MS) == 1;
    }
    close(fd);
    return has_answered;
}

static const char *check(void)
{
    if (!answers(SSH_PORT))
        return "this node's SSH server does not answer";
    return answers(HTTPS_PORT) ? NULL : "this node's HTTPS server does not answer";
}

/* Servers that have answered get time for a restart. */
static void *watch(void *unused)
{
    for (;;) {
        sem_wait(&wanted);
        for (uint64_t patient_until_ns = 0; holds || fault;) {
            const char *found = check();
            if (!found)
                patient_until_ns = os_deadline_ms(INTERVAL_S * 1000 + PATIENCE_MS);
            if (!found || shoal_now_ns() >= patient_until_ns)
                fault = found;
            sleep(found ? RETRY_S : INTERVAL_S);
        }
    }
}

void logins_start(void)
{
    pthread_attr_t attributes;
    pthread_t thread;
    sem_init(&wanted, 0, 0);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, (size_t)128 * 1024);
    if (pthread_create(&thread, &attributes, watch, NULL))
        os_panic("address: no memory for a thread");
}

void logins_watch(bool is_holder)
{
    holds = is_holder;
    if (is_holder)
        sem_post(&wanted);
}

const char *logins_fault(void)
{
    return fault;
}
