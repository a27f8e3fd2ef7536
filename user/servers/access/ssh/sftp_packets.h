/* Between sftp.c and sftp_packets.c. */
#pragma once

#include "ssh.h"

#include <libssh/sftp.h>

#define EXTENSION_RENAME    "posix-rename@openssh.com"
#define EXTENSION_HARD_LINK "hardlink@openssh.com"
#define EXTENSION_STATVFS   "statvfs@openssh.com"

/* Reads the client's first packet and answers it. Blocks. */
bool sftp_exchange_versions(sftp_session session);
/* Returns 0 once it has replied, or an errno value. */
int sftp_reply_statvfs(sftp_client_message request);
