#!/bin/bash
# Prints a hash of the source under test, with the revisions of an image's third-party packages.
# make test-machines writes its results into the page that is left out.
set -e
git rev-parse --git-dir >/dev/null
revisions=$(tools/build/fetch.sh --versions)
{
    echo "$revisions"
    git ls-files -coz --exclude-standard ':!docs/reference/hardware-tests.md' | sort -z | xargs -0 sha256sum 2>&1 || true
} | sha256sum | cut -d' ' -f1
