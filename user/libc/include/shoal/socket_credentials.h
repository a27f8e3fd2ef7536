/* Linux's way to learn who has sent data on a Unix socket. The control message holds a struct ucred. */
#pragma once

#define SO_PASSCRED     0x1030
#define SCM_CREDENTIALS 2
