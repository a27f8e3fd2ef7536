/* Models of NICs and their firmware, for Linux's unmodified drivers. They are written from the headers that define the
 * registers and commands, so they show that the port serves a driver, and not that the driver suits a chip.
 *
 * - A model sees each access to a register when it happens, and completes its work before the access returns.
 * - QEMU's 82574 carries the frames, and gives the model its address and its link. See carrier.h.
 * - A model has one working queue each way. It stops the process if the driver breaks one of its rules.
 * - With the variant `reset`, the firmware resets the NIC once, when the first process has moved a MiB.
 *   With `fatal`, that reset never ends. With `crash`, the first process dies when it has moved 8 MiB. */
#pragma once

#include <abi/info.h>
#include <base/assert.h>
#include <linux/bits.h>
#include <linux/types.h>
#include <string.h>

#define MODEL_COUNT(array) (sizeof(array) / sizeof *(array))

/* BARs have 64 bits unless they are narrow. */
struct model_function {
    uint16_t vendor, device, vectors;
    uint32_t bar_bytes[DEVICE_BARS], table_bar, table_offset;
    uint32_t prefetchable_bars, narrow_bars; /* a bit for each */
};

struct model {
    const char *name;
    void (*start)(struct model_function *function_out);
    uint32_t (*read)(uint32_t offset); /* from BAR 0; optional */
    /* A value for BAR 0 is in its register already. */
    void (*write)(uint32_t bar, uint32_t offset, uint64_t value);
    void (*receive)(const uint8_t *frame, uint32_t bytes);
    void (*link_changed)(void);
    void (*begin_reset)(void);
    void (*alarm)(void);
};

extern const struct model bnxt_model, ena_model, i40e_model, ice_model;

/* ---- function.c ---- */

#define REG(offset) (*model_register(offset))

extern uint8_t model_mac[ETH_ALEN];
extern bool model_has_link;

bool model_has_variant(const char *word);
/* False in the node's first process for this NIC. */
bool model_was_restarted(void);
/* Registers of BAR 0 start as 0. */
uint32_t *model_register(uint32_t offset);
void model_clear_registers(void);
void *model_dma(uint64_t high, uint64_t low);
void model_interrupt(uint32_t vector);
/* Replaces an earlier alarm. */
void model_set_alarm(uint32_t ms);
/* Tells the test, once, that the driver has done something. */
void model_note(const char *text);
void model_count_traffic(uint32_t bytes);

/* ---- frames.c ---- */

/* What the descriptors ask for. The model checks those offsets that are not 0. */
struct model_request {
    bool checksum, adds_to_pseudo_sum;
    uint32_t segment_bytes, tcp_at, data_at;
};

void model_add_piece(const void *piece, uint32_t bytes);
void model_send(const struct model_request *request);

enum model_addresses { MODEL_OWN_ADDRESS, MODEL_BROADCAST, MODEL_MULTICAST, MODEL_OTHER_ADDRESS };
enum { MODEL_ANY_VLAN = 4096 };

enum model_addresses model_classify(const uint8_t address[ETH_ALEN]);
/* Untagged frames are in VLAN 0. */
void model_filter(enum model_addresses addresses, uint32_t vlan, bool passes);
void model_clear_filters(void);

struct model_frame {
    const uint8_t *at;
    uint32_t bytes;
    bool is_tcp, is_ipv6; /* a model takes TCP checksums for correct */
    bool was_tagged;      /* the tag has been removed */
    uint16_t tag;
};

bool model_is_tagged(const uint8_t *frame);
/* False: no filter lets the frame pass. */
bool model_accept(const uint8_t *frame, uint32_t bytes, bool strips_tag, struct model_frame *frame_out);
/* Moves as much of the frame as fits, and returns its length. */
uint32_t model_fill_buffer(struct model_frame *frame, void *buffer, uint32_t capacity);
