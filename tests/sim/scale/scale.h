/* Up to 1,000 machines in one process, each with the shipped node library and logstore, and with links to all others.
 *
 * Each machine has one core. A round keeps it busy for the modelled cost of its frames and curve operations, and in a
 * measuring run also for the time that the round took on the host. Frames wait in a ring meanwhile, as in the kernel.
 * The kernel's cluster service and the servers are absent. */
#pragma once

#include <stdio.h>
#include <stdlib.h>

#include <node_state.h>
#include <serve.h>

#define US     1000ull
#define MS     1000000ull
#define SECOND 1000000000ull

#define VOTERS     5u
#define DISK_QUEUE 256u

#define MUST(condition, ...) ((condition) ? (void)0 : fail(__VA_ARGS__))

struct packet {
    struct packet *next;
    uint32_t from, bytes;
    uint8_t data[];
};

struct costs {
    uint64_t busy_ns, longest_round_ns, frames, dropped, lapses, ended_links;
};

struct machine {
    uint32_t number; /* also its address */
    bool has_disk;
    struct node *node; /* NULL: it is off */
    uint64_t life, clock_ns, wake_ns, busy_until_ns, memory_bytes;
    bool has_lease;
    uint32_t puts_due;
    bool is_cut_off;
    bool floods; /* it always has some large puts in flight */
    struct packet *ring, **ring_end;
    uint64_t ring_bytes;
    uint8_t *image;
    struct store *store;
    enum log_state log_state;
    struct {
        struct log_message head;
        void *data;
    } requests[DISK_QUEUE];
    uint32_t request_count;
    bool disk_is_done;
    struct costs costs;
};

extern struct world {
    uint32_t count;
    bool is_limited;
    struct machine *machines; /* by number, from 1 */
    uint64_t now_ns, random;
    uint64_t disk_delay_ns; /* beyond the usual */
    uint64_t boot_key[NODE_KEY_BYTES / sizeof(uint64_t)];
    uint32_t loss; /* per million frames */
    bool measures, traces, is_formed;
    uint64_t puts_done, puts_ns, flood_puts;
} world;

#define EACH_MACHINE(m) for (struct machine *m = &world.machines[1]; m <= &world.machines[world.count]; m++)

/* world.c */
enum event_kind { EVENT_BOOT, EVENT_WAKE, EVENT_PACKET, EVENT_DISK };
uint64_t rng(void);
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void event_add(uint64_t at_ns, enum event_kind kind, const struct machine *m, struct packet *packet);
void network_send(const struct machine *from, uint32_t to, uint64_t at_ns, const void *frame, size_t bytes);
struct packet *network_take(struct machine *m); /* from its ring; the caller frees it */
void run_for(uint64_t ns);

/* machine.c */
void machine_boot(struct machine *m);
void machine_cut_power(struct machine *m);
void machine_wake(struct machine *m, uint64_t at_ns);
void machine_round(struct machine *m);
bool machine_is_member(const struct machine *m); /* with a lease */
