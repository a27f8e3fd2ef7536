# The job server.
$(eval $(call C_PROGRAM,bin/jobd,$(wildcard user/servers/jobs/*.c user/servers/jobs/*/*.c),$(CONTROL_INCLUDE) $(IMAGES_INCLUDE),$(CONTROL_LIBS) $(USER)/libimages.a))
$(call manifests,user/servers/jobs)
