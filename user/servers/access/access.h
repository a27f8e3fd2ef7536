/* The entry points of bin/access. Each runs in a process of its own and returns its exit status. */
#pragma once

#define ACCESS_PROGRAM    "/bin/access"
#define STARTUP_LISTENING (STARTUP_EXTRA + 2) /* the HTTPS server's listening socket */
#define COUNT_OF(array)   (sizeof(array) / sizeof((array)[0]))

int listen_main(int argc, char **argv);
int manage_main(int argc, char **argv);
int group_main(int argc, char **argv);
int site_main(int argc, char **argv);
int import_main(int argc, char **argv);
int terminal_main(int argc, char **argv); /* runs argv in a new session on the terminal at descriptor 0 */
int rc_main(int argc, char **argv);       /* runs ~/.ssh/rc, and then argv */
int lease_main(int argc, char **argv);
int self_service_main(int argc, char **argv);
int mail_main(int argc, char **argv);
int sender_main(int argc, char **argv);
int request_main(int argc, char **argv); /* answers one HTTP request for the HTTPS server */
int https_main(int argc, char **argv);   /* descriptor 0 is the first connection */
int ssh_main(int argc, char **argv);     /* descriptor 0 is the connection */
