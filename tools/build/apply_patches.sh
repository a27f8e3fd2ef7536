#!/bin/bash
# Applies Shoal's patches to a copy of a package's source (docs/internals/build.md). Run it from the top of the tree.
# Usage: apply_patches.sh PACKAGE COPY
#
# The patches in tools/patches/PACKAGE apply in the order of their names.
set -eu
export LC_ALL=C

fail() {
    echo "patches: $*" >&2
    exit 1
}

[ $# = 2 ] || fail "usage: apply_patches.sh PACKAGE COPY"
package=$1 copy=$2
revision=$(cut -d_ -f2 "build/third_party/$package/version")

for file in tools/patches/"$package"/*.patch; do
    output=$(patch --directory="$copy" --strip=1 --fuzz=0 --force --no-backup-if-mismatch --reject-file=- <"$file" 2>&1) ||
        fail "$file does not apply to $package $revision:"$'\n'"$output"
done
