/* pmi_ring [wait]: a rank that puts a key, passes a barrier, and checks the key of the rank opposite to it. Then it
 * prints its rank. With `wait`, it stays until it is ended. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VALUE_BYTES 200

static int server;
static char answer[512];

static void ask(const char *request)
{
    const ssize_t sent = write(server, request, strlen(request)), got = read(server, answer, sizeof answer - 1);
    if (sent != (ssize_t)strlen(request) || got <= 0)
        exit(2);
    answer[got] = 0;
}

int main(int argc, char **argv)
{
    char text[512];
    const long rank = strtol(getenv("PMI_RANK"), NULL, 10), size = strtol(getenv("PMI_SIZE"), NULL, 10);
    const long other = (rank + size / 2) % size;
    server = (int)strtol(getenv("PMI_FD"), NULL, 10);
    ask("cmd=init pmi_version=1 pmi_subversion=1\n");
    snprintf(text, sizeof text, "cmd=put kvsname=w key=rank-%ld value=%0*ld\n", rank, VALUE_BYTES, rank * rank);
    ask(text);
    ask("cmd=barrier_in\n");
    snprintf(text, sizeof text, "cmd=get kvsname=w key=rank-%ld\n", other);
    ask(text);
    snprintf(text, sizeof text, " value=%0*ld\n", VALUE_BYTES, other * other);
    if (!strstr(answer, text))
        return 3;
    printf("%ld\n", rank);
    fflush(stdout);
    if (argc > 1)
        for (;;)
            pause();
    ask("cmd=finalize\n");
    return 0;
}
