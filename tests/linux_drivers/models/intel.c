#include "intel.h"

/* The registers of the admin receive queue follow each of these at a distance. */
enum { ADMIN_BASE = 0x80000, ADMIN_BASE_HIGH = 0x80100, ADMIN_LENGTH = 0x80200, ADMIN_HEAD = 0x80300 };
enum { ADMIN_TAIL = 0x80400, EVENTS = 0x80, ADMIN_LENGTH_MASK = 0x3ff };
enum { COMMAND_DONE = 3, COMMAND_FAILED = 4, COMMAND_HAS_BUFFER = 0x1000 };
enum { INTERRUPT_ENABLED = 1, INTERRUPT_NOW = 4, QUEUE_INTERRUPTS = 1 << 30, VECTORS_USED = 32 };
enum { QUEUE_REQUESTED = 1, QUEUE_RUNS = 4, BASE_UNIT = 128, CRC_BYTES = 4 };
enum { RESETS_FUNCTION = 1, STATUS_RESET_REQUESTED = 1, STATUS_EMP_RESET = 3 << 2 };
enum { TYPE_MASK = 0xf, TYPE_DATA = 0, TYPE_CONTEXT = 1, TYPE_DONE = 0xf, TX_LAST = 0x10, TX_REPORT = 0x20 };
enum {
    TX_INSERTS_TAG = 0x80,
    CONTEXT_SEGMENTS = 0x10,
    L4_TCP = 1,
    IPV4_WITHOUT_SUM = 2,
    BUFFERS_MAX = 8,
    MSS_MIN = 64
};
enum { PACKET_OTHER = 1, PACKET_TCP_IPV4 = 26, PACKET_TCP_IPV6 = 92 };

#define ADMIN_ENABLED       BIT(31)
#define INTERRUPT_UNCHANGED BIT(31)

static const struct intel_family *family;
static uint32_t causes, reset_status;
static uint32_t enabled, pending; /* a bit for each vector */
static struct {
    uint64_t (*ring)[2];
    uint32_t length, head, *head_copy;
} tx;
static struct {
    uint64_t *ring;
    uint32_t length, head, words, buffer_bytes, frame_max;
} rx;

uint64_t intel_field(const void *context, uint32_t first_bit, uint32_t bits)
{
    uint64_t value = 0;
    for (uint32_t i = 0, at = first_bit; i < bits; i++, at++)
        value |= (uint64_t)(((const uint8_t *)context)[at / 8] >> at % 8 & 1) << i;
    return value;
}

static uint32_t bits(uint64_t word, uint32_t first, uint32_t count)
{
    return (uint32_t)(word >> first) & (BIT(count) - 1);
}

/* ---- interrupts: each one disables its vector ---- */

static void deliver(uint32_t vector)
{
    if (!(pending & enabled & BIT(vector)))
        return;
    pending &= ~BIT(vector);
    enabled &= ~BIT(vector);
    model_interrupt(vector);
}

void intel_raise(uint32_t vector)
{
    ASSERT(vector < VECTORS_USED);
    pending |= BIT(vector);
    deliver(vector);
}

void intel_raise_for_queue(uint32_t control, uint32_t vector_mask)
{
    if (control & QUEUE_INTERRUPTS)
        intel_raise(control & vector_mask);
}

static void control_interrupt(uint32_t vector, uint32_t value)
{
    if (!(value & INTERRUPT_UNCHANGED))
        enabled = (enabled & ~BIT(vector)) | (value & INTERRUPT_ENABLED) << vector;
    if (value & INTERRUPT_NOW)
        pending |= BIT(vector);
    deliver(vector);
}

/* ---- the admin queues ---- */

static struct intel_command *next_command(uint32_t queue)
{
    const uint32_t head = REG(ADMIN_HEAD + queue), length = REG(ADMIN_LENGTH + queue);
    if (!(length & ADMIN_ENABLED) || head == REG(ADMIN_TAIL + queue))
        return NULL;
    REG(ADMIN_HEAD + queue) = (head + 1) % (length & ADMIN_LENGTH_MASK);
    return (struct intel_command *)model_dma(REG(ADMIN_BASE_HIGH + queue), REG(ADMIN_BASE + queue)) + head;
}

static void execute_commands(void)
{
    for (struct intel_command *c = next_command(0); c; c = next_command(0)) {
        void *buffer = (c->flags & COMMAND_HAS_BUFFER) && c->bytes ? model_dma(c->buffer_high, c->buffer_low) : NULL;
        family->execute(c, buffer);
        c->flags |= COMMAND_DONE | (c->error ? COMMAND_FAILED : 0);
    }
}

void intel_send_event(uint16_t opcode, const void *data, uint32_t bytes)
{
    struct intel_command *event = next_command(EVENTS);
    if (!event)
        return;
    ASSERT(bytes <= event->bytes);
    if (bytes <= sizeof event->parameters)
        memcpy(event->parameters, data, bytes);
    else
        memcpy(model_dma(event->buffer_high, event->buffer_low), data, bytes);
    event->opcode = opcode;
    event->bytes = bytes <= sizeof event->parameters ? 0 : (uint16_t)bytes;
    event->flags |= COMMAND_DONE;
    causes |= family->event_cause;
    intel_raise(0);
}

/* ---- resets ---- */

static void reset(bool is_global)
{
    model_clear_registers();
    model_clear_filters();
    tx.ring = NULL;
    rx.ring = NULL;
    family->reset(is_global);
}

void intel_start(const struct intel_family *chosen)
{
    family = chosen;
    reset(true);
}

