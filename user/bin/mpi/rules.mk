# The Linux programs and libraries that run beside MPI ranks in their image.
$(USER)/mpi-%.so: user/bin/mpi/preload/%.c
	@mkdir -p $(@D)
	@$(CLANG) --target=x86_64-linux-gnu -O2 -fPIC -c $< -o $@.o
	@$(LLD) -shared --strip-all -z noexecstack $@.o -o $@
$(eval $(call BUNDLE_FILE,lib/mpi-finalize.so,$(USER)/mpi-finalize.so))
$(eval $(call BUNDLE_FILE,lib/mpi-alone.so,$(USER)/mpi-alone.so))

$(USER)/pmix/main.o: user/bin/mpi/server/main.c user/bin/mpi/server/libpmix.h
$(USER)/pmix/channel.o: user/lib/mpi/channel.c
$(USER)/pmix/main.o $(USER)/pmix/channel.o: $(wildcard user/lib/mpi/include/mpi/*.h)
	@$(MAKE_FOLDER)
	@$(COMPILE) --target=x86_64-linux-gnu $(STANDARD) -O2 -fPIE $(WARN) $(MPI_INCLUDE) -c $(filter %.c,$^) -o $@
$(USER)/pmix/pmix-server: $(USER)/pmix/main.o $(USER)/pmix/channel.o
	@$(CLANG) --target=x86_64-linux-gnu -fuse-ld=lld -pie -s \
		-Wl,--defsym=accept=accept_for_library,--export-dynamic-symbol=accept $^ -o $@
$(eval $(call BUNDLE_FILE,lib/pmix-server,$(USER)/pmix/pmix-server))
