/* The mount table. /data belongs to the fs service of the node that the process runs on, and all other paths to the
 * name space that it inherited. */
#include <idl/names.h>
#include <idl/process.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <string.h>

#include "files.h"

/* How long a call waits for an fs service that is starting or restarting. */
#define CONNECT_TRIES    100
#define CONNECT_PAUSE_MS 50

static handle_t data_server, local_names;

bool mount_is_data(const char *absolute)
{
    return strncmp(absolute, "/data", 5) == 0 && (absolute[5] == 0 || absolute[5] == '/');
}

static bool swap(handle_t *cache, handle_t from, handle_t to)
{
    return __atomic_compare_exchange_n(cache, &from, to, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE);
}

handle_t mount_local_names(void)
{
    handle_t fresh, processes = os_startup_handle(STARTUP_CONTROL);
    if (!local_names && processes && process_names(processes, DEADLINE_NEVER, &fresh) == E_OK &&
        !swap(&local_names, HANDLE_NONE, fresh))
        os_handle_close(fresh);
    return local_names ? local_names : libc_names();
}

void shoal_mounts_forget(void)
{
    os_handle_close(data_server);
    os_handle_close(local_names);
    data_server = local_names = HANDLE_NONE;
}

err_t shoal_data_service(handle_t *service_out)
{
    return names_open(mount_local_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/fs", service_out, NULL,
                      NULL);
}

static handle_t connect_data_server(void)
{
    handle_t fresh;
    if (!__atomic_load_n(&data_server, __ATOMIC_ACQUIRE) && shoal_data_service(&fresh) == E_OK &&
        !swap(&data_server, HANDLE_NONE, fresh))
        os_handle_close(fresh);
    return __atomic_load_n(&data_server, __ATOMIC_ACQUIRE);
}

err_t mount_call(const char *absolute, path_request *request, void *context)
{
    if (!mount_is_data(absolute))
        return request(libc_names(), absolute, context);
    for (int tries = 0; tries < CONNECT_TRIES; tries++) {
        uint32_t never_woken = 0;
        handle_t server = connect_data_server();
        err_t err = server ? request(server, absolute, context) : E_GONE;
        if (err != E_GONE)
            return err;
        if (server && swap(&data_server, server, HANDLE_NONE))
            os_handle_close(server);
        os_futex_wait(&never_woken, 0, os_deadline_ms(CONNECT_PAUSE_MS));
    }
    return E_NO_DEVICE;
}

static err_t request_attributes(handle_t server, const char *absolute, void *context)
{
    uint8_t bytes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX] = {0};
    struct file_attributes *a = context;
    err_t err = names_attributes(server, DEADLINE_NEVER, absolute, bytes, sizeof bytes, NULL);
    memcpy(a, bytes, sizeof *a);
    if (err != E_BAD_SYSCALL)
        return err;
    a->links = 1; /* the name space of a node that runs an older release */
    return names_stat(server, DEADLINE_NEVER, absolute, &a->kind, &a->mode, &a->bytes, &a->modified_ns, &a->inode);
}

err_t mount_attributes(const char *absolute, struct file_attributes *attributes_out)
{
    if (strcmp(absolute, "/data") == 0 && !connect_data_server()) /* listing the root must not wait */
        return request_attributes(libc_names(), absolute, attributes_out);
    return mount_call(absolute, request_attributes, attributes_out);
}

static err_t request_readlink(handle_t server, const char *absolute, void *target)
{
    return names_readlink(server, DEADLINE_NEVER, absolute, target);
}

err_t mount_readlink(const char *absolute, char target[PATH_MAX_BYTES])
{
    return mount_call(absolute, request_readlink, target);
}
