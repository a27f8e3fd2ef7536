#pragma once

/* As execvp, but a file that is named by its path needs no execute bit, as in Shoal's shell. Returns only with errno.
 */
void exec_command(char *const *words);
