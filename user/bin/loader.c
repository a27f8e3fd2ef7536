/* The process server starts this in place of a script or a program outside the boot bundle, so that the file is read
 * with the new process's own name space, memory and time. argv[0] is the path; the program's arguments follow. */
#include <shoal/spawn.h>

int main(int argc, char **argv)
{
    if (argc > 0 && argv[0][0] == '/')
        shoal_exec_spawned(argv[0], argv + 1);
    return 127;
}
