/* Builds the name space when the server starts. */
#include "memory/memory.h"
#include "private.h"

#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <string.h>

static struct bundle_tree bundle;
const struct nodes name_space = {&memfs, &bundle, tree_redirect, site_paths_look_up};
struct paths paths;

static void make_bundle(void)
{
    struct os_memory memory;
    if (os_memory_attach(os_startup_handle(STARTUP_BUNDLE), VM_READ, &memory) != E_OK ||
        bundle_tree_init(&bundle, memory.at, memory.bytes) != E_OK)
        os_panic("names: the boot bundle cannot be read");
    void *slots;
    if (os_pages(bundle_tree_index_bytes(&bundle), &slots) != E_OK)
        os_panic("names: no memory for the index of the boot bundle");
    bundle_tree_index(&bundle, slots);
}

/* Arguments: PATH=SERVICE for each service that programs may reach by a path. */
static void add_services(const struct startup *startup)
{
    const char *word = (const char *)startup + startup->argv_offset;
    for (uint32_t i = 0; i < startup->argc; i++, word += strlen(word) + 1) {
        const char *equals = strchr(word, '=');
        char text[64];
        if (!equals || (size_t)(equals - word) >= sizeof text)
            continue;
        memcpy(text, word, (size_t)(equals - word));
        text[equals - word] = 0;
        devices_add_service(text, equals + 1);
    }
}

void paths_init(const struct startup *startup)
{
    vfs_has_member = vfs_cluster_has_member;
    make_bundle();
    devices_init();
    add_services(startup);
}

uint32_t paths_shared_memory(void)
{
    return paths.shared_memory;
}
