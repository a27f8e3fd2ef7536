/* Probes, announcements and claims are those of RFC 5227. */
#pragma once

#include "../server.h"

const struct etharp_hdr *arp_of_frame(const struct pbuf *p); /* NULL: it is another kind of frame */
bool arp_is_foreign_claim(const struct etharp_hdr *arp, ip4_addr_t address);
bool arp_asks_for(const struct etharp_hdr *arp, ip4_addr_t address);

/* These send nothing while the heap is full. */
void arp_probe(ip4_addr_t address);
void arp_announce(ip4_addr_t address);
void arp_answer(const struct etharp_hdr *question, ip4_addr_t address);
