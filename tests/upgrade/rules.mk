# make test-upgrade: builds the previous release from Git, and upgrades a cluster of it (test_release.py).
PREVIOUS_RELEASE := 0.8
RELEASE_COMMIT_0.8 := c7f23c96

# Only benchmarks build these, to compare with them.
RELEASE_COMMIT_0.2 := aaf531ed
RELEASE_COMMIT_0.4 := b16e23b2
RELEASE_COMMIT_0.5 := 3d27df02
RELEASE_COMMIT_0.7 := 6a327e44

# The releases before 0.8 were written for Debian's own compilers.
MAKE_RELEASE = $(if $(filter-out 0.8,$*),PATH=/usr/sbin:/usr/bin:/sbin:/bin) tools/build/build.sh $(MAKE)

# Each release fetches its own third-party source, because it may not build with the versions of today.
$(BUILD)/release-%.stamp: | setup-test
	@git cat-file -e $(RELEASE_COMMIT_$*) || \
	  { echo 'test-upgrade needs a Git clone that has commit $(RELEASE_COMMIT_$*)'; exit 1; }
	@rm -rf $(basename $@) && mkdir -p $(basename $@)/build
	@git archive $(RELEASE_COMMIT_$*) | tar -x -C $(basename $@)
	@+$(MAKE_RELEASE) -C $(basename $@) image build/sdk.stamp
	@touch $@

$(BUILD)/release-%/build/BOOTX64.EFI: $(BUILD)/release-%.stamp
	@+$(MAKE_RELEASE) -C $(basename $<) build/BOOTX64.EFI

.PHONY: test-upgrade
test-upgrade: setup-test $(addprefix $(BUILD)/release-$(PREVIOUS_RELEASE),.stamp /build/BOOTX64.EFI)
	@tools/build/build.sh $(MAKE) system-needs
	@TEST_SOURCE=$(SOURCE_HASH) exec $(TESTRUN) run $(RESUME) --limit 3600 upgrade pytest:tests/upgrade
