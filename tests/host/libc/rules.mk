HOST_FLAGS_libc := -Iuser
