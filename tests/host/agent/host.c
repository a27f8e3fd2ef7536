#include <agent/host.h>
#include <stdlib.h>

void *agent_host_resize(void *block, size_t bytes)
{
    void *resized = realloc(block, bytes);
    if (!resized)
        abort();
    return resized;
}

void agent_host_free(void *block)
{
    free(block);
}
