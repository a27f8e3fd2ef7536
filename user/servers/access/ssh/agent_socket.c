/* The socket of a forwarded agent, one for each SSH connection. This process has the client's user id by now, so a
 * directory with mode 700 keeps other users out. It lies in /dev/shm, which has the same path in every image. */
#include "ssh.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <errno.h>
#include <os/log.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define DIRECTORY_PATTERN MOUNT_SHARED_MEMORY "/ssh-XXXXXX"
#define BACKLOG           128

static char directory[sizeof DIRECTORY_PATTERN];
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static int listening = -1;
static ssh_session client;

static void remove_socket(void)
{
    close(listening);
    listening = -1;
    unlink(address.sun_path);
    rmdir(directory);
}

/* Returns 0 or an errno value. */
static int create_socket(void)
{
    if (!mkdtemp(strcpy(directory, DIRECTORY_PATTERN)))
        return errno;
    snprintf(address.sun_path, sizeof address.sun_path, "%s/agent", directory);
    listening = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (listening >= 0 && bind(listening, (struct sockaddr *)&address, sizeof address) == 0 &&
        listen(listening, BACKLOG) == 0 && atexit(remove_socket) == 0)
        return 0;
    const int error = errno;
    remove_socket();
    return error;
}

const char *agent_socket_path(ssh_session session)
{
    int error = 0;
    if (listening < 0)
        error = create_socket();
    client = session;
    if (error)
        os_log_error("ssh: cannot create the socket of a forwarded agent: %s", strerror(error));
    return error ? NULL : address.sun_path;
}

int agent_socket_accept(ssh_session *session_out)
{
    *session_out = client;
    return listening >= 0 && server_poll(listening, POLL_READABLE) ? accept4(listening, NULL, NULL, SOCK_NONBLOCK) : -1;
}
