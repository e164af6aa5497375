# Prepares the Debian and RPM recipes, for both binary and source packages. Needs `version` and SOURCE_DATE_EPOCH.
# shellcheck shell=bash disable=SC2154

maintainer() {
    sed -n 's/^Maintainer: //p' packaging/debian/control
}

# Prints an archive of the working tree, in the directory vrrpd-VERSION. Unlike the source archive, it needs neither Git
# nor vendored crates, and keeps the modification times, by which cargo decides what to compile again.
write_working_tree() {
    local members=(Cargo.toml Cargo.lock LICENSE README.md keepalived.conf.example docs examples packaging src tests) name
    for name in .cargo vendor; do
        [ ! -d "$name" ] || members+=("$name")
    done
    tar --exclude-caches-all --transform "s|^|vrrpd-$version/|S" -cf - "${members[@]}"
}

# add_debian_directory TREE: makes a copy of the sources ready for dpkg-buildpackage.
add_debian_directory() {
    local debian=$1/debian
    cp -r packaging/debian "$debian"
    rm "$debian/build.sh"
    cp packaging/systemd/vrrpd.service "$debian/"
    cat > "$debian/changelog" << END
vrrpd ($version-1) unstable; urgency=medium

  * See /usr/share/doc/vrrpd/docs/CHANGELOG.md.

 -- $(maintainer)  $(LC_ALL=C date -R -u -d "@$SOURCE_DATE_EPOCH")
END
    chmod -R u=rwX,go=rX "$debian"
}

# Prints the Provides tags by which RPM distributions find the packages that contain a vulnerable crate.
bundled_crates() {
    cargo tree --locked -p vrrpd --target={x86_64,aarch64}-unknown-linux-gnu --prefix none --edges normal,no-proc-macro |
        awk 'NF && $1 !~ /^vrrpd/ { gsub("-", "~", $2); print "Provides: bundled(crate(" $1 ")) = " substr($2, 2) }' |
        LC_ALL=C sort -u
}

# write_spec FILE: prints a spec with its placeholders replaced.
write_spec() {
    local spec crates
    spec=$(< "$1")
    if [[ $spec == *@BUNDLED_CRATES@* ]]; then
        crates=$(bundled_crates)
        spec=${spec//@BUNDLED_CRATES@/"$crates"}
    fi
    spec=${spec//@VERSION@/"$version"}
    spec=${spec//@MAINTAINER@/"$(maintainer)"}
    echo "${spec//@DATE@/"$(LC_ALL=C date -u -d "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')"}"
}

# Runs rpmbuild so that the names and contents of the packages do not depend on the host or the time. It ignores
# BuildRequires, because rpm knows neither rustup's compiler nor Debian's packages.
reproducible_rpmbuild() {
    rpmbuild --quiet --nodeps \
        --define "dist %{nil}" \
        --define "use_source_date_epoch_as_buildtime 1" \
        --define "clamp_mtime_to_source_date_epoch 1" \
        --define "build_mtime_policy clamp_to_source_date_epoch" \
        --define "_buildhost localhost" \
        "$@"
}
