/* size-file write|read|random|update|map|store PATH MIB  one way of using a large file
 * size-file plant|walk FOLDER FILES                      creates a tree of small files; reads all of it */
#include "measure.h"

#include <dirent.h>
#include <sys/stat.h>

enum { FOLDER_FILES = 20, SMALL_BYTES = 6000, READS = 200, UPDATES = 100 };

static char data[MIB];

static void write_all(int file, long mib)
{
    measure_begin();
    for (long i = 0; i < mib; i++)
        MUST(write(file, data, MIB) == MIB);
    MUST(!fsync(file));
    measure_end("MiB written", mib);
}

static long any_page(long mib)
{
    return random() % (mib * MIB / PAGE) * PAGE;
}

static void update(int file, long mib)
{
    measure_begin();
    for (int i = 0; i < UPDATES; i++) {
        memset(data, i, PAGE);
        MUST(pwrite(file, data, PAGE, any_page(mib)) == PAGE);
    }
    MUST(!fsync(file));
    measure_end("random write of 4 KiB, one fsync", UPDATES);
}

static void map_and_read(int file, long mib)
{
    const volatile char *view = mmap(NULL, mib * MIB, PROT_READ, MAP_SHARED, file, 0);
    MUST(view != MAP_FAILED && *view == data[0]);
}

static void store_all(int file, long mib)
{
    MUST(!ftruncate(file, mib * MIB));
    char *view = mmap(NULL, mib * MIB, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    MUST(view != MAP_FAILED);
    measure_begin();
    memset(view, 'x', mib * MIB);
    MUST(!msync(view, mib * MIB, MS_SYNC));
    measure_end("MiB stored", mib);
}

static void use_file(const char *how, const char *path, long mib)
{
    const int file = open(path, O_RDWR | O_CREAT, 0600);
    MUST(file >= 0);
    if (strcmp(how, "write") == 0)
        write_all(file, mib);
    else if (strcmp(how, "read") == 0)
        COUNT("MiB read", mib, MUST(read(file, data, MIB) == MIB));
    else if (strcmp(how, "random") == 0)
        COUNT("random read of 4 KiB", READS, MUST(pread(file, data, PAGE, any_page(mib)) == PAGE));
    else if (strcmp(how, "update") == 0)
        update(file, mib);
    else if (strcmp(how, "map") == 0)
        COUNT("mmap, and read one byte", 1, map_and_read(file, mib));
    else if (strcmp(how, "store") == 0)
        store_all(file, mib);
    else
        errx(2, "unknown operation %s", how);
    MUST(!close(file));
}

static void plant(const char *top, long files)
{
    char path[256];
    MUST(!mkdir(top, 0700));
    for (long i = 0; i < files; i++) {
        snprintf(path, sizeof(path), "%s/%ld", top, i / FOLDER_FILES);
        MUST(i % FOLDER_FILES || !mkdir(path, 0700));
        snprintf(path, sizeof(path), "%s/%ld/%ld.c", top, i / FOLDER_FILES, i);
        const int file = open(path, O_WRONLY | O_CREAT, 0600);
        MUST(write(file, data, SMALL_BYTES) == SMALL_BYTES && !close(file));
    }
}

/* Returns the number of files. */
static long walk(const char *path)
{
    struct stat status;
    MUST(!lstat(path, &status));
    if (!S_ISDIR(status.st_mode)) {
        const int file = open(path, O_RDONLY);
        MUST(read(file, data, MIB) == status.st_size && !close(file));
        return 1;
    }
    long files = 0;
    DIR *folder = opendir(path);
    MUST(folder);
    for (const struct dirent *entry; (entry = readdir(folder));) {
        char below[512];
        snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (entry->d_name[0] != '.')
            files += walk(below);
    }
    closedir(folder);
    return files;
}

int main(int count, char **words)
{
    if (count != 4)
        errx(2, "usage: size-file OPERATION PATH NUMBER");
    const long number = atol(words[3]);
    memset(data, 'x', sizeof(data));
    if (strcmp(words[1], "plant") == 0) {
        plant(words[2], number);
    } else if (strcmp(words[1], "walk") == 0) {
        measure_begin();
        MUST(walk(words[2]) == number);
        measure_end("file of a tree read", number);
    } else {
        use_file(words[1], words[2], number);
    }
    return 0;
}
