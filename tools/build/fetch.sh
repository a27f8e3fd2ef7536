#!/bin/bash
# Unpacks a source package of the distribution, its patches applied, into build/third_party/NAME/src.
# Usage: fetch.sh NAME   (a source package, or an alias from package_of)
#        fetch.sh NAME SUITE PACKAGE...   unpacks binary packages of another release into build/third_party/NAME/root
#
# apt fetches and checks the signatures; it runs with lists and cache of its own under build/third_party/apt, made from the
# machine's own package sources with source packages switched on, so that nothing of the machine's is changed and no root is
# needed. Safe to run by several builds at once. The cache keeps the lists for a day, and each package by its versions.
#
# Beside src, `version` names the revision, and `fixes` says which of the distribution's fixes it lacks, if any.
set -eu -o pipefail
shopt -s extglob
. "$(dirname "$0")/cache.sh"

name=${1:?usage: fetch.sh NAME}
third=build/third_party
apt=$PWD/$third/apt
binaries=("${@:3}")
codename=$(. /etc/os-release && echo "$VERSION_CODENAME")
suite=${2:-$codename}

# The distribution's name for each package.
package_of() {
    case $1 in
    lua) echo lua5.4 ;;
    llhttp) echo nodejs ;; # the copy that is already generated C
    *) echo "$1" ;;
    esac
}

# The oldest version that has security support and fixes, or that our patches fit. On Debian 12, these come from Debian 13.
least_version() {
    case $name in
    openssl) echo 3.5 ;;
    libssh) echo 0.11 ;;
    lwip) echo 2.2 ;;
    musl) echo 1.2.5-3 ;; # iconv's fix for CVE-2025-26519
    c-ares) echo 1.34 ;;
    linux) echo 6.12 ;;
    llhttp) echo 20.19.2 ;; # of Node.js
    yyjson) echo 0.10 ;;
    *) echo 0 ;;
    esac
}

is_recent() { dpkg --compare-versions "$(cut -d_ -f2 "$1/version")" ge "$(least_version)"; }

