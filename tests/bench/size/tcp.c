/* size-tcp local                       loopback, with few and with many connections
 * size-tcp serve MIB ROUNDS            receives a stream from another machine, and then answers round trips
 * size-tcp send MIB ROUNDS ADDRESS     the other end
 * size-tcp batches [ADDRESS]           short measures of round trips; without ADDRESS it answers
 * size-tcp crowd [ADDRESS]             round trips among 10,000 connections between two machines; without ADDRESS it
 * answers */
#include "measure.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/resource.h>

enum { PORT = 5001, PAIRS = 5000, DIAL_TRIES = 300, BATCHES = 100, BATCH_ROUNDS = 4 };

static char data[65536];
static struct sockaddr_in address = {.sin_family = AF_INET};
static int pairs[PAIRS][2], pair_count;

static int without_delay(int s)
{
    MUST(!setsockopt(s, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
    return s;
}

static int listen_here(void)
{
    const int s = socket(AF_INET, SOCK_STREAM, 0);
    MUST(!bind(s, (void *)&address, sizeof(address)) && !listen(s, 128));
    return s;
}

/* The other machine may still be booting. */
static int dial(void)
{
    for (int tries = 0;; tries++) {
        const int s = socket(AF_INET, SOCK_STREAM, 0);
        if (!connect(s, (void *)&address, sizeof(address)))
            return without_delay(s);
        MUST(tries < DIAL_TRIES);
        close(s);
        sleep(1);
    }
}

static void put(int s, size_t bytes)
{
    while (bytes) {
        const ssize_t done = write(s, data, bytes < sizeof(data) ? bytes : sizeof(data));
        MUST(done > 0);
        bytes -= done;
    }
}

static void get(int s, size_t bytes)
{
    while (bytes) {
        const ssize_t done = read(s, data, bytes < sizeof(data) ? bytes : sizeof(data));
        MUST(done > 0);
        bytes -= done;
    }
}

static void ask(int s, size_t bytes)
{
    put(s, bytes);
    get(s, 1);
}

static void answer(int s, size_t bytes)
{
    get(s, bytes);
    put(s, 1);
}

static void add_pair(int listener)
{
    pairs[pair_count][0] = dial();
    pairs[pair_count++][1] = without_delay(accept(listener, NULL, NULL));
}

static void round_trip(const int ends[2])
{
    put(ends[0], 1);
    answer(ends[1], 1);
    get(ends[0], 1);
}

static void pass_mib(const int ends[2])
{
    for (int part = 0; part < 32; part++) {
        put(ends[0], MIB / 32);
        get(ends[1], MIB / 32);
    }
}

static void allow_many_files(void)
{
    struct rlimit limit = {1 << 20, 1 << 20};
    if (setrlimit(RLIMIT_NOFILE, &limit) && !getrlimit(RLIMIT_NOFILE, &limit))
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max});
}

static void local(void)
{
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int listener = listen_here();
    allow_many_files();
    add_pair(listener);
    COUNT("connect, 20 sockets", 9, add_pair(listener));
    COUNT("round trip, 20 sockets", 300, round_trip(pairs[i % pair_count]));
    COUNT("MiB over loopback", 8, pass_mib(pairs[0]));
    COUNT("idle second, 20 sockets", 2, sleep(1));
    while (pair_count < PAIRS - 50)
        add_pair(listener);
    COUNT("connect, 10,000 sockets", 50, add_pair(listener));
    COUNT("round trip, 10,000 sockets", 300, round_trip(pairs[random() % pair_count]));
    COUNT("idle second, 10,000 sockets", 2, sleep(1));
}

static void serve(long mib, long rounds)
{
    const int s = without_delay(accept(listen_here(), NULL, NULL));
    measure_begin();
    answer(s, mib * MIB);
    measure_end("MiB received", mib);
    COUNT("round trip, server", rounds, answer(s, 1));
}

static void send_to(const char *host, long mib, long rounds)
{
    address.sin_addr.s_addr = inet_addr(host);
    const int s = dial();
    measure_begin();
    ask(s, mib * MIB);
    measure_end("MiB sent", mib);
    COUNT("round trip, client", rounds, ask(s, 1));
}

/* The cheapest of them include no timer. */
static void batches(const char *host)
{
    address.sin_addr.s_addr = host ? inet_addr(host) : 0;
    const int s = host ? dial() : without_delay(accept(listen_here(), NULL, NULL));
    for (int n = 0; n < BATCHES; n++) {
        char name[24];
        snprintf(name, sizeof(name), "batch %d", n);
        if (host) {
            COUNT(name, BATCH_ROUNDS, ask(s, 1));
            continue;
        }
        for (int round = 0; round < BATCH_ROUNDS; round++)
            answer(s, 1);
    }
}

static void crowd(const char *host)
{
    static int sockets[2 * PAIRS];
    const int listener = host ? -1 : listen_here();
    address.sin_addr.s_addr = host ? inet_addr(host) : 0;
    allow_many_files();
    for (int n = 0; n < 2 * PAIRS; n++)
        sockets[n] = host ? dial() : without_delay(accept(listener, NULL, NULL));
    sleep(2);
    COUNT("idle second, 10,000 connections", 2, sleep(1));
    (host ? ask : answer)(sockets[0], 1);
    COUNT("round trip, 10,000 connections", 300, (host ? ask : answer)(sockets[i * 31], 1));
}

int main(int count, char **words)
{
    address.sin_port = htons(PORT);
    if (count == 2 && strcmp(words[1], "local") == 0)
        local();
    else if (count == 4 && strcmp(words[1], "serve") == 0)
        serve(atol(words[2]), atol(words[3]));
    else if (count == 5 && strcmp(words[1], "send") == 0)
        send_to(words[4], atol(words[2]), atol(words[3]));
    else if ((count == 2 || count == 3) && strcmp(words[1], "crowd") == 0)
        crowd(words[2]);
    else if ((count == 2 || count == 3) && strcmp(words[1], "batches") == 0)
        batches(words[2]);
    else
        errx(
            2,
            "usage: size-tcp local | serve MIB ROUNDS | send MIB ROUNDS ADDRESS | batches [ADDRESS] | crowd [ADDRESS]");
    return 0;
}
