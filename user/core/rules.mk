# The writer of core files, which the process server starts.
$(eval $(call C_PROGRAM,lib/core,$(wildcard user/core/*.c),-D_GNU_SOURCE,))
