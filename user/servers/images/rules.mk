# The image server.
$(eval $(call C_PROGRAM,bin/imaged,$(wildcard user/servers/images/*.c),$(IMAGES_INCLUDE),$(USER)/libimages.a $(USER)/libinflate.a))
$(call manifests,user/servers/images)
