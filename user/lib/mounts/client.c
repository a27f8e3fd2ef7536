/* A client process lasts as long as its node's copy of the table has its record. */
#include <base/try.h>
#include <idl/cluster.h>
#include <mounts/client.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#define CHECK_US    500000u /* reading the local copy needs no quorum, and sends no frame */
#define STACK_BYTES ((size_t)64 * 1024)

static const char *own_argument;
static void (*on_removed)(void);

static struct os_mutex mutex; /* for these two */
static struct mount_table table;
static char site_path[NET_SITE_PATH_MAX + 1];

static err_t find_own(struct mount_record *record_out)
{
    char argument[MOUNT_ARGUMENT_BYTES];
    const err_t err = cluster_get_local(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, MOUNTS_KEY, NULL,
                                        table.text, sizeof table.text, &table.bytes);
    if (err)
        return err;
    for (uint32_t position = 0; mount_table_next(&table, &position, record_out);)
        if (strcmp(mount_record_argument(record_out, argument), own_argument) == 0)
            return E_OK;
    return E_NOT_FOUND;
}

/* E_NOT_FOUND only if the record is certainly gone. */
static err_t read_own(struct mount_record *record_out)
{
    os_mutex_lock(&mutex);
    const err_t err = find_own(record_out);
    if (!err || err == E_NOT_FOUND)
        strcpy(site_path, err ? "" : record_out->site_path);
    os_mutex_unlock(&mutex);
    return err;
}

char *mount_client_site_path(char path_out[NET_SITE_PATH_MAX + 1])
{
    os_mutex_lock(&mutex);
    strcpy(path_out, site_path);
    os_mutex_unlock(&mutex);
    return path_out;
}

const char *mount_client_below_site_path(const char *absolute)
{
    char path[NET_SITE_PATH_MAX + 1];
    struct mount_record record;
    const char *rest = mount_path_below(absolute, mount_client_site_path(path));
    if (rest || read_own(&record))
        return rest;
    return mount_path_below(absolute, mount_client_site_path(path));
}

static void *announce_removal(void *unused)
{
    on_removed();
    return NULL;
}

static void start_thread(void *(*entry)(void *))
{
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (pthread_create(&thread, &attributes, entry, NULL))
        os_panic("nfs: no memory for a thread");
}

static void *await_removal(void *unused)
{
    struct mount_record record;
    do
        usleep(CHECK_US);
    while (read_own(&record) != E_NOT_FOUND);
    start_thread(announce_removal);
    sleep(MOUNT_CLIENT_END_MS / 1000);
    os_progress_at(LOG_SEVERITY_WARNING, "the mount was removed while its server did not answer; writes may be lost");
    _exit(0);
}

const struct mount_record *mount_client_begin(const char *argument, void (*removed)(void))
{
    static struct mount_record record;
    own_argument = argument;
    on_removed = removed;
    const err_t err = read_own(&record);
    if (err == E_NOT_FOUND)
        _exit(0);
    if (err)
        os_panic("nfs: cannot read the mounts: %s", os_error_text(err));
    start_thread(await_removal);
    return &record;
}

err_t mount_client_publish(handle_t endpoint)
{
    TRY(os_publish_for_users(NET_CLIENT_SERVICE, endpoint));
    return os_publish(NET_CLIENT_SERVICE, endpoint);
}
