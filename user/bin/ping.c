/* ping [-c COUNT] [-s BYTES] [-W SECONDS] HOST [COUNT]: asks a machine to answer, and says how long that took. */
#include <cli/net.h>
#include <cli/options.h>
#include <idl/net.h>
#include <os/log.h>
#include <os/syscall.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { WAIT_S_MAX = 60 /* the network server's limit */, COUNT_MAX = 1000000 };

static const char usage[] = "usage: ping [-c COUNT] [-s BYTES] [-W SECONDS] HOST [COUNT]     e.g. ping 10.0.0.2 3\n";

static int ping(handle_t net, const char *name, uint32_t ipv4, long count, long bytes, uint32_t timeout_ms)
{
    long answered = 0;
    for (long n = 1; n <= count; n++) {
        uint64_t round_trip_ns;
        err_t err = net_ping(net, DEADLINE_NEVER, ipv4, (uint32_t)bytes, timeout_ms, &round_trip_ns);
        if (err == E_OK)
            printf("%ld bytes from %s: seq=%ld time=%lu us\n", bytes, name, n, (unsigned long)(round_trip_ns / 1000));
        else
            printf("%s: seq=%ld %s\n", name, n, err == E_TIMED_OUT ? "timed out" : os_error_text(err));
        answered += err == E_OK;
        fflush(stdout);
        if (err == E_GONE)
            break;
        if (n < count && err == E_OK)
            sleep(1);
    }
    printf("%ld of %ld answered\n", answered, count);
    return answered > 0 ? 0 : 1;
}

int main(int argc, char **argv)
{
    uint64_t count = 4, bytes = 56, wait_s = 2;
    uint32_t ipv4;
    const struct cli_option ping_options[] = {
        CLI_NUMBER(NULL, 'c', &count, 1, COUNT_MAX),
        CLI_NUMBER(NULL, 's', &bytes, 0, 8972),
        CLI_NUMBER(NULL, 'W', &wait_s, 1, WAIT_S_MAX),
        CLI_END,
    };
    struct cli_parser p = {.min = 1, .max = 2};
    if (!cli_parse(&p, ping_options, argv + 1) ||
        (p.count == 2 && !cli_number(&p, "COUNT", p.operands[1], 1, COUNT_MAX, &count)))
        return cli_usage(&p, usage);
    handle_t net = net_service("ping");
    if (!net || net_address("ping", p.operands[0], &ipv4))
        return 1;
    return ping(net, p.operands[0], ipv4, (long)count, (long)bytes, (uint32_t)wait_s * 1000);
}
