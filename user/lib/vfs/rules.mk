# The path walk and the rules of file systems. VFS_RULES is its pure part.
VFS_RULES := $(addprefix user/lib/vfs/,walk.c advance.c rules.c access.c ids.c xattr.c locks.c)
VFS_LOOKUPS := user/lib/vfs/lookups.c user/lib/vfs/lookup_table.c
VFS_EVENTS := user/lib/vfs/events.c user/lib/vfs/queue.c
VFS_SERVE := user/lib/vfs/serve.c user/lib/vfs/serve_ids.c $(VFS_EVENTS)
VFS_SOURCES := $(VFS_RULES) $(VFS_SERVE)
VFS_INCLUDE := -Iuser/lib/vfs/include -Iuser/lib/layout/include

# The rules are part of libos.a.
VFS_IN_LIBOS := $(call user_objs,$(VFS_RULES) user/lib/vfs/membership.c)
$(VFS_IN_LIBOS): USER_INCLUDE := $(WHOLE) $(VFS_INCLUDE) $(USER_INCLUDE_OS)
$(VFS_IN_LIBOS): $(FLAGS) | $(IDL_STAMP)
$(USER)/libos.a: $(VFS_IN_LIBOS)
-include $(VFS_IN_LIBOS:.o=.d)

# The file servers that use the C library link the same objects of this library and of the pager.
FILE_SERVER_SOURCES := $(VFS_SOURCES) $(VFS_LOOKUPS) user/lib/vfs/caches.c $(PAGER_SOURCES)
FILE_SERVER_OBJECTS := $(FILE_SERVER_SOURCES:%.c=$(USER)/programs/file_servers.dir/%.o)
$(foreach source,$(FILE_SERVER_SOURCES),\
  $(eval $(call PROGRAM_OBJECT,file_servers,$(source),$(VFS_INCLUDE) $(PAGER_INCLUDE) $(USER_INCLUDE_C))))
$(FILE_SERVER_OBJECTS): | $(NEWLIB_STAMP)
