# The NFS client. client/ is the protocol, which the host tests also run; server/ connects it to Shoal.
NFS := user/servers/nfs
NFS_CLIENT := $(wildcard $(NFS)/client/*.c)
NFS_INCLUDE := -iquote $(NFS) $(VFS_INCLUDE) $(addprefix -isystem $(THIRD)/libnfs/src/,include mount nfs nlm portmap)
$(eval $(call THIRD_PARTY_ARCHIVES,libnfs,$(NFS)/libnfs/archive.sh,libnfs,$(call patches_of,libnfs),libnfs.a))

NFS_SOURCES := $(NFS_CLIENT) $(wildcard $(NFS)/server/*.c)
$(eval $(call C_PROGRAM,bin/nfs-client,$(NFS_SOURCES) $(MOUNTS_CLIENT_SOURCES),\
  $(NFS_INCLUDE) $(PAGER_INCLUDE) $(MOUNTS_INCLUDE) -Iuser/sdk/include,\
  $(FILE_SERVER_OBJECTS) $(USER)/libcluster.a $(ARCHIVES)/libnfs/libnfs.a))
$(NFS_SOURCES:%.c=$(USER)/programs/bin/nfs-client.dir/%.o): | $(THIRD)/libnfs/src.stamp
$(call manifests,$(NFS))
