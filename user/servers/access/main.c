/* Chooses the part of bin/access that this process runs. */
#include "access.h"
#include <mail/sender.h>

#include <string.h>

int main(int argc, char **argv)
{
    static const struct {
        const char *option;
        int (*run)(int argc, char **argv);
    } parts[] = {
        {"--listen", listen_main},
        {"--ssh", ssh_main},
        {"--terminal", terminal_main},
        {"--https", https_main},
        {"--lease", lease_main},
        {"--request", request_main},
        {"group", group_main},
        {"site", site_main},
        {"import", import_main},
        {"--self-service", self_service_main},
        {"--rc", rc_main},
        {"mail", mail_main},
        {SENDER_OPTION, sender_main},
    };
    for (size_t i = 0; argc > 1 && i < COUNT_OF(parts); i++)
        if (strcmp(argv[1], parts[i].option) == 0)
            return parts[i].run(argc - 2, argv + 2);
    return manage_main(argc - 1, argv + 1);
}