# The machine's entries for its own release, as source entries. Reads both formats of apt.
source_entries() {
    cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null |
        sed -n "s/^deb \(.* $codename[-a-z]* .*\)/deb-src \1/p"
    /usr/bin/python3 - "$codename" /etc/apt/sources.list.d/*.sources <<'EOF'
import os, sys
for path in filter(os.path.exists, sys.argv[2:]):
    for stanza in open(path, encoding='utf-8').read().split('\n\n'):
        fields = {}
        for line in stanza.splitlines():
            if ':' in line and not line.startswith(('#', ' ')):
                key, _, value = line.partition(':')
                fields[key.lower()] = value.split()
        suites = [suite for suite in fields.get('suites', []) if suite.split('-')[0] == sys.argv[1]]
        if not suites or fields.get('enabled') == ['no']:
            continue
        signed = fields.get('signed-by')
        option = f'[signed-by={signed[0]}] ' if signed and signed[0].startswith('/') else ''
        for uri in fields['uris']:
            for suite in suites:
                print('deb-src', option + uri, suite, *fields['components'])
EOF
}

apt_get() {
    apt-get -q -o Dir::Etc::sourcelist="$apt/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::Lists="$apt/lists" \
        -o Dir::Cache="$apt/cache" -o APT::Sandbox::User= -o Acquire::Languages=none -o Dir::State::status=/dev/null "$@"
}

# Also writes the file `versions`, with a line "PACKAGE VERSION" for each entry of the lists.
update_lists() {
    mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial"
    echo "$1" >"$apt/sources.list"
    apt_get update --error-on=any || { touch "$apt/.uncached" && apt_get update; } || return
    /usr/lib/apt/apt-helper cat-file "$apt"/lists/*_@(Sources|Packages)?(.lz4|.gz|.xz|.zst) | grep -aE '^(Package|Version): ' |
        awk '$1 == "Package:" { name = $2; next } { print name, $2 }' >"$apt/versions"
}

prepare_apt() {
    local entries
    entries=$(source_entries | sed "s/ $codename\([- ]\)/ $suite\1/; ${binaries:+s/^deb-src/deb/}" | sort -u)
    if [ -z "$entries" ]; then
        echo "fetch: no package sources for this release were found under /etc/apt" >&2
        return 1
    fi
    cached "$apt" "$(date -u +%F)" "$0" -- update_lists "$entries"
}

# The listed versions of packages, newest first.
versions_of() { awk -v names=" $* " 'index(names, " " $1 " ") { print $2 }' "$apt/versions" | sort -urV; }

# apt_get source, which fails only if the mirror lacks a file. Any other error ends the fetch, since it may pass.
get_source() {
    local output
    output=$(LC_ALL=C apt_get --only-source source "$@" 2>&1) && return
    echo "$output"
    grep -Eq ' (404|410) |File not found' <<<"$output" || exit 1
    return 1
}

# The mirror may serve the fixes later, so the next checkout tries again.
lacks_fixes() {
    touch .uncached
    echo "$1" >>fixes
    echo "fetch: WARNING: $1" >&3
}

# Unpacks the newest revision into src, and writes its name to the file `version`. A mirror can list a revision that it does
# not serve whole. Then an older one is used, or at last an upstream archive alone. apt checks each file against the signed index.
download() {
    local package=$1 version versions
    mapfile -t versions < <(versions_of "$package")
    for version in "${versions[@]}"; do
        if get_source --download-only "$package=$version"; then
            : >fixes
            [ "$version" = "${versions[0]}" ] ||
                lacks_fixes "$package ${versions[0]} is not available; using $version, which may lack security fixes"
            basename ./*.dsc .dsc >version
            dpkg-source --no-check --no-copy -x ./*.dsc src
            return
        fi
        rm -f ./*
    done
    for version in "${versions[@]}"; do
        if get_source --tar-only "$package=$version"; then
            lacks_fixes "the distribution's patches for $package $version are not available; building without them"
            version=${version#*:}
            echo "${package}_${version%-*}" >version
            mkdir src && tar -xf ./*.orig.tar.@(gz|xz|bz2) -C src --strip-components=1 --no-same-owner
            return
        fi
        rm -f ./*
    done
    echo "no revision of the source package $package is available"
    return 1
}

# Removes the large parts of Linux that no disk or NIC driver needs. Its build system reads their Kconfig files and Makefiles.
prune_linux() (
    cd "$1" && rm -rf .pc &&
        find arch/!(x86) Documentation sound tools/!(include) fs/!(ramfs|kernfs|sysfs|proc|iomap|nls|notify)/ drivers/net/wireless \
            drivers/{accel,clk,crypto,gpu,hwmon,iio,infiniband,input,media,pinctrl,staging,usb,video} \
            ! -type d ! -name 'Kconfig*' ! -name 'Makefile*' ! -name Kbuild -delete
)

# Removes the tests and the manual, which are three quarters of the source. Configure would spend half its time on their rules.
prune_openssl() {
    find "$1"/{demos,doc,fuzz,test} ! -type d ! -name build.info -delete && truncate -s 0 "$1"/{apps,doc,fuzz}/build.info
}

unpack_source() {
    local package=$1 work=$third/$name
    (cd "$work" && download "$package") || return 1
    is_recent "$work" || { echo "$(<"$work/version") is too old: Shoal needs $package $(least_version) or later"; return 1; }
    rm -f "$work/$package"_*
    case $name in
    linux) prune_linux "$work/src" ;;
    llhttp) (cd "$work" && mv src nodejs && mv nodejs/deps/llhttp src && rm -rf nodejs) ;;
    openssl) prune_openssl "$work/src" ;;
    esac
}

unpack_binaries() {
    local package work=$third/$name
    (cd "$work" && apt_get download "${@/%//$suite}") || return 1
    for package in "$work"/*.deb; do
        dpkg-deb --extract "$package" "$work/partial" && rm "$package" || return 1
    done
    mv "$work/partial" "$work/root"
}

fetch_source() {
    prepare_apt && cached "$third/$name" "$(versions_of "$1")" "$0" -- unpack_source "$1" && touch "$third/$name/src.stamp"
}

fetch_binaries() { prepare_apt && cached "$third/$name" "$(versions_of "${binaries[@]}")" "$0" -- unpack_binaries "${binaries[@]}"; }

# Only Debian's next release has libssh 0.12. If it cannot be had from there, Debian 13's version serves.
fetch_libssh() {
    (suite=forky apt=$PWD/$third/apt-forky && fetch_source libssh) && return
    fetch_source libssh && (cd "$third/$name" && rm -f .key &&
        lacks_fixes "libssh 0.12 could not be fetched from the suite forky; with $(<version), SSH has no post-quantum key exchange")
}

# Whether an earlier fetch left a source that no other would improve on.
is_fetched() {
    [ -e "$third/$name/src.stamp" ] && is_recent "$third/$name" && [[ $(<"$third/$name/version") != libssh_0.11* ]]
}

main() {
    local package action=fetch_source
    package=$(package_of "$name")
    mkdir -p "$third"
    exec 9>"$third/fetch.lock"
    flock 9
    is_fetched && return
    if [ "$codename" = bookworm ] && [ "$(least_version)" != 0 ]; then
        suite=trixie
        apt+=-$suite
    fi
    if [ -n "${binaries-}" ]; then
        [ ! -e "$third/$name/root" ] || return 0
        action=fetch_binaries
        apt+=-$suite-binaries
        echo "fetch: $name (${binaries[*]} of $suite)"
    else
        echo "fetch: $name (source package $package)"
    fi
    [ "$name" != libssh ] || action=fetch_libssh
    "$action" "$package" 3>&2 >"$third/$name.log" 2>&1 || {
        tail -n 20 "$third/$name.log" >&2
        echo "fetch: $name could not be fetched; the whole output is in $third/$name.log" >&2
        return 1
    }
}

main
