#!/bin/bash
# Unpacks packages of Debian's non-free-firmware into FOLDER/root.
# Usage: fetch_firmware.sh FOLDER PACKAGE...
#
# apt fetches them from the mirror of the host's own release, and checks Debian's signature. It has lists of its own, so the
# host need not have the component enabled, nothing is installed, and no root is needed.
set -eu -o pipefail

SUITE=trixie # the release that Linux's drivers come from
COMPONENT=non-free-firmware
KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg

folder=$(realpath -m "${1:?usage: fetch_firmware.sh FOLDER PACKAGE...}")
packages=("${@:2}")
work=$folder/partial
log=$folder.log

# Other vendors' repositories can be among these. They fail the check of the signature.
mirrors() {
    # shellcheck disable=SC2016
    apt-get indextargets --no-release-info --format '$(REPO_URI)' "Release: $(. /etc/os-release && echo "$VERSION_CODENAME")" \
        'Component: main' | awk '!seen[$0]++'
}

apt_get() {
    apt-get -q -o Dir::Etc::sourcelist="$work/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::Lists="$work/lists" \
        -o Dir::Cache="$work" -o APT::Sandbox::User= -o Acquire::Languages=none -o Dir::State::status=/dev/null "$@"
}

download_from() {
    rm -rf "$work" && mkdir -p "$work/lists/partial" &&
        echo "deb [signed-by=$KEYRING] $1 $SUITE $COMPONENT" >"$work/sources.list" &&
        apt_get update --error-on=any && (cd "$work" && apt_get download "${packages[@]}")
}

unpack() {
    local package
    for package in "$work"/*.deb; do
        dpkg-deb --extract "$package" "$work/root"
    done
    rm -rf "$folder/packages" "$folder/root"
    mv "$work/root" "$folder/root"
    echo "${packages[*]}" >"$folder/packages"
}

mkdir -p "$folder"
exec 9>"$folder.lock"
flock 9
[ "$(cat "$folder/packages" 2>/dev/null)" != "${packages[*]}" ] || exit 0
trap 'rm -rf "$work"' EXIT

mapfile -t tried < <(mirrors)
if [ "${#tried[@]}" = 0 ]; then
    echo "fetch: no Debian mirror for this release was found in APT's sources. FIRMWARE=FOLDER takes firmware from a folder instead." >&2
    exit 1
fi
echo "fetch: non-free firmware (${packages[*]} of $SUITE)"
: >"$log"
for mirror in "${tried[@]}"; do
    if download_from "$mirror" >>"$log" 2>&1; then
        unpack
        exit
    fi
done
tail -n 10 "$log" >&2
echo "fetch: these packages of Debian's component $COMPONENT ($SUITE) are not available from ${tried[*]}; the whole output is in $log." \
    "Use a mirror that has the component, or take the firmware from a folder with FIRMWARE=FOLDER." >&2
exit 1
