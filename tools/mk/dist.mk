# Releases: `make dist` writes build/shoal-VERSION.tar.gz, the bundle of its sources and their SPDX list;
# `make install` puts the same tree under PREFIX.
PREFIX ?= /usr/local
DESTDIR ?=

.PHONY: release-files dist install uninstall
release-files: setup
	@tools/build/build.sh $(MAKE) product $(BUILD)/check-config $(BUILD)/sdk.stamp
dist: setup
	@tools/build/fetch.sh --release $(if $(filter 1,$(LINUX)),--linux) $(if $(filter 1,$(UNFIXED)),--unfixed)
	@$(MAKE) --no-print-directory release-files
	@$(PYTHON) tools/build/release.py sources $(BUILD)
	@$(PYTHON) tools/build/release.py dist $(BUILD)
install: release-files
	@$(PYTHON) tools/build/release.py install "$(DESTDIR)$(PREFIX)"
uninstall:
	@$(PYTHON) tools/build/release.py uninstall "$(DESTDIR)$(PREFIX)"
