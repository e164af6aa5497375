#!/bin/bash
# Builds an OCI image from scratch, without a container engine: target/packages/vrrpd-VERSION-ARCH.oci.tar, for
# `podman load`, `docker load` or `skopeo copy oci-archive:`. It contains the static binary, but no shell. ARCH is amd64,
# arm64 or armhf; packaging/program.sh describes the other variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
needs=("gzip (package gzip)")
libc=musl
. packaging/program.sh

root=$work/root
image=$work/image
mkdir -p "$root"/{dev,etc/keepalived,proc,run,sys,usr/sbin,usr/share/doc/vrrpd} "$image/blobs/sha256"
mkdir -m 1777 "$root/tmp"

install_program "$root/usr/sbin/vrrpd"
ln -s vrrpd "$root/usr/sbin/keepalived"
install -m 644 LICENSE "$root/usr/share/doc/vrrpd/"
# The host sees this ID too. It is outside the ranges that useradd and systemd allocate from, and within the 65,536 IDs
# that a user namespace normally maps. The Containerfile has the same ID.
id=61112
printf '%s\n' root:x:0:0:root:/:/none "vrrpd:x:$id:$id:vrrpd:/:/none" nobody:x:65534:65534:nobody:/:/none > "$root/etc/passwd"
printf '%s\n' root:x:0: "vrrpd:x:$id:" nogroup:x:65534: > "$root/etc/group"
packaging/notices.sh "$target" "$program" | gzip -9n > "$root/usr/share/doc/vrrpd/notices.txt.gz"

# blob FILE TYPE: moves FILE into the image and prints its descriptor.
blob() {
    local digest size
    digest=$(sha256sum "$1" | cut -d' ' -f1)
    size=$(stat -c %s "$1")
    mv "$1" "$image/blobs/sha256/$digest"
    printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s}' "$2" "$digest" "$size"
}

# blob_path DESCRIPTOR: prints the path of a blob in the image.
blob_path() {
    local digest=${1#*sha256:}
    echo "blobs/sha256/${digest%%\"*}"
}

write_tar "$root" . > "$work/layer"
content=$(sha256sum "$work/layer" | cut -d' ' -f1)
gzip -9n "$work/layer"
layer=$(blob "$work/layer.gz" layer.v1.tar+gzip)

platform="\"architecture\":\"$arch\""
[ "$arch" != armhf ] || platform='"architecture":"arm","variant":"v7"'
# Only Docker uses Healthcheck; podman needs --health-cmd, and Kubernetes a livenessProbe.
cat > "$work/config" << END
{"created":"$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)",$platform,"os":"linux",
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
# The kubelet finds only a qualified name, which containerd takes from its own annotation. A second entry for that name
# would make skopeo reject the archive unless the user selects an image.
cat > "$image/index.json" << END
{"schemaVersion":2,"manifests":[${manifest%\}},"annotations":{
"org.opencontainers.image.ref.name":"vrrpd:$version","io.containerd.image.name":"localhost/vrrpd:$version"}}]}
END
printf '{"imageLayoutVersion":"1.0.0"}' > "$image/oci-layout"
# Docker's classic image store ignores the OCI index, and reads this file instead.
printf '[{"Config":"%s","RepoTags":["vrrpd:%s","localhost/vrrpd:%s"],"Layers":["%s"]}]' \
    "$(blob_path "$config")" "$version" "$version" "$(blob_path "$layer")" > "$image/manifest.json"
write_tar "$image" . > "$out/vrrpd-$version-$arch.oci.tar"
ls "$out/vrrpd-$version-$arch.oci.tar"
