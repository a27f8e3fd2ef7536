# Shoal as a CMake platform: Unix without shared libraries.
set(UNIX 1)
set_property(GLOBAL PROPERTY TARGET_SUPPORTS_SHARED_LIBS FALSE)
set(CMAKE_DL_LIBS "")
set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
list(APPEND CMAKE_SYSTEM_PREFIX_PATH /usr)
list(APPEND CMAKE_SYSTEM_LIBRARY_PATH /lib/implied)
