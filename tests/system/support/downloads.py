"""Files that tests make from Debian's packages, kept in the cache that all checkouts share."""
import pathlib
import subprocess

from shoalcluster import paths

FOLDER = pathlib.Path(paths.build_folder(), "third_party", "tests")


def cached(name, key, make):
    """The file `name`, from the cache or else from make(path). cache.sh's command only asks for that, and waits for it."""
    path = FOLDER / name / name
    command = [f"{paths.TOP}/tools/build/cache.sh", path.parent, key, "--", "sh", "-c", "echo missing; read made"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as cache:
        if cache.stdout.readline():
            make(path)
            cache.communicate(b"\n")
    assert cache.returncode == 0, f"cannot make {path}"
    return path


def fetch(*arguments):
    subprocess.run(["tools/build/fetch.sh", *arguments], cwd=paths.TOP, check=True)


def debian_source(package):
    """The folder of an unpacked source package."""
    fetch("--for-tests", package)
    return pathlib.Path(paths.TOP, "build/third_party", package, "src")


def versions(package):
    return subprocess.check_output(["apt-cache", "madison", package], text=True)


def debian_program(name, *packages):
    """From the first package that exists, only unpacked: installing it would start a service that the network can reach."""
    package = next(filter(versions, packages), packages[-1])

    def unpack(path):
        script = 'apt-get -qq download "$1"; dpkg-deb --extract ./*.deb files; mv "files/usr/bin/$0" .; rm -r files ./*.deb'
        subprocess.run(["sh", "-ec", script, name, package], cwd=path.parent, check=True)
    return cached(name, versions(package), unpack)
