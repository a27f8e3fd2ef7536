/* A replica stands in for the Memory of a file that another node serves. Beside each page it keeps a twin: the page as
 * it was at the last synchronisation. Bytes that differ from the twin were changed on that side. */
#pragma once

#include <abi/types.h>
#include <os/sync.h>

#define REPLICA_BYTES (4ull << 30) /* of the file */

struct replica {
    uint8_t pages[REPLICA_BYTES], twins[REPLICA_BYTES];
    struct os_mutex lock;
};

/* Writes those bytes of `page` to the file that differ from `twin`, and no others. Blocks. */
err_t os_replica_write(handle_t file, uint64_t deadline, uint64_t offset, const uint8_t *page, const uint8_t *twin,
                       uint32_t bytes);
