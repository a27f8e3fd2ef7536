#!/bin/bash
# qemu_backport.sh FOLDER: unpacks QEMU from Debian's backports into FOLDER and writes the wrapper FOLDER/qemu.
# Debian 12's own QEMU has no igb. Nothing is installed, and the system's apt state is not changed.
set -euo pipefail
mkdir -p "$1/lists/partial"
cd "$1"
suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' "Codename: $suite" 'Origin: Debian' | sed -n 1p)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite-backports main" >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists"
     -o "Dir::Cache=$PWD" -o Dir::State::status=/dev/null)
"${apt[@]}" update
"${apt[@]}" download qemu-system-x86 qemu-system-data seabios
for package in *.deb; do
    dpkg -x "$package" .
done
cat >qemu <<'END'
#!/bin/sh
here=$(dirname "$0")
exec "$here/usr/bin/qemu-system-x86_64" -L "$here/usr/share/qemu" -L "$here/usr/share/seabios" -L /usr/lib/ipxe/qemu "$@"
END
chmod +x qemu
