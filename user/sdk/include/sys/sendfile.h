/* Where programs for Linux look for sendfile. */
#pragma once

#include <shoal/files.h>
