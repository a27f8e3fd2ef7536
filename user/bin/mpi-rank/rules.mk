$(USER)/mpi-finalize.so: user/bin/mpi-rank/preload/finalize.c
	@mkdir -p $(@D)
	@$(CLANG) --target=x86_64-linux-gnu -O2 -fPIC -c $< -o $@.o
	@$(LLD) -shared --strip-all -z noexecstack $@.o -o $@
$(eval $(call BUNDLE_FILE,lib/mpi-finalize.so,$(USER)/mpi-finalize.so))
