# What can be said without running anything: format, the include rule, static analysis, the golden ABI file.
.PHONY: check format
check: setup-test $(IDL_STAMP)
	@$(PYTHON) tools/check/check.py
format: setup-test
	@$(PYTHON) tools/check/check.py --write
