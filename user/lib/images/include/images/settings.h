/* Reading an image's configuration (images/file.h). */
#pragma once

#include <images/store.h>
#include <sched/container.h>

struct image_settings {
    char *text; /* a zero byte follows it */
    uint32_t bytes;
};

/* Python writes it beside each module that it imports, so it is no result of a task. */
#define IMAGE_CACHE_DIRECTORY "__pycache__"

/* Reads all of the bytes. Returns 0 or an errno value: EBADMSG if the file ends too early. */
int image_read_at(int fd, uint64_t offset, void *to, size_t bytes);
/* Blocks. Returns 0 or an errno value. The caller frees the text. */
int image_settings_read(uint32_t user, const char *hash, struct image_settings *settings_out);
/* The text of the next item of a kind; `item` NULL: of the first. */
char *image_setting(const struct image_settings *settings, enum image_item kind, const char *item);
bool image_declares_data(const struct image_settings *settings);
/* As in Docker, ENTRYPOINT [""] means that there is none. */
bool image_has_entry_point(const struct image_settings *settings);
/* Whether its entry point or its default command runs. */
bool image_chooses_program(const struct image_settings *settings, bool has_words);
/* Whether it lies in /tmp, /run or the like, whose files nobody expects to last. */
bool image_path_is_temporary(const char *path);
/* The next declared volume after `path` that needs a folder of its own: no other volume covers it, nor does the
 * cluster's /data, and it is not temporary. */
const char *image_next_own_volume(const struct image_settings *settings, const struct sched_volume *given,
                                  uint32_t count, const char *path);
