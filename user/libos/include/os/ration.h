/* The last entries of a table are rationed, so that programs that leak cannot keep an admin from logging in. Each
 * session or task gets a sixteenth of them, and only an admin's session gets any of the second half. */
#pragma once

#include <os/serve.h>

struct ration {
    uint32_t first, count; /* the rationed entries */
    uint64_t *holders;     /* for each of them, the share that took it last */
    bool (*is_used)(uint32_t index);
};

/* Names the server's one struct request, which always holds the call that is being served. */
void ration_serves(const struct request *r);
/* Whether its caller may take entry `index`, which is the lowest free one. */
bool ration_grants(const struct ration *ration, uint32_t index);
