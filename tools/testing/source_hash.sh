#!/bin/bash
# Prints a hash of the source under test. make test-machines writes its results into the page that is left out.
git ls-files -coz --exclude-standard ':!docs/reference/hardware-tests.md' | sort -z | xargs -0 sha256sum 2>&1 | sha256sum | cut -d' ' -f1
