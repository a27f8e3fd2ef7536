# The image server.
$(eval $(call C_PROGRAM,bin/imaged,$(wildcard user/servers/images/*.c) $(VFS_SOURCES),$(IMAGES_INCLUDE) $(VFS_INCLUDE),$(USER)/libimages.a $(USER)/libinflate.a))
$(call manifests,user/servers/images)
