/* Root ports and hub ports: attaches and detaches devices as they come and go. */
#pragma once

/* Attaches what is on the root ports when the driver starts. */
void ports_start(void);

/* Acts on every change since the last call. */
void ports_update(void);
