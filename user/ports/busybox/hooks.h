/* What BusyBox's shell calls in user/shell. tools/patches/busybox inserts the calls. */
#pragma once

enum shell_word { SHELL_WORD_ANY, SHELL_WORD_COMMAND, SHELL_WORD_NODE };

/* interactive.c */
void shell_before_prompt(int last_status);
char *shell_node_name(void);
enum shell_word shell_expected_word(const char *line);
/* Passes each match, allocated, to `add`. Returns the length of the prefix. */
unsigned shell_complete_node(const char *prefix, void (*add)(char *match));

/* commands.c */
int shell_kill(int argc, char **argv);
/* The exit status of `hash FILE...`, or -1 if the arguments are for the POSIX built-in. */
int shell_hash_files(char **argv);
int shell_execute(const char *path, char **argv, char **environment);
const char *shell_not_found(const char *name, int is_interactive);
const char *shell_fork_failure(void); /* the cause, by errno */
/* waitpid for any child. Reports causes of death that no signal number expresses. */
int shell_wait(int *status, int options);

/* script.c: reads commands, without a byte order mark and with CRLF changed to LF. */
int shell_read_script(int fd, char *to, int room, int line_number);
const char *shell_script_error(int error);
/* The same change for a whole awk program, in place. */
char *shell_plain_text(char *text);

/* redirect.c: commits what was written to the descriptor. If that fails, the command's final status is not 0. */
void shell_end_redirection(int fd);
int shell_final_status(int status);

/* xattrs.c: returns 0, or -1 with errno. It may make the copy writable, so the caller sets the mode afterwards. */
int shell_copy_xattrs(const char *source, const char *copy);

/* copy_target.c: empties the existing target of `cp`. Returns a descriptor, or -1 with errno. `preserved` is the source
 * if the target is to get its mode and owners, and otherwise NULL. */
struct stat;
int shell_open_target(const char *path, unsigned mode, const struct stat *preserved);

/* lost_lock.c: returns -1 with errno if the lock on this readable file has been lost, and otherwise 0. */
int shell_check_lock(int fd);
void shoal_flock_spare_caller(int fd); /* of <shoal/fd.h> */

/* mounts.c: whether a file with this st_dev is in an NFS mount. */
int shell_is_in_mount(unsigned long device);
