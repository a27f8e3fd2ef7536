/* A Linux program that measures others. It runs under -icount, where a nanosecond is an instruction, and prints
 * `RESULT NAME VALUE` for each measure. Usage: measure NAME... */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PYTHONS     20
#define CONNECTIONS 8
#define PORT        8080
#define PAGE_END    "the end\n"

static void require(bool good, const char *what)
{
    if (!good)
        err(1, "%s", what);
}

static double now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

/* The first round fills the caches. */
static double mean_ns(void (*round)(void), int count)
{
    round();
    const double start = now_ns();
    for (int i = 0; i < count; i++)
        round();
    return (now_ns() - start) / count;
}

static pid_t start(char *const words[], int output)
{
    const pid_t child = fork();
    if (child == 0) {
        if (output != STDOUT_FILENO)
            dup2(output, STDOUT_FILENO);
        execv(words[0], words);
        err(127, "%s", words[0]);
    }
    require(child > 0, "fork");
    return child;
}

static void run(char *const words[])
{
    int status;
    require(waitpid(start(words, STDOUT_FILENO), &status, 0) > 0 && status == 0, words[0]);
}

static void stop(pid_t child)
{
    require(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child, "kill");
}

static void python_round(void)
{
    run((char *[]){"/usr/bin/python3", "-c", "pass", NULL});
}

static double python(void)
{
    return mean_ns(python_round, 5);
}

static void fork_round(void)
{
    run((char *[]){"/bin/true", NULL});
}

static double forks(void)
{
    return mean_ns(fork_round, 50);
}

static void call_round(void)
{
    syscall(SYS_getpid);
}

static double calls(void)
{
    return mean_ns(call_round, 20000);
}

static double free_bytes(void)
{
    struct sysinfo info;
    require(sleep(1) == 0 && sysinfo(&info) == 0, "sysinfo");
    return (double)info.freeram * info.mem_unit;
}

static double memory(void)
{
    char *words[] = {"/usr/bin/python3", "-c", "import os, time; os.write(1, b'x'); time.sleep(999)", NULL}, byte;
    pid_t children[PYTHONS];
    int ready[2];
    require(pipe(ready) == 0, "pipe");
    python_round();
    const double before = free_bytes();
    for (int i = 0; i < PYTHONS; i++) {
        children[i] = start(words, ready[1]);
        require(read(ready[0], &byte, 1) == 1, "read");
    }
    const double used = before - free_bytes();
    for (int i = 0; i < PYTHONS; i++)
        stop(children[i]);
    return used;
}

static int connections[CONNECTIONS];

static void request_round(void)
{
    static const char request[] = "GET /page HTTP/1.1\r\nHost: localhost\r\n\r\n";
    char answer[4096];
    for (int i = 0; i < CONNECTIONS; i++)
        require(write(connections[i], request, sizeof request - 1) > 0, "write");
    for (int i = 0; i < CONNECTIONS; i++) {
        ssize_t bytes = 0;
        for (ssize_t more; !memmem(answer, (size_t)bytes, PAGE_END, strlen(PAGE_END)); bytes += more)
            require((more = read(connections[i], answer + bytes, sizeof answer - (size_t)bytes)) > 0, "read");
    }
}

static void write_file(const char *path, const char *format, int number)
{
    FILE *file = fopen(path, "w");
    require(file && fprintf(file, format, number) > 0 && fclose(file) == 0, path);
}

static int connect_when_listening(pid_t server)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    for (;; usleep(10000)) {
        const int connection = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(connection, (const struct sockaddr *)&address, sizeof address) == 0)
            return connection;
        require(errno == ECONNREFUSED && close(connection) == 0 && waitpid(server, NULL, WNOHANG) == 0, "connect");
    }
}

/* Requests a second for a file of 1 KiB, over loopback. The client's instructions count too. */
static double nginx(void)
{
    write_file("/tmp/page", "%01016d" PAGE_END, 0);
    write_file("/tmp/nginx.conf",
               "daemon off; master_process off; pid /tmp/pid; user root; events {}\n"
               "http { access_log off; server { listen 127.0.0.1:%d; root /tmp; } }\n",
               PORT);
    run((char *[]){"/bin/mkdir", "-p", "/var/lib/nginx", NULL});
    const pid_t server =
        start((char *[]){"/usr/sbin/nginx", "-e", "stderr", "-c", "/tmp/nginx.conf", NULL}, STDOUT_FILENO);
    for (int i = 0; i < CONNECTIONS; i++)
        connections[i] = connect_when_listening(server);
    const double rate = CONNECTIONS * 1e9 / mean_ns(request_round, 100);
    stop(server);
    return rate;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        double (*measure)(void);
    } measures[] = {{"python", python}, {"fork", forks}, {"call", calls}, {"memory", memory}, {"nginx", nginx}};
    for (size_t m = 0; m < sizeof measures / sizeof *measures; m++)
        for (int i = 1; i < argc; i++)
            if (strcmp(argv[i], measures[m].name) == 0)
                dprintf(STDOUT_FILENO, "RESULT %s %.0f\n", measures[m].name, measures[m].measure());
    return 0;
}
