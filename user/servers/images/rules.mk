# The image server.
CARES := user/servers/images/c-ares
CARES_INCLUDE := -isystem $(THIRD)/c-ares/src/include
$(eval $(call THIRD_PARTY_ARCHIVES,c-ares,$(CARES)/archive.sh,c-ares,,libcares.a,-Os))

IMAGED_SOURCES := $(wildcard user/servers/images/*.c user/servers/images/*/*.c)
$(eval $(call C_PROGRAM,bin/imaged,$(IMAGED_SOURCES) $(MOUNTS_SOURCES),\
  -iquote user/servers/images -Ilib/sched/include $(PAGER_INCLUDE) $(IMAGES_INCLUDE) $(VFS_INCLUDE) $(MOUNTS_INCLUDE) $(CARES_INCLUDE),\
  $(FILE_SERVER_OBJECTS) $(USER)/libimages.a $(USER)/libjobs.a $(USER)/libinflate.a $(ARCHIVES)/c-ares/libcares.a))
$(IMAGED_SOURCES:%.c=$(USER)/programs/bin/imaged.dir/%.o): | $(THIRD)/c-ares/src.stamp
$(call manifests,user/servers/images)
