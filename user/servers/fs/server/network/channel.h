/* An encrypted and authenticated stream of envelopes over one TCP connection. All functions block. One task may send
 * while another receives. */
#pragma once

#include "server/network/record_keys.h"
#include "server/server.h"

#include <os/memory.h>

struct direction {
    struct os_memory memory;
    size_t start, end; /* of the bytes in it */
    struct record_keys keys;
};

struct channel {
    handle_t socket;
    uint32_t node; /* the peer: set by the caller, or by channel_greet when accepting */
    uint64_t key_id;
    enum seal_cipher cipher; /* of what it sends */
    struct direction in, out;
};

void channel_choose_cipher(void); /* once, at start */
err_t channel_greet(struct channel *c, bool dialed);
/* For two envelopes with one body, which are queued for channels that use AES. Does not block. */
void channel_share_body(struct envelope *envelope, struct envelope *other);
/* Sends as many envelopes from the queue as fit in one write. */
err_t channel_send(struct channel *c, struct queue *queue);
err_t channel_receive(struct channel *c, uint64_t deadline, struct envelope **envelope);
/* The last record of a side that closes an idle connection. Neither blocks. */
struct envelope *channel_farewell(const struct channel *c);
bool channel_is_farewell(const struct envelope *envelope);
void channel_destroy(struct channel *c);
