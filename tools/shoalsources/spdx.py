"""A release's list of components, in SPDX 2.3."""
import datetime
import hashlib
import json
import re
import urllib.parse
from pathlib import Path

from . import THIRD_PARTY, table
from .record import Record

Json = dict[str, object]
LIBGCC_LICENCE = "GPL-3.0-or-later WITH GCC-exception-3.1"
LICENCE_TEXTS = {"LicenseRef-newlib": THIRD_PARTY / "newlib/src/COPYING.NEWLIB"}


def id_of(name: str) -> str:
    return "SPDXRef-" + re.sub(r"[^A-Za-z0-9.]+", "-", name)


def package(name: str, version: str, licence: str, supplier: str = "Organization: Debian") -> Json:
    return {"SPDXID": id_of(name), "name": name, "versionInfo": version, "supplier": supplier, "downloadLocation": "NOASSERTION",
            "filesAnalyzed": False, "licenseConcluded": licence, "licenseDeclared": "NOASSERTION", "copyrightText": "NOASSERTION"}


def reference(name: str, version: str, architecture: str) -> list[Json]:
    locator = f"pkg:deb/debian/{name}@{urllib.parse.quote(version)}?arch={architecture}"
    return [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": locator}]


def relation(first: str, kind: str, second: str) -> Json:
    return {"spdxElementId": id_of(first), "relationshipType": kind, "relatedSpdxElement": id_of(second)}


def document(version: str, epoch_s: int, sources: list[Record], host_packages: dict[str, tuple[str, str]],
             gcc_version: str) -> str:
    """`host_packages` has the version and the licence of each package of the host that the release contains parts of."""
    entries = table.read()
    packages = [package("shoal", version, "MIT", "NOASSERTION")]
    packages.append(package("libgcc", gcc_version, LIBGCC_LICENCE, "NOASSERTION"))
    archives: list[Json] = []
    relations = [relation("DOCUMENT", "DESCRIBES", "shoal"), relation("shoal", "CONTAINS", "libgcc")]
    for source in sources:
        remark = {"comment": "; ".join(source.lacking)} if source.lacking else {}
        packages.append(package(source.name, source.version, entries[source.name].licence) | remark
                        | {"externalRefs": reference(source.package, source.version, "source")})
        relations.append(relation("shoal", "CONTAINS", source.name))
        for file in source.files:
            identity = {"packageFileName": file.name, "checksums": [{"algorithm": "SHA256", "checksumValue": file.sha256}]}
            archives.append(package(file.name, source.version, "NOASSERTION") | identity)
            relations.append(relation(source.name, "GENERATED_FROM", file.name))
    for name, (installed, licence) in host_packages.items():
        packages.append(package(name, installed, licence) | {"externalRefs": reference(name, installed, "amd64")})
        relations.append(relation("shoal", "CONTAINS", name))
    content: Json = {"packages": packages + archives, "relationships": relations, "hasExtractedLicensingInfos": [
        {"licenseId": name, "extractedText": Path(path).read_text(errors="replace")} for name, path in LICENCE_TEXTS.items()
        if any(row["licenseConcluded"] == name for row in packages)]}
    created = datetime.datetime.fromtimestamp(epoch_s, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    digest = hashlib.sha256((created + json.dumps(content)).encode()).hexdigest()
    head = {"spdxVersion": "SPDX-2.3", "dataLicense": "CC0-1.0", "SPDXID": id_of("DOCUMENT"), "name": f"shoal-{version}",
            "documentNamespace": f"urn:shoal:spdx:{digest}",
            "creationInfo": {"created": created, "creators": [f"Tool: shoal-{version}"]}}
    return json.dumps(head | content, indent=1) + "\n"
