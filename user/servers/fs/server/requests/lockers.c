/* See lockers.h. */
#include "server/requests/lockers.h"
#include "server/paging/pager.h"

struct locker {
    struct hash_link link; /* its hash is the user */
    uint32_t files;
};

static struct hash_table lockers;

static struct locker *find(uint64_t user)
{
    return HASH_ITEM(hash_find(&lockers, user), struct locker, link);
}

void lockers_add(uint32_t user)
{
    struct locker *l = find(user);
    if (!l) {
        l = allocate(sizeof *l);
        hash_add(&lockers, &l->link, user);
        shared_note_lockers();
    }
    l->files++;
}

void lockers_remove(uint32_t user)
{
    struct locker *l = find(user);
    ASSERT(l && l->files);
    if (--l->files)
        return;
    hash_remove(&lockers, &l->link);
    release(l);
}

bool lockers_include(uint64_t user)
{
    return user == ANY_USER ? lockers.count > 0 : find(user) != NULL;
}
