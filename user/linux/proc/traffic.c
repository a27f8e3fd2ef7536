/* /proc/net/dev, and the statistics of the NIC in /sys. */
#include "traffic.h"

#include <idl/net.h>
#include <os/syscall.h>
#include <shoal/network.h>

struct traffic traffic_now(void)
{
    struct traffic t = {0};
    uint64_t *c = t.counters;
    handle_t net;
    if (shoal_network(&net) == E_OK) {
        (void)net_traffic(net, DEADLINE_NEVER, c + RECEIVED_FRAMES, c + SENT_FRAMES, c + RECEIVED_BYTES,
                          c + SENT_BYTES);
        os_handle_close(net);
    }
    return t;
}

static void write_row(FILE *to, const char *name, struct traffic t)
{
    fprintf(
        to,
        "%6s: %7lu %7lu    0    0    0     0          0         0 %8lu %7lu    0    0    0     0       0          0\n",
        name, t.counters[RECEIVED_BYTES], t.counters[RECEIVED_FRAMES], t.counters[SENT_BYTES], t.counters[SENT_FRAMES]);
}

void write_traffic(FILE *to, int unused)
{
    fputs("Inter-|   Receive                                                |  Transmit\n"
          " face |bytes    packets errs drop fifo frame compressed multicast"
          "|bytes    packets errs drop fifo colls carrier compressed\n",
          to);
    write_row(to, "lo", (struct traffic){0});
    write_row(to, "eth0", traffic_now());
}

void write_traffic_counter(FILE *to, const struct proc_subject *subject, int part)
{
    fprintf(to, "%lu\n", traffic_now().counters[part]);
}
