/* getopt accepts options after operands, as it does on GNU systems. The parser is musl's getopt_long. */
#include <getopt.h>
#include <stddef.h>

int getopt(int argc, char *const argv[], const char *options)
{
    return getopt_long(argc, argv, options, NULL, NULL);
}
