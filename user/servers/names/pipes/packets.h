/* Which bytes of a pipe are packets, by the rules of abi/pipe_packets.h. Pure. */
#pragma once

#include "pipe.h"

#include <abi/pipe_packets.h>

/* A full pipe can still take some back from its readers. */
#define PACKETS_MAX (PIPE_PAGES_MAX + PIPE_PAGES)

struct packets {
    uint32_t count;
    bool took_packet; /* in the latest read */
    struct pipe_packet list[PACKETS_MAX];
};
static_assert(sizeof(struct packets) <= PAGE_BYTES, "they fit a page");

/* The most that the next read or peek may cover. */
uint32_t packets_span(const struct packets *all);
/* The last `count` bytes of the pipe become a packet. */
void packets_add(struct packets *all, const struct pipe *p, uint32_t count);
/* As pipe_take and pipe_untake. */
uint32_t packets_take(struct packets *all, struct pipe *p, struct pages *pool, void *to, uint32_t count,
                      bool keeps_rest);
err_t packets_untake(struct packets *all, struct pipe *p, struct pages *pool, const void *from, uint32_t count);
/* E_BAD_MESSAGE: the list does not fit the pipe's bytes. */
err_t packets_load(struct packets *all, const struct pipe *p, const struct pipe_packet *list, uint32_t count);
