#!/usr/bin/env python3
"""Prints the software bill of materials (SBOM) of one vrrpd binary, as CycloneDX JSON that is valid by its schema.

The binary must have been built from this checkout by packaging/binary.sh. The crates come from `cargo tree`, and the
shared libraries from the binary. Generators that read Cargo.lock or `cargo metadata` would list crates that are not
linked, and miss the vendored C libraries.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import uuid
from datetime import datetime, timezone
from pathlib import Path

try:
    import tomllib
    from cyclonedx.model import HashAlgorithm, HashType, Property
    from cyclonedx.model.bom import Bom
    from cyclonedx.model.component import Component, ComponentType
    from cyclonedx.model.license import LicenseExpression
    from cyclonedx.output.json import JsonV1Dot6
    from cyclonedx.schema import SchemaVersion
    from cyclonedx.validation.json import JsonStrictValidator
    from packageurl import PackageURL
except ImportError as error:
    sys.exit(f"{sys.argv[0]}: {error}; it needs Python 3.11 and packaging/requirements.txt")

ROOT = Path(__file__).resolve().parent.parent


def fail(message):
    sys.exit(f"{sys.argv[0]}: {message}")


def run(*command):
    result = subprocess.run(command, cwd=ROOT, env=os.environ | {"LC_ALL": "C"}, stdout=subprocess.PIPE, check=False)
    if result.returncode != 0:
        fail(f"`{' '.join(map(str, command))}` exited with status {result.returncode}")
    return result.stdout.decode(errors="replace")


def find(pattern, text, what):
    """Returns the first group of the pattern's first match."""
    match = re.search(pattern, text, re.MULTILINE)
    return match[1] if match else fail(f"cannot find {what}")


def library(name, version=None, spdx=None, **fields):
    reference = f"{name}@{version}" if version else name
    licenses = [LicenseExpression(spdx)] if spdx else []
    return Component(type=ComponentType.LIBRARY, name=name, version=version, bom_ref=reference, licenses=licenses, **fields)


def crate_graph(cargo_options, target):
    """Returns the linked crates by (name, version), with vrrpd first, and the pairs of a crate and its dependency."""
    lock = tomllib.loads((ROOT / "Cargo.lock").read_text())
    checksums = {(package["name"], package["version"]): package.get("checksum") for package in lock["package"]}
    tree = run("cargo", "tree", *cargo_options, "--package=vrrpd", f"--target={target}", "--color=never",
               "--edges=normal,no-proc-macro", "--prefix=depth", "--format= {p}|{l}|")
    crates, edges, ancestors = {}, set(), []
    for line in tree.splitlines():
        package, spdx, _ = line.rsplit("|", 2)
        depth, name, version = package.split()[:3]
        key = (name, version.removeprefix("v"))
        if key not in crates:
            # The workspace's crates have no checksum, and no package URL because they are not on crates.io.
            checksum = checksums[key]
            origin = checksum and {
                "purl": PackageURL("cargo", name=key[0], version=key[1]),
                "hashes": [HashType(alg=HashAlgorithm.SHA_256, content=checksum)],
            }
            # Old manifests write "/" for "OR".
            crates[key] = library(*key, spdx.replace("/", " OR "), **(origin or {}))
        ancestors[int(depth):] = [key]
        if len(ancestors) > 1:
            edges.add((ancestors[-2], key))
    return crates, edges


def source_directories(cargo_options, target):
    """Returns the directory of each crate by its name, including build dependencies."""
    metadata = json.loads(run("cargo", "metadata", *cargo_options, "--format-version=1", f"--filter-platform={target}"))
    return {package["name"]: Path(package["manifest_path"]).parent for package in metadata["packages"]}


def c_library(name, version, spdx, vendor):
    """Returns a C library with the CPE by which vulnerability scanners identify it."""
    cpe = f"cpe:2.3:a:{vendor}:{name}:{version}:*:*:*:*:*:*:*"
    purl = PackageURL("generic", name=name, version=version)
    return library(name, version, spdx, cpe=cpe, purl=purl, description="Vendored C library, linked statically")


