/* The process server starts this in place of a script or a program outside the boot bundle, so that the file is read
 * with the new process's own name space, memory and time. argv[0] is the path; the program's arguments follow.
 *
 * exec starts it as `loader PATH REASON` in place of a program that was built for another ABI. */
#include <shoal/spawn.h>
#include <string.h>
#include <unistd.h>

static void say(const char *text)
{
    (void)write(STDERR_FILENO, text, strlen(text));
}

int main(int argc, char **argv)
{
    if (argc > 0 && argv[0][0] == '/') {
        shoal_exec_spawned(argv[0], argv + 1);
    } else if (argc == 3) {
        say(argv[1]);
        say(": ");
        say(argv[2]);
        say("\n");
        return 126;
    }
    return 127;
}
