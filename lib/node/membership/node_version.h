/* Format levels on the log disk and on links. See docs/reference/formats.md. */
#pragma once

#include <base/levels.h>
#include <node/node.h>
#include <wire/wire.h>

#define HELLO_VERSION_BYTES 16u

/* Layouts of the node metadata. */
#define LAYOUT_WITH_LEVELS 8u
#define LAYOUT_SUPERSEDED  9u /* also has the later epoch. Older releases leave such a disk alone */

#define NODE_TOO_OLD         "the cluster's format level is newer than this image supports: boot a newer image"
#define NODE_DISK_TOO_NEW    "a newer version of Shoal wrote the log disk, which is left untouched: boot a newer image"
#define NODE_EARLIER_RELEASE "refused a node of an earlier release: the cluster is below format level 9; see `status`"

/* As recorded on the superblock. */
struct node_levels {
    uint32_t genesis; /* at which the cluster was created: a log without a snapshot is replayed from this level */
    uint32_t cluster; /* the highest committed level known here */
};

/* The end of a hello. A node speaks the protocol versions from `oldest` up to the level of its image. */
struct hello_version {
    uint32_t oldest, release, abi, image;
};

struct hello;
struct other;

uint32_t node_version_word(const struct node *n); /* for the superblock */
/* E_NOT_SUPPORTED: the disk needs a newer image. E_CORRUPT: no release wrote this word. */
err_t node_version_of_word(const struct node *n, uint32_t word, struct node_levels *levels_out);
void node_version_run(struct node *n); /* records a newly committed level */
/* This node has joined a cluster whose level is too low for its servers. */
bool node_awaits_finalize(const struct node *n);

void node_version_put(const struct node *n, struct wire_writer *w);
void node_version_get(struct wire_reader *r, struct hello *h);
/* Marks the sender of a new hello as unusable if it shares no protocol version with this node. */
void node_version_negotiate(struct node *n, const struct other *o, struct hello *h);
bool node_hears_earlier_release(const struct node *n); /* a refused node that has a log of this cluster */
void node_take_power(struct node *n, const struct other *o, struct wire_reader *r);