/* The firmware gives the driver some time to stop. */
void intel_begin_reset(void)
{
    reset_status = STATUS_EMP_RESET | STATUS_RESET_REQUESTED;
    causes |= family->reset_cause;
    intel_raise(0);
    model_set_alarm(INTEL_EMP_RESET_MS);
}

void intel_end_reset(void)
{
    reset_status = STATUS_EMP_RESET;
    reset(true);
}

/* ---- registers ---- */

uint32_t intel_read(uint32_t offset)
{
    if (offset == family->causes)
        return __atomic_exchange_n(&causes, 0, __ATOMIC_RELAXED);
    return offset == family->reset_status ? reset_status : REG(offset);
}

void intel_write(uint32_t offset, uint32_t value)
{
    if (offset == ADMIN_TAIL)
        execute_commands();
    if (offset == family->function_control && (value & RESETS_FUNCTION))
        reset(false);
    for (uint32_t vector = 0; vector < VECTORS_USED; vector++)
        if (offset == family->interrupt_control(vector))
            control_interrupt(vector, value);
}

bool intel_switch_queue(uint32_t control_register)
{
    const bool runs = REG(control_register) & QUEUE_REQUESTED;
    REG(control_register) = runs ? QUEUE_REQUESTED | QUEUE_RUNS : 0;
    return runs;
}

/* ---- sending ---- */

void intel_start_transmit(uint64_t base_field, uint32_t length, uint32_t *head_copy)
{
    ASSERT(length > 0 && length % 32 == 0);
    tx = (typeof(tx)){model_dma(0, base_field * BASE_UNIT), length, .head_copy = head_copy};
}

void intel_stop_transmit(void)
{
    tx.ring = NULL;
}

static void send_frame(uint64_t command, uint32_t segment_bytes)
{
    const uint32_t ip_type = bits(command, 9, 2), l4_type = bits(command, 12, 2);
    const uint32_t mac_bytes = 2 * bits(command, 16, 7), ip_bytes = 4 * bits(command, 23, 7);
    const uint32_t tcp_bytes = 4 * bits(command, 30, 4);
    ASSERT(!(command & TX_INSERTS_TAG));
    ASSERT(!segment_bytes || (ip_type != IPV4_WITHOUT_SUM && segment_bytes >= MSS_MIN));
    model_send(&(struct model_request){.checksum = l4_type == L4_TCP,
                                       .adds_to_pseudo_sum = true,
                                       .segment_bytes = segment_bytes,
                                       .tcp_at = mac_bytes + ip_bytes,
                                       .data_at = segment_bytes ? mac_bytes + ip_bytes + tcp_bytes : 0});
}

bool intel_transmit(uint32_t tail)
{
    uint32_t segment_bytes = 0, buffers = 0;
    if (!tx.ring || tx.head == tail)
        return false;
    ASSERT(tail < tx.length);
    for (; tx.head != tail; tx.head = (tx.head + 1) % tx.length) {
        uint64_t *descriptor = tx.ring[tx.head];
        const uint64_t command = descriptor[1];
        if ((command & TYPE_MASK) == TYPE_CONTEXT && (command & CONTEXT_SEGMENTS))
            segment_bytes = bits(command, 50, 14);
        if ((command & TYPE_MASK) != TYPE_DATA)
            continue; /* such as a rule for the flow director */
        ASSERT(bits(command, 34, 14) > 0 && (++buffers <= BUFFERS_MAX || segment_bytes));
        model_add_piece(model_dma(0, descriptor[0]), bits(command, 34, 14));
        if (command & TX_LAST) {
            send_frame(command, segment_bytes);
            segment_bytes = buffers = 0;
        }
        if ((command & TX_REPORT) && !tx.head_copy)
            descriptor[1] = TYPE_DONE;
    }
    ASSERT(buffers == 0); /* the tail never points into a frame */
    if (tx.head_copy)
        *tx.head_copy = tx.head;
    return true;
}

/* ---- receiving ---- */

void intel_switch_receive(const void *context)
{
    rx.ring = NULL;
    if (!context)
        return;
    rx = (typeof(rx)){.ring = model_dma(0, intel_field(context, 32, 57) * BASE_UNIT),
                      .length = (uint32_t)intel_field(context, 89, 13),
                      .words = intel_field(context, 116, 1) ? 4 : 2,
                      .buffer_bytes = (uint32_t)intel_field(context, 102, 7) * BASE_UNIT,
                      .frame_max = (uint32_t)intel_field(context, 174, 14)};
    ASSERT(rx.length > 0 && rx.length % 32 == 0 && rx.buffer_bytes >= 1024);
}

bool intel_receive(const uint8_t *data, uint32_t bytes, bool strips_tag, uint32_t tail, intel_completion *complete)
{
    struct model_frame frame;
    if (!rx.ring || (reset_status & STATUS_RESET_REQUESTED) || bytes + CRC_BYTES > rx.frame_max)
        return false;
    const uint32_t room = (tail + rx.length - rx.head) % rx.length * rx.buffer_bytes;
    if (bytes > room || !model_accept(data, bytes, strips_tag, &frame))
        return false;
    for (; frame.bytes; rx.head = (rx.head + 1) % rx.length) {
        uint64_t *descriptor = rx.ring + (size_t)rx.head * rx.words;
        const uint32_t filled = model_fill_buffer(&frame, model_dma(0, descriptor[0]), rx.buffer_bytes);
        complete(descriptor, &frame, filled, frame.bytes == 0);
    }
    return true;
}

uint32_t intel_packet_type(const struct model_frame *frame)
{
    if (!frame->is_tcp)
        return PACKET_OTHER;
    return frame->is_ipv6 ? PACKET_TCP_IPV6 : PACKET_TCP_IPV4;
}
