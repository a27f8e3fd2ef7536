/* Where directory.advance has stopped. */
#pragma once

enum path_stop {
    PATH_STOP_END = 0,   /* what is left has no link that is to be followed, and stays in this file system */
    PATH_STOP_LINK = 1,  /* the head ends with a link's target. If it is absolute, there is no directory */
    PATH_STOP_MOUNT = 2, /* the next step may lead to another file system: the caller's mount table decides */
    PATH_STOP_DOTS = 3,  /* a name and the ".." after it were taken out */
    /* The path has reached the site path of an NFS mount. The head is the same place below /net, and there is no
     * directory. A program of release 0.7 follows it as a link. */
    PATH_STOP_SITE = 4
};
