#pragma once

/* Lets this CPU choose its own clock rate. Returns the name of the mechanism, or NULL if it has none. */
const char *frequency_init_cpu(void);
