/* A user's program for the tests of remote access. Without arguments it is a web server that names its node.
 * With a host name it prints that name's addresses. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static int resolve(const char *name)
{
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    if (getaddrinfo(name, "8080", &hints, &found))
        return 1;
    for (const struct addrinfo *each = found; each; each = each->ai_next)
        puts(inet_ntoa(((struct sockaddr_in *)each->ai_addr)->sin_addr));
    freeaddrinfo(found);
    return 0;
}

static int serve(void)
{
    char host[64], request[1024];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8080)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (gethostname(host, sizeof host) || bind(listener, (struct sockaddr *)&address, sizeof address) ||
        listen(listener, 8))
        return 1;
    dprintf(STDOUT_FILENO, "listening on %s:8080\n", host);
    for (int client = accept(listener, NULL, NULL); client >= 0; client = accept(listener, NULL, NULL)) {
        if (read(client, request, sizeof request) > 0)
            dprintf(client, "HTTP/1.0 200 OK\r\n\r\nHello from %s\n", host);
        close(client);
    }
    return 1;
}

int main(int argc, char **argv)
{
    if (argc > 1)
        return resolve(argv[1]);
    return serve();
}
