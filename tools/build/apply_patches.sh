#!/bin/bash
# Applies Shoal's patches to a copy of a package's source (docs/internals/build.md). Run it from the top of the tree.
# Usage: apply_patches.sh PACKAGE COPY
#
# tools/patches/PACKAGE/versions lists the upstream versions that the patches fit. Every Debian revision of those is accepted.
# The patches apply in the order of their names. NAME@VERSION.patch applies only to that version, after NAME.patch.
set -eu
export LC_ALL=C

fail() {
    echo "patches: $*" >&2
    exit 1
}

[ $# = 2 ] || fail "usage: apply_patches.sh PACKAGE COPY"
package=$1 copy=$2
patches=tools/patches/$package
revision=$(cut -d_ -f2 "build/third_party/$package/version")
upstream=${revision%-*}

is_pinned() { grep -qxF -- "$1" "$patches/versions"; }

is_pinned "$upstream" ||
    fail "$package $upstream is not supported. Check the patches against it, then add it to $patches/versions."
for file in "$patches"/*.patch; do
    name=${file%.patch}
    if [[ $name == *@* ]]; then
        is_pinned "${name##*@}" || fail "$file is for a version that $patches/versions does not list"
        [ "${name##*@}" = "$upstream" ] || continue
    fi
    output=$(patch --directory="$copy" --strip=1 --fuzz=0 --force --no-backup-if-mismatch --reject-file=- <"$file" 2>&1) ||
        fail "$file does not apply to $package $revision:"$'\n'"$output"
done
