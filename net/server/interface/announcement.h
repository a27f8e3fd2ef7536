/* Tells the switches where the node's MAC address and multicast groups now are. */
#pragma once

void announcement_start(void);
