/* A web server and its client, for tests of services.
 *
 *     web serve TEXT     answers each request with TEXT
 *     web get HOST       prints the answer of the first address of HOST */
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PORT "8080"

static int fail(const char *what)
{
    perror(what);
    return 1;
}

static int serve(int fd, const struct addrinfo *address, const char *text)
{
    char request[256];
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int));
    if (bind(fd, address->ai_addr, address->ai_addrlen) != 0 || listen(fd, 8) != 0)
        return fail("listen");
    for (int client = accept(fd, NULL, NULL); client >= 0; client = accept(fd, NULL, NULL)) {
        if (recv(client, request, sizeof request, 0) > 0)
            dprintf(client, "HTTP/1.0 200 OK\r\n\r\n%s\n", text);
        close(client);
    }
    return fail("accept");
}

static int get(int fd, const struct addrinfo *address)
{
    char answer[256] = "";
    size_t used = 0;
    if (connect(fd, address->ai_addr, address->ai_addrlen) != 0 || dprintf(fd, "GET / HTTP/1.0\r\n\r\n") < 0)
        return fail("connect");
    for (;;) {
        const ssize_t count = read(fd, answer + used, sizeof answer - 1 - used);
        if (count <= 0)
            break;
        used += (size_t)count;
    }
    const char *body = strstr(answer, "\r\n\r\n");
    return body ? fputs(body + 4, stdout) < 0 : fail("read");
}

int main(int argc, char **argv)
{
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    struct addrinfo *address;
    if (argc != 3)
        return 2;
    int serves = strcmp(argv[1], "serve") == 0, error = getaddrinfo(serves ? NULL : argv[2], PORT, &hints, &address);
    if (error)
        return fprintf(stderr, "%s: %s\n", argv[2], gai_strerror(error)), 1;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        return fail("socket");
    if (serves)
        return serve(fd, address, argv[2]);
    return get(fd, address);
}
