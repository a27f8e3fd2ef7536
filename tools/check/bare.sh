#!/bin/bash
# Runs a command in a clone of this repository, on a Debian that starts with nothing but git and make. Needs root.
# It also gets the host's /opt and /usr/local, read-only, for the tools of tools/build/versions that Debian lacks.
# Usage: bare.sh RELEASE ROOT COMMIT COMMAND...
#
# RELEASE is 12 or 13. The folder ROOT is made on first use and kept, with the packages that the command installed and the
# clone in ROOT/shoal. Delete it to start bare again. It shares the host's kernel and network.
set -eu -o pipefail

fail() {
    echo "bare: $*" >&2
    exit 1
}

create_root() {
    local suite=$1 root=$2
    echo "bare: installing Debian $suite in $root"
    rm -rf --one-file-system "$root.new"
    mkdir -p "$(dirname "$root")"
    mmdebstrap --quiet --mode=root --variant=minbase --include=git,make "$suite" "$root.new"
    # Packages must not start their daemons on the host's network.
    printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$root.new/usr/sbin/policy-rc.d"
    cp /etc/hosts "$root.new/etc/hosts"
    git init -q -b main "$root.new/shoal"
    mv -T "$root.new" "$root"
}

# Only files that differ get a new time, so a kept build stays valid.
check_out() {
    local clone=$1 commit=$2
    git push -q --force "$clone" "$commit:refs/heads/tested"
    git -C "$clone" checkout -q --force --detach tested
}

# Runs in a mount namespace of its own. pivot_root, unlike chroot, leaves user namespaces and `ip netns` usable.
enter() {
    local root=$1 folder
    mount --bind "$root" "$root"
    for folder in dev proc sys; do
        mount --rbind "/$folder" "$root/$folder"
    done
    for folder in opt usr/local; do
        mount --bind -o ro "/$folder" "$root/$folder"
    done
    mount -t tmpfs tmpfs "$root/run"
    cd "$root"
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    cd /shoal
    # shellcheck disable=SC2086
    exec env -i HOME=/root LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin TERM="${TERM-dumb}" \
        ${BARE_ENV-} "${@:2}"
}

main() {
    local suite root commit
    [ $# -ge 4 ] || fail "usage: bare.sh RELEASE ROOT COMMIT COMMAND..."
    case $1 in
    12) suite=bookworm ;;
    13) suite=trixie ;;
    *) fail "Shoal is built on Debian 12 or 13, not on '$1'" ;;
    esac
    [ "$(id -u)" = 0 ] || fail "installing Debian in a folder needs root"
    root=$(realpath -m "$2")
    commit=$(git rev-parse --verify --quiet "$3^{commit}") || fail "no commit '$3'"
    [ -e "$root" ] || create_root "$suite" "$root"
    grep -qsx "VERSION_CODENAME=$suite" "$root/etc/os-release" && [ -d "$root/shoal/.git" ] ||
        fail "$root exists, and is no Debian $1 that this script made"
    check_out "$root/shoal" "$commit"
    exec unshare --mount --propagation private "$0" --enter "$root" "${@:4}"
}

if [ "${1-}" = --enter ]; then enter "${@:2}"; else main "$@"; fi
