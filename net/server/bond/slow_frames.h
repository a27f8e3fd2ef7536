/* The frames of LACP and of the marker protocol. They have no VLAN tag. Pure; a frame may hold anything. */
#pragma once

#include "lacp.h"

enum { SLOW_FRAME_BYTES = 124, SLOW_FRAME_TYPE = 0x8809 };

void slow_frame_encode(uint8_t frame[SLOW_FRAME_BYTES], uint64_t source, const struct lacp_pdu *pdu);
/* False: it is no LACPDU. */
bool slow_frame_decode(const uint8_t frame[SLOW_FRAME_BYTES], struct lacp_pdu *pdu_out);
/* Turns a marker into the response to it. False: it is no marker. */
bool slow_frame_answer_marker(uint8_t frame[SLOW_FRAME_BYTES], uint64_t source);
