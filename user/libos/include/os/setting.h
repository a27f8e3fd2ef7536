/* The node's configuration, which servers and drivers receive as their environment. */
#pragma once

/* The value of a shoal.conf key, or NULL if it was not given. */
const char *os_setting(const char *key);
