/* Creates stores for accounts and groups, and deletes the unfinished images of writers that have ended.
 *
 * Every node that has used an image looks for those, because a writer may have ended with its node.
 *
 * An unfinished image has a name, because a file without one would outlast a lost node until the next audit of /data.
 */
#include "server.h"

#include <os/thread.h>
#include <unistd.h>

#define CLEAN_PERIOD_S 10u

static void clean_thread(void *unused)
{
    for (;;) {
        sleep(CLEAN_PERIOD_S);
        image_remove_abandoned();
    }
}

void stores_start_cleaning(void)
{
    static struct os_mutex starting;
    static struct os_thread *cleaner;
    os_mutex_lock(&starting);
    if (!cleaner) /* after a failure, the next call tries again */
        (void)os_thread_create(clean_thread, NULL, 0, PRIORITY_NORMAL, &cleaner);
    os_mutex_unlock(&starting);
}

err_t stores_prepare(uint32_t user, uint32_t store)
{
    if (!user_is_account(user) || (store != user && !image_is_member(user, store)))
        return E_ACCESS;
    stores_start_cleaning();
    image_remove_abandoned();
    const int error = image_store_make(store);
    if (error)
        return content_error(error);
    return E_OK;
}
