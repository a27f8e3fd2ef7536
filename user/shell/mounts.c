/* For `test`, which leaves permissions in an NFS mount to the server. */
#include <abi/net_mounts.h>
#include <hooks.h>

int shell_is_in_mount(unsigned long device)
{
    return file_device_is_net(device);
}
