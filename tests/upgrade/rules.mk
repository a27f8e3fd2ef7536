# make test-upgrade: builds the previous release from Git, and upgrades a cluster of it (tests/upgrade).
RELEASE_COMMIT := 51179c4
RELEASE := $(BUILD)/release-$(RELEASE_COMMIT)

$(RELEASE).stamp: | setup-test
	@git cat-file -e $(RELEASE_COMMIT) || { echo 'test-upgrade needs a Git clone that has commit $(RELEASE_COMMIT)'; exit 1; }
	@rm -rf $(RELEASE) && mkdir -p $(RELEASE)/build $(THIRD)
	@git archive $(RELEASE_COMMIT) | tar -x -C $(RELEASE)
	@ln -s $(abspath $(THIRD)) $(RELEASE)/build/third_party
	@$(MAKE) --no-print-directory -C $(RELEASE) image build/sdk.stamp
	@touch $@

.PHONY: test-upgrade
test-upgrade: setup-test build $(RELEASE).stamp
	@SHOAL_RELEASE_BUILD=$(abspath $(RELEASE))/build $(PYTHON) tools/check/testrun.py run --limit 3600 upgrade pytest:tests/upgrade
