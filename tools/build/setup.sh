#!/bin/bash
# Installs the Debian packages of one set: run, test, or another folder of packages/. Usage: setup.sh SET STAMP
# Says what it does; asks for nothing; does nothing when all of them are there.
set -eu -o pipefail

# The packages of a set: the words of packages/SET/*.txt. Of `a|b`, the first that the distribution has is taken.
listed() {
    local entry package
    for entry in $(sed 's/#.*//' "$(dirname "$0")/packages/$1"/*.txt); do
        for package in ${entry//|/ }; do
            [ "$package" = "${entry##*|}" ] || [ -n "$(apt-cache madison "$package" 2>/dev/null)" ] || continue
            echo "$package"
            break
        done
    done | sort -u
}

missing() {
    local package
    for package in "$@"; do
        dpkg-query -W -f='${Status}\n' "$package" 2>/dev/null | grep -q '^install ok installed$' || echo "$package"
    done
}

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

# Everything that apt says goes to the log; how far it is, to the terminal if there is one. (apt tells it on its standard
# output, as sudo closes all other descriptors.)
follow() {
    local line kind percent what
    while IFS= read -r line; do
        case $line in
        dlstatus:* | pmstatus:*)
            IFS=: read -r kind _ percent what <<<"$line"
            [ "$kind" = dlstatus ] && kind=fetching || kind=installing
            [ ! -t 1 ] || printf '\r\033[Ksetup: %s, %d %%: %.60s' "$kind" "${percent%.*}" "$what"
            ;;
        *) printf '%s\n' "$line" >>"$1" ;;
        esac
    done
    [ ! -t 1 ] || printf '\r\033[K'
}

# The tests start these servers themselves, in network namespaces. Arguments: the packages that this run has installed.
stop_services() {
    local package
    [ -d /run/systemd/system ] || return 0
    for package in "$@"; do
        case $package in
        nfs-ganesha) as_root systemctl disable --now nfs-ganesha.service ;;
        openvswitch-switch) as_root systemctl disable --now openvswitch-switch.service ;;
        rpcbind) as_root systemctl disable --now rpcbind.socket rpcbind.service ;;
        esac
    done
}

main() {
    local set=$1 stamp=$2 wanted
    if ! command -v apt-get >/dev/null; then
        echo "setup: no apt-get here. Shoal is built on Debian 12 or 13 (amd64); elsewhere install what tools/build/packages lists." >&2
        exit 1
    fi
    mapfile -t wanted < <(missing $(listed "$set"))
    if [ ${#wanted[@]} -gt 0 ]; then
        if [ "$(id -u)" != 0 ] && ! command -v sudo >/dev/null; then
            echo "setup: packages are missing and this is neither root nor is there sudo; as root, run:" >&2
            echo "  apt-get update && apt-get install --no-install-recommends ${wanted[*]}" >&2
            exit 1
        fi
        as_root apt-get -qq update
        mapfile -t wanted < <(missing $(listed "$set")) # alternatives can be chosen only with package lists
        echo "setup: installing ${#wanted[@]} Debian packages: ${wanted[*]}"
        : >"$stamp.log"
        as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -y install --no-install-recommends -o APT::Status-Fd=1 \
            -o DPkg::Lock::Timeout=600 "${wanted[@]}" 2>&1 | follow "$stamp.log" ||
            { tail -n 30 "$stamp.log" >&2; echo "setup: apt-get failed; its whole output is in $stamp.log" >&2; exit 1; }
        stop_services "${wanted[@]}"
        echo "setup: done"
    fi
    touch "$stamp"
}

main "$1" "$2"
