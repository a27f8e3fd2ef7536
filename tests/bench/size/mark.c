/* size-mark                  begins a measure, for a script
 * size-mark OPERATIONS NAME  ends it */
#include "measure.h"

int main(int count, char **words)
{
    if (count == 1)
        measure_begin();
    else if (count == 3)
        measure_end(words[2], atol(words[1]));
    else
        errx(2, "usage: size-mark [OPERATIONS NAME]");
    return 0;
}