def vendored_openssl(sources):
    text = (sources["openssl-src"] / "openssl/VERSION.dat").read_text()
    version = ".".join(find(rf"^{part}=(\d+)", text, "OpenSSL's version") for part in ("MAJOR", "MINOR", "PATCH"))
    return c_library("openssl", version, "Apache-2.0", vendor="openssl")


def vendored_pcre2(sources):
    text = (sources["pcre2-sys"] / "upstream/include/pcre2.h").read_text()
    version = ".".join(find(rf"^#define PCRE2_{part} +(\d+)", text, "PCRE2's version") for part in ("MAJOR", "MINOR"))
    # The second license is that of the JIT compiler.
    return c_library("pcre2", version, "BSD-3-Clause WITH PCRE2-exception AND BSD-2-Clause", vendor="pcre")


def shared_libraries(binary):
    return re.findall(r"\(NEEDED\).*\[(.+)\]", run("readelf", "--dynamic", binary))


def standard_library(binary):
    comment = run("readelf", "--string-dump=.comment", binary)
    return library("rust-std", find(r"rustc version (\S+)", comment, f"Rust's version in {binary}"), "MIT OR Apache-2.0")


def bill_of_materials(target, binary):
    is_static = "-musl" in target
    shared = shared_libraries(binary)
    if is_static and shared:
        fail(f"{binary} should be static, but needs {', '.join(shared)}")
    for name in () if is_static else ("libssl", "libpcre2-8"):
        if not any(soname.startswith(f"{name}.so") for soname in shared):
            fail(f"{binary} should use the system's {name}, but does not")

    cargo_options = ["--locked", "--features", "vendored"] if is_static else ["--locked"]
    crates, edges = crate_graph(cargo_options, target)
    vrrpd, *dependencies = crates.values()
    vrrpd.type = ComponentType.APPLICATION
    vrrpd.properties.add(Property(name="cdx:rustc:sbom:target:triple", value=target))
    bom = Bom(components=dependencies)
    bom.metadata.component = vrrpd
    for crate, dependency in edges:
        bom.register_dependency(crates[crate], [crates[dependency]])

    def add(user, component):
        bom.components.add(component)
        bom.register_dependency(user, [component])

    add(vrrpd, standard_library(binary))
    for soname in shared:
        add(vrrpd, library(soname, description="Shared library of the host; not part of the artifact"))
    if is_static:
        sources = source_directories(cargo_options, target)
        by_name = {crate.name: crate for crate in dependencies}
        add(by_name["openssl-sys"], vendored_openssl(sources))
        add(by_name["pcre2-sys"], vendored_pcre2(sources))
        add(vrrpd, library("musl", spdx="MIT", description="C library of the toolchain, linked statically"))
    return bom


def serialize(bom):
    """Returns the JSON text, which is the same for each build of a commit."""
    epoch = os.environ.get("SOURCE_DATE_EPOCH") or run("git", "log", "-1", "--format=%ct")
    bom.metadata.timestamp = datetime.fromtimestamp(int(epoch), timezone.utc)
    bom.serial_number = uuid.UUID(int=0)
    bom.serial_number = uuid.uuid5(uuid.NAMESPACE_OID, JsonV1Dot6(bom).output_as_string())
    return JsonV1Dot6(bom).output_as_string(indent=2)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("target", help="the Rust target, such as x86_64-unknown-linux-musl")
    parser.add_argument("binary", type=Path, help="the unstripped vrrpd")
    arguments = parser.parse_args()
    text = serialize(bill_of_materials(arguments.target, arguments.binary.resolve()))
    if error := JsonStrictValidator(SchemaVersion.V1_6).validate_str(text):
        fail(f"the SBOM is not valid CycloneDX: {error}")
    print(text)


if __name__ == "__main__":
    main()
