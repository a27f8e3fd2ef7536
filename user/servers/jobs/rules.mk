# The job server.
$(eval $(call C_PROGRAM,bin/jobd,$(wildcard user/servers/jobs/*.c user/servers/jobs/*/*.c),$(JOBS_INCLUDE) $(IMAGES_INCLUDE),$(USER)/libjobs.a $(USER)/libimages.a))
$(call manifests,user/servers/jobs)
