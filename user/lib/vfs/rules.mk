# The path walk and the rules of file systems. The file servers compile it in; VFS_RULES is its pure part.
VFS_RULES := $(addprefix user/lib/vfs/,walk.c rules.c access.c)
VFS_SOURCES := $(VFS_RULES) user/lib/vfs/serve.c
VFS_INCLUDE := -Iuser/lib/vfs/include
