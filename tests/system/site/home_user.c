/* Uses the files in its working directory, prints "ready", and waits until the file STOP exists.
 *
 *     home_user STOP read    has read half of "numbers" and of the directory "many", and has mapped "numbers". Then it
 *                            checks the rest. Each 32-bit word of "numbers" is its own index.
 *     home_user STOP store   has a writable shared mapping of "numbers"
 *     home_user STOP listen  listens on the socket "socket". Then it connects to that name. */
#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS = 1 << 18, BYTES = 4 * WORDS, NAMES = 600 };

#define REQUIRE(condition) require(condition, #condition)

static void require(int is_true, const char *text)
{
    if (is_true)
        return;
    perror(text);
    exit(1);
}

static void await(const char *path)
{
    while (access(path, F_OK) != 0)
        usleep(100000);
}

static void pause_until(const char *path)
{
    puts("ready");
    fflush(stdout);
    await(path);
}

static void read_words(int fd, uint32_t first, uint32_t count)
{
    static uint32_t words[WORDS];
    REQUIRE(read(fd, words, 4 * count) == 4 * count);
    for (uint32_t i = 0; i < count; i++)
        REQUIRE(words[i] == first + i);
}

/* Returns how many it has read. */
static int read_names(DIR *directory, int most)
{
    static char is_seen[NAMES];
    int count = 0;
    while (count < most) {
        const struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        if (entry->d_name[0] == '.')
            continue;
        REQUIRE(!is_seen[atoi(entry->d_name)]++);
        count++;
    }
    return count;
}

static void read_all(const char *stop)
{
    int status;
    const int fd = open("numbers", O_RDONLY);
    DIR *many = opendir("many");
    uint32_t *private = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    const uint32_t *shared = mmap(NULL, BYTES, PROT_READ, MAP_SHARED, fd, 0);
    REQUIRE(many && private != MAP_FAILED && shared != MAP_FAILED);
    private[0] = 77;
    REQUIRE(shared[1] == 1 && read_names(many, NAMES / 2) == NAMES / 2);
    read_words(fd, 0, WORDS / 2);
    if (fork() == 0) {
        await(stop);
        read_words(fd, WORDS / 2, WORDS / 4);
        _exit(0);
    }
    pause_until(stop);
    REQUIRE(wait(&status) > 0 && status == 0);
    read_words(fd, WORDS / 4 * 3, WORDS / 4);
    REQUIRE(read_names(many, NAMES) == NAMES / 2);
    REQUIRE(private[0] == 77 && shared[0] == 0);
    for (uint32_t i = 1; i < WORDS; i++)
        REQUIRE(private[i] == i && shared[i] == i);
}

static void listen_and_connect(const char *stop)
{
    const struct sockaddr_un address = {AF_UNIX, "socket"};
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    REQUIRE(bind(listener, (const struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 1) == 0);
    pause_until(stop);
    REQUIRE(connect(socket(AF_UNIX, SOCK_STREAM, 0), (const struct sockaddr *)&address, sizeof address) == 0);
    REQUIRE(accept(listener, NULL, NULL) >= 0);
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 3);
    if (strcmp(argv[2], "read") == 0) {
        read_all(argv[1]);
    } else if (strcmp(argv[2], "listen") == 0) {
        listen_and_connect(argv[1]);
    } else {
        REQUIRE(mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, open("numbers", O_RDWR), 0) != MAP_FAILED);
        pause_until(argv[1]);
    }
    puts("right");
    return 0;
}
