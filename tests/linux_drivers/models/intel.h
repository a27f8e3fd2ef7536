/* What the models of i40e and ice share: the admin queues, interrupts, resets, and the formats of queues. */
#pragma once

#include "model.h"

/* The model is the second port of its chip. Its first queue each way works, and the others only start and stop. */
enum { INTEL_PORT = 1, INTEL_EMP_RESET_MS = 500 };

enum { CAP_FUNCTIONS = 5, CAP_VMDQ = 0x14, CAP_VSI = 0x17, CAP_DCB = 0x18, CAP_RSS = 0x40, CAP_RX_QUEUES = 0x41 };
enum { CAP_TX_QUEUES = 0x42, CAP_MSIX = 0x43, CAP_FLOW_DIRECTOR = 0x45, CAP_MTU = 0x47, CAP_RDMA = 0x51 };

struct intel_capability {
    uint32_t id, number, logical, physical, rest[4];
};

struct intel_command {
    uint16_t flags, opcode, bytes, error;
    uint32_t cookie[2];
    union {
        uint8_t parameters[16];
        struct {
            uint32_t words[2], buffer_high, buffer_low;
        };
    };
};

struct intel_family {
    /* `buffer` is NULL if the command has none. */
    void (*execute)(struct intel_command *command, void *buffer);
    /* Gives the registers their first values after a reset of the function or, with `is_global`, of the chip. */
    void (*reset)(bool is_global);
    uint32_t (*interrupt_control)(uint32_t vector);
    uint32_t causes, reset_status, function_control; /* registers */
    uint32_t event_cause, reset_cause;               /* bits of `causes` */
};

void intel_start(const struct intel_family *family);
uint32_t intel_read(uint32_t offset);
void intel_write(uint32_t offset, uint32_t value);
void intel_begin_reset(void);
void intel_end_reset(void);

void intel_raise(uint32_t vector);
/* Raises the vector in a queue's register of interrupt control, if that is enabled. */
void intel_raise_for_queue(uint32_t control, uint32_t vector_mask);
/* Puts an event into the admin receive queue, if that has room. */
void intel_send_event(uint16_t opcode, const void *data, uint32_t bytes);

uint64_t intel_field(const void *context, uint32_t first_bit, uint32_t bits);
/* Makes a queue's status bit follow its request bit, and returns it. */
bool intel_switch_queue(uint32_t control_register);

void intel_start_transmit(uint64_t base_field, uint32_t length, uint32_t *head_copy);
void intel_stop_transmit(void);
/* Without a copy of the head, the model marks the descriptors that ask for it. False: nothing was sent. */
bool intel_transmit(uint32_t tail);

/* `context` is NULL to stop the queue. */
void intel_switch_receive(const void *context);
/* Completes a descriptor whose buffer has been filled. */
typedef void intel_completion(uint64_t *descriptor, const struct model_frame *frame, uint32_t bytes, bool is_last);
/* False: the frame was dropped. */
bool intel_receive(const uint8_t *frame, uint32_t bytes, bool strips_tag, uint32_t tail, intel_completion *complete);
uint32_t intel_packet_type(const struct model_frame *frame);
