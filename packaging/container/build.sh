#!/bin/bash
# Builds an OCI image from scratch, without a container engine: target/packages/vrrpd-VERSION.oci.tar, for `podman load`,
# `docker load` or `skopeo copy oci-archive:`. It contains the daemon and its libraries, but no shell. VRRPD names a
# prebuilt binary, and OUT another output directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin:/sbin
needs=("ldd (package libc-bin)" "ldconfig (package libc-bin)" "gzip (package gzip)" "strip (package binutils)")
. packaging/program.sh

root=$work/root
image=$work/image
mkdir -p "$root"/{dev,etc/keepalived,proc,run,sys,usr/sbin,usr/share/doc/vrrpd} "$image/blobs/sha256"
mkdir -m 1777 "$root/tmp"

install -m 755 "$program" "$root/usr/sbin/vrrpd"
# An image has no separate package for symbols, so keep the function names for backtraces.
strip --strip-debug "$root/usr/sbin/vrrpd"
ln -s vrrpd "$root/usr/sbin/keepalived"
cp LICENSE "$root/usr/share/doc/vrrpd/"
printf 'root:x:0:0:root:/:/none\nnobody:x:65534:65534:nobody:/:/none\n' > "$root/etc/passwd"
printf 'root:x:0:\nnogroup:x:65534:\n' > "$root/etc/group"
# https probes, SSL_GET and regex checks load these libraries at run time, and cannot run without them.
mapfile -t loaded < <(ldconfig -p | awk '/^\t(libssl\.so\.3|libpcre2-8\.so\.0) / && !known[$1]++ { print $NF }')
[ ${#loaded[@]} = 2 ] || { echo "$0: missing: libssl.so.3 or libpcre2-8.so.0 (packages libssl3t64, libpcre2-8-0)" >&2; exit 1; }
mapfile -t libraries < <({ printf '%s\n' "${loaded[@]}" && ldd "$program" "${loaded[@]}" | grep -o '^\s.*' | grep -o '/[^ ]*'; } | sort -u)
for library in "${libraries[@]}"; do
    install -D -m 755 "$library" "$root$library"
done
packaging/notices.sh "${libraries[@]}" | gzip -9n > "$root/usr/share/doc/vrrpd/notices.txt.gz"

# blob FILE TYPE: moves FILE into the image and prints its descriptor.
blob() {
    local digest size
    digest=$(sha256sum "$1" | cut -d' ' -f1)
    size=$(stat -c %s "$1")
    mv "$1" "$image/blobs/sha256/$digest"
    printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s}' "$2" "$digest" "$size"
}

tar_of() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$1" -cf "$2" .; }

tar_of "$root" "$work/layer"
content=$(sha256sum "$work/layer" | cut -d' ' -f1)
gzip -9n "$work/layer"
layer=$(blob "$work/layer.gz" layer.v1.tar+gzip)

case $(uname -m) in
    x86_64) machine=amd64 ;;
    aarch64) machine=arm64 ;;
    *) machine=$(uname -m) ;;
esac
# Only Docker uses Healthcheck; podman needs --health-cmd, and Kubernetes a livenessProbe.
cat > "$work/config" << END
{"created":"$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)","architecture":"$machine","os":"linux",
"config":{"Entrypoint":["/usr/sbin/vrrpd","--dont-fork","--log-console","--no-syslog"],"StopSignal":"SIGTERM",
"Healthcheck":{"Test":["CMD","/usr/sbin/vrrpd","--alive"],"Interval":10000000000,"Timeout":3000000000},
"Labels":{"org.opencontainers.image.title":"vrrpd","org.opencontainers.image.version":"$version",
"org.opencontainers.image.licenses":"Apache-2.0"}},
"rootfs":{"type":"layers","diff_ids":["sha256:$content"]}}
END
config=$(blob "$work/config" config.v1+json)
printf '{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":%s,"layers":[%s]}' \
    "$config" "$layer" > "$work/manifest"
manifest=$(blob "$work/manifest" manifest.v1+json)
printf '{"schemaVersion":2,"manifests":[%s,"annotations":{"org.opencontainers.image.ref.name":"vrrpd:%s"}}]}' \
    "${manifest%\}}" "$version" > "$image/index.json"
printf '{"imageLayoutVersion":"1.0.0"}' > "$image/oci-layout"
tar_of "$image" "$out/vrrpd-$version.oci.tar"
ls "$out/vrrpd-$version.oci.tar"
