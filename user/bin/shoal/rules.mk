PROGRAM_FLAGS_shoal += -Ilib/wire/include $(MOUNTS_INCLUDE)
PROGRAM_SRCS_shoal += $(wildcard user/bin/shoal/*/*.c user/bin/shoal/*/*/*.c user/lib/slurm/*.c)
PROGRAM_FLAGS_shoal += $(CONTROL_INCLUDE) -Iuser/lib/slurm/include
PROGRAM_LIBS_shoal += $(CONTROL_LIBS)
PROGRAM_SRCS_shoal += $(wildcard lib/agent/*.c) $(MPI_SOURCES)
PROGRAM_FLAGS_shoal += -Ilib/agent/include $(MPI_INCLUDE)
PROGRAM_SRCS_shoal += user/lib/stacks/groups.c user/lib/stacks/profile.c
PROGRAM_FLAGS_shoal += -Iuser/lib/stacks/include
PROGRAM_FLAGS_shoal += $(TAR_INCLUDE)
PROGRAM_LIBS_shoal += $(TAR_LIBS)
PROGRAM_NEEDS_shoal += $(LIBARCHIVE).stamp
PROGRAM_FLAGS_shoal += -isystem $(THIRD)/xxhash/src
$(USER)/programs/bin/shoal.dir/user/bin/shoal/backup/archive.o: | $(THIRD)/xxhash/src.stamp

# One program under the names of its commands; the bundle holds it once.
SHOAL_COMMANDS := help nodes status raft ps kill top on run lock put get del keys log service reboot poweroff uname \
  job placements allow txn watch sem barrier elect key upgrade backup restore events clock task-start step-agent step-rank \
  sbatch srun salloc squeue sacct scancel sinfo scontrol sacctmgr sstat seff sprio
define SHOAL_COMMAND
$(BUILD)/root/bin/$(1): $(BUILD)/root/bin/shoal
	@cp $$< $$@
$(BUILD)/root/sym/bin/$(1): $(BUILD)/root/sym/bin/shoal
	@cp $$< $$@
ROOT_FILES += $(BUILD)/root/bin/$(1) $(BUILD)/root/sym/bin/$(1)
endef
$(foreach name,$(SHOAL_COMMANDS),$(eval $(call SHOAL_COMMAND,$(name))))
