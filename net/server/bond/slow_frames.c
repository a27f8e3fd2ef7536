/* After the Ethernet header come a subtype, a version, and fields that each begin with their type and length. A later
 * version may add fields, so the version is not checked. */
#include "slow_frames.h"

#include <string.h>

enum { MAC_BYTES = 6, TYPE_AT = 12, SUBTYPE_AT = 14, VERSION_AT = 15, FIELDS_AT = 16 };
enum { SUBTYPE_LACP = 1, SUBTYPE_MARKER = 2, VERSION = 1 };
enum { ACTOR = 1, PARTNER = 2, END_BYTES = 20, COLLECTOR = 3, COLLECTOR_BYTES = 16 };
enum { SYSTEM_PRIORITY_AT = 2, SYSTEM_AT = 4, KEY_AT = 10, PORT_PRIORITY_AT = 12, PORT_AT = 14, STATE_AT = 16 };
enum { MARKER = 1, MARKER_RESPONSE = 2, MARKER_BYTES = 16 };

static void put_u16(uint8_t *at, uint16_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

static uint16_t get_u16(const uint8_t *at)
{
    return (uint16_t)(at[0] << 8 | at[1]);
}

static void put_header(uint8_t *frame, uint64_t source, uint8_t subtype)
{
    static const uint8_t group[MAC_BYTES] = {0x01, 0x80, 0xc2, 0, 0, 0x02};
    memcpy(frame, group, MAC_BYTES);
    memcpy(frame + MAC_BYTES, &source, MAC_BYTES);
    put_u16(frame + TYPE_AT, SLOW_FRAME_TYPE);
    frame[SUBTYPE_AT] = subtype;
    frame[VERSION_AT] = VERSION;
}

/* Returns what follows it. */
static uint8_t *put_end(uint8_t *field, uint8_t type, const struct lacp_end *end)
{
    field[0] = type;
    field[1] = END_BYTES;
    put_u16(field + SYSTEM_PRIORITY_AT, end->system_priority);
    memcpy(field + SYSTEM_AT, &end->system, MAC_BYTES);
    put_u16(field + KEY_AT, end->key);
    put_u16(field + PORT_PRIORITY_AT, end->port_priority);
    put_u16(field + PORT_AT, end->port);
    field[STATE_AT] = end->state;
    return field + END_BYTES;
}

static bool get_end(const uint8_t *field, struct lacp_end *end_out)
{
    *end_out = (struct lacp_end){.system_priority = get_u16(field + SYSTEM_PRIORITY_AT),
                                 .key = get_u16(field + KEY_AT),
                                 .port_priority = get_u16(field + PORT_PRIORITY_AT),
                                 .port = get_u16(field + PORT_AT),
                                 .state = field[STATE_AT]};
    memcpy(&end_out->system, field + SYSTEM_AT, MAC_BYTES);
    return field[1] == END_BYTES;
}

void slow_frame_encode(uint8_t frame[SLOW_FRAME_BYTES], uint64_t source, const struct lacp_pdu *pdu)
{
    memset(frame, 0, SLOW_FRAME_BYTES);
    put_header(frame, source, SUBTYPE_LACP);
    uint8_t *field = put_end(frame + FIELDS_AT, ACTOR, &pdu->actor);
    field = put_end(field, PARTNER, &pdu->partner);
    field[0] = COLLECTOR;
    field[1] = COLLECTOR_BYTES;
}

bool slow_frame_decode(const uint8_t frame[SLOW_FRAME_BYTES], struct lacp_pdu *pdu_out)
{
    return frame[SUBTYPE_AT] == SUBTYPE_LACP && get_end(frame + FIELDS_AT, &pdu_out->actor) &&
           get_end(frame + FIELDS_AT + END_BYTES, &pdu_out->partner);
}

bool slow_frame_answer_marker(uint8_t frame[SLOW_FRAME_BYTES], uint64_t source)
{
    if (frame[SUBTYPE_AT] != SUBTYPE_MARKER || frame[FIELDS_AT] != MARKER || frame[FIELDS_AT + 1] != MARKER_BYTES)
        return false;
    put_header(frame, source, SUBTYPE_MARKER);
    frame[FIELDS_AT] = MARKER_RESPONSE;
    return true;
}
