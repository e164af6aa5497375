#!/usr/bin/env python3
"""Adds the crates of Cargo.lock to a copy of the sources, and prints their paragraphs for debian/copyright.

    packaging/source/vendor.py TREE

A distribution has to check everything in a source archive. So the archive omits the copies of OpenSSL and PCRE2, which
the packages take from the system, and the code for other operating systems.
"""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"]
# A copy of PCRE2, and files that look like Windows binaries.
OMITTED_DIRECTORIES = ["pcre2-sys-*/upstream", "vcpkg-*/test-data"]
# The licenses that .deny.toml allows. Where a crate offers a choice, the first of these applies.
LICENSES = ["Apache-2.0", "MIT", "Unicode-3.0"]
# Files with the texts that debian/copyright lacks.
LICENSE_TEXTS = {
    "MIT": "serde-*/LICENSE-MIT",
    "Unicode-3.0": "unicode-ident-*/LICENSE-UNICODE",
    "Unicode-DFS-2016": "regex-syntax-*/src/unicode_tables/LICENSE-UNICODE",
}
# Directories that have another license or copyright holder than their crate.
EMBEDDED_WORKS = {"regex-syntax-*/src/unicode_tables": "Unicode-DFS-2016", "tracing-core-*/src/spin": "MIT"}

LICENSE_FILE = re.compile(r"licen[cs]e|copying|copyright|notice", re.IGNORECASE)
# Matches neither a template, such as "[year] [fullname]", nor years without a name.
COPYRIGHT_LINE = re.compile(r"^[ \t]*Copyright +(?:\([cC]\) +|© +|(?=\d))(?!\[)(.*[A-Za-z].*)", re.MULTILINE)

CARGO_CONFIGURATION = """\
[source.crates-io]
replace-with = "vendored-sources"

[source.vendored-sources]
directory = "vendor"

[net]
offline = true
"""


def fail(message):
    sys.exit(f"{sys.argv[0]}: {message}")


def cargo(*arguments):
    result = subprocess.run(["cargo", *arguments, "--locked", "--quiet"], stdout=subprocess.PIPE, check=False)
    if result.returncode != 0:
        fail(f"`cargo {arguments[0]}` exited with status {result.returncode}")
    return result.stdout.decode()


def find(vendor, pattern):
    return min(vendor.glob(pattern), default=None) or fail(f"no crate has {pattern}; update the lists in this script")


def compiled_crates():
    """Returns the directory names of the crates that the daemon, the manual and the tests need."""
    tree = cargo("tree", "--workspace", "--prefix=none", *(f"--target={target}" for target in TARGETS))
    return {f"{name}-{version}" for name, version in re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE)}


def remove_code(crate):
    """Keeps the manifest, because cargo reads that of every crate in Cargo.lock."""
    for path in list(crate.iterdir()):
        if path.is_dir():
            shutil.rmtree(path)
        elif path.name not in ("Cargo.toml", ".cargo-checksum.json") and not LICENSE_FILE.match(path.name):
            path.unlink()


def update_checksums(crate):
    """Drops the checksums of removed files. cargo still verifies the others."""
    path = crate / ".cargo-checksum.json"
    checksums = json.loads(path.read_bytes())
    checksums["files"] = {name: digest for name, digest in checksums["files"].items() if (crate / name).exists()}
    path.write_text(json.dumps(checksums, sort_keys=True))


def prune(vendor):
    for pattern in OMITTED_DIRECTORIES:
        shutil.rmtree(find(vendor, pattern))
    compiled = compiled_crates()
    for crate in vendor.iterdir():
        if crate.name not in compiled:
            remove_code(crate)
        update_checksums(crate)
        if crate.name not in compiled:
            # cargo rejects a package without a target.
            (crate / "src").mkdir()
            (crate / "src/lib.rs").touch()


def chosen_license(package):
    chosen = []
    for term in (package["license"] or "").split(" AND "):
        offered = re.split(" OR |/", term.strip("()"))
        allowed = [name for name in LICENSES if name in offered]
        if not allowed:
            fail(f"{package['name']} has the license {package['license']}; update the lists in this script")
        chosen.append(allowed[0])
    return " and ".join(chosen)


def copyright_holders(directory):
    holders = set()
    for path in directory.iterdir():
        if path.is_file() and LICENSE_FILE.match(path.name):
            holders.update(line.strip() for line in COPYRIGHT_LINE.findall(path.read_text("utf-8", "replace")))
    return sorted(holders)


def print_files(directory, holders, license_name):
    print(f"\nFiles: vendor/{directory}/*")
    print("Copyright:", "\n ".join(holders))
    print("License:", license_name)


def print_copyright(vendor):
    for package in json.loads(cargo("metadata", "--all-features", "--format-version=1"))["packages"]:
        if package["source"]:
            crate = vendor / f"{package['name']}-{package['version']}"
            holders = copyright_holders(crate) or package["authors"] or [f"the authors of {package['name']}"]
            print_files(crate.name, holders, chosen_license(package))
            print(f"Comment: The crate is offered under {package['license']}.")
    for pattern, name in EMBEDDED_WORKS.items():
        directory = find(vendor, pattern)
        print_files(directory.relative_to(vendor), copyright_holders(directory), name)
    for name, pattern in LICENSE_TEXTS.items():
        print(f"\nLicense: {name}")
        for line in find(vendor, pattern).read_text("utf-8").strip().splitlines():
            print("", line.rstrip() or ".")


def main():
    if len(sys.argv) != 2:
        fail("usage, in the root of the repository: packaging/source/vendor.py TREE")
    tree = Path(sys.argv[1])
    vendor = tree / "vendor"
    sys.stdout.reconfigure(encoding="utf-8")
    # packaging/notices.sh finds a crate by the version in its directory name.
    cargo("vendor", "--versioned-dirs", "--respect-source-config", vendor)
    (tree / ".cargo").mkdir()
    (tree / ".cargo/config.toml").write_text(CARGO_CONFIGURATION)
    prune(vendor)
    print_copyright(vendor)


if __name__ == "__main__":
    main()
