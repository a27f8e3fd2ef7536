/* The environment of a session's program: the server's own, with the variables of that one channel. */
#include "connections/connection.h"
#include "ssh.h"

#include <idl/socket.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CLIENT_VARIABLES_MAX = 32, CLIENT_VARIABLE_BYTES = 256 };

/* The index of the variable that `text` names, or v->count. */
static size_t find(const struct variables *v, const char *text)
{
    size_t i = 0;
    while (i < v->count && strncmp(v->list[i], text, strcspn(text, "=") + 1) != 0)
        i++;
    return i;
}

/* Takes `text`, which is NAME=VALUE or NULL. */
static bool put(struct variables *v, char *text)
{
    char **list = text ? realloc(v->list, (v->count + 2) * sizeof *list) : NULL;
    if (!list) {
        free(text);
        return false;
    }
    v->list = list;
    const size_t i = find(v, text);
    if (i < v->count)
        free(list[i]);
    else
        list[++v->count] = NULL;
    list[i] = text;
    return true;
}

bool variables_set(struct variables *v, const char *name, const char *value)
{
    char *text;
    return asprintf(&text, "%s=%s", name, value) >= 0 && put(v, text);
}

/* The names are those that Debian's sshd accepts. */
bool variables_accept(struct variables *v, const char *name, const char *value)
{
    const bool is_allowed = strcmp(name, "LANG") == 0 || strncmp(name, "LC_", strlen("LC_")) == 0 ||
                            strcmp(name, "COLORTERM") == 0 || strcmp(name, "NO_COLOR") == 0;
    return is_allowed && !strchr(name, '=') && v->count < CLIENT_VARIABLES_MAX &&
           strlen(name) + strlen(value) < CLIENT_VARIABLE_BYTES && variables_set(v, name, value);
}

static bool describe_connection(struct variables *v)
{
    char peer_text[ADDRESS_TEXT_BYTES], own_text[ADDRESS_TEXT_BYTES], client[64], connection[64];
    uint32_t own = 0, own_port = 0, peer = 0, peer_port = 0;
    (void)socket_names(shoal_fd_handle(STDIN_FILENO), DEADLINE_NEVER, &own, &own_port, &peer, &peer_port);
    snprintf(client, sizeof client, "%s %u %u", address_text(peer, peer_text), peer_port, own_port);
    snprintf(connection, sizeof connection, "%s %u %s %u", peer_text, peer_port, address_text(own, own_text), own_port);
    return variables_set(v, "SSH_CLIENT", client) && variables_set(v, "SSH_CONNECTION", connection);
}

char **variables_complete(struct variables *v)
{
    for (char **own = environ; *own; own++)
        if (find(v, *own) == v->count && !put(v, strdup(*own)))
            return NULL;
    return describe_connection(v) ? v->list : NULL;
}

void variables_free(struct variables *v)
{
    for (size_t i = 0; i < v->count; i++)
        free(v->list[i]);
    free(v->list);
    *v = (struct variables){0};
}
