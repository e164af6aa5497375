#!/bin/bash
# Prints the licences and copyright notices of everything that is compiled into vrrpd: the crates of Cargo.lock for this
# target, and Rust's standard library. Each distinct text is printed once, below the names of all its users. Files given
# as arguments, such as copied libraries, add the licences of the system packages that own them.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() { printf 'packaging/notices.sh: %s\n' "$*" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# take NAME FILE...: records that NAME uses these licence texts, which are identified by their content.
take() {
    local name=$1 file sum
    shift
    for file; do
        sum=$(tr -d '[:space:]' < "$file" | sha256sum | cut -d' ' -f1)
        [ -e "$work/$sum.text" ] || { cp "$file" "$work/$sum.text" && echo "$sum" >> "$work/order"; }
        echo "$name" >> "$work/$sum.names"
    done
}

# Find the source directory of each package. cargo prints its metadata as one line.
machine=$(rustc -vV | sed -n 's/^host: //p')
cargo metadata --locked --format-version 1 --filter-platform "$machine" | grep -o '"manifest_path":"[^"]*"' |
    cut -d'"' -f4 > "$work/manifests"
cargo tree --locked -p vrrpd --prefix none --no-dedupe --edges normal,no-proc-macro --format '{p}|{l}' | sort -u > "$work/crates"
while IFS='|' read -r package licence; do
    read -r name version _ <<< "$package"
    [[ $name != vrrpd && $name != vrrpd-* ]] || continue
    manifest=$(grep -F -m 1 "/$name-${version#v}/Cargo.toml" "$work/manifests") || fail "cannot find the sources of $name $version"
    mapfile -t texts < <(find "${manifest%/*}" -maxdepth 1 -type f -regextype posix-extended \
        -iregex '.*/(licen[cs]e|copying|copyright|notice|unlicense)[^/]*' | sort)
    [ ${#texts[@]} -gt 0 ] || fail "$name $version ($licence) has no license file in its sources"
    take "$name ${version#v} ($licence)" "${texts[@]}"
done < "$work/crates"

# A distribution's compiler may lack this page. Apache-2.0, which is included anyway, then covers the standard library.
page=$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
if [ -e "$page" ]; then
    sed -e 's/<[^>]*>//g' -e 's/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&#39;/'"'"'/g; s/&amp;/\&/g' "$page" |
        cat -s > "$work/rust"
    take "The standard library of $(rustc --version | cut -d' ' -f1,2) (MIT OR Apache-2.0)" "$work/rust"
fi

for file; do
    file=$(realpath "$file")
    if owner=$(dpkg-query -S "$file" 2> /dev/null || dpkg-query -S "${file#/usr}" 2> /dev/null); then
        owner=${owner%%:*}
        texts=("/usr/share/doc/$owner/copyright")
        owner=$(dpkg-query -W -f '${Package} ${Version}\n' "$owner" | head -1)
        # Debian's copyright file refers to the common licences instead of quoting them.
        mapfile -t -O 1 texts < <(grep -o '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "${texts[0]}" | sort -u)
    elif owner=$(rpm -qf --qf '%{NAME}' "$file" 2> /dev/null); then
        mapfile -t texts < <(rpm -q --licensefiles "$owner")
        owner=$(rpm -q "$owner")
    else
        fail "$file belongs to no package, so its license is unknown"
    fi
    take "$file of $owner, whose sources are available from $(. /etc/os-release && echo "$PRETTY_NAME")" "${texts[@]}"
done

printf 'vrrpd is licensed under the Apache License 2.0. It includes third-party software under the licenses below.\n'
while read -r sum; do
    printf '\n%s\n' "$(printf '=%.0s' {1..100})"
    sort -u "$work/$sum.names"
    printf '\n'
    cat "$work/$sum.text"
done < "$work/order"
