/* Which stores an account may use, and the names of a group's images. */
#include <images/store.h>

#include <os/startup.h>
#include <string.h>

void image_group_stores(uint32_t user, struct group_list *stores_out)
{
    (void)os_groups_of(os_startup_handle(STARTUP_CLUSTER), user, stores_out);
}

bool image_is_member(uint32_t user, uint32_t group)
{
    return os_group_has_member(os_startup_handle(STARTUP_CLUSTER), group, user);
}

bool image_group_store(uint32_t user, const char *name, uint32_t *store_out)
{
    const char *mark = strchr(name, IMAGE_GROUP_MARK);
    return mark && os_group_id(os_startup_handle(STARTUP_CLUSTER), mark + 1, store_out) == E_OK &&
           image_is_member(user, *store_out);
}
