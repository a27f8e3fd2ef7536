/* The signature of a login. */
#pragma once

#include <libssh/libssh.h>

/* Why the last signature that libssh has verified, which is of that key, does not suffice. NULL: it does. */
const char *signature_flaw(ssh_key key);
