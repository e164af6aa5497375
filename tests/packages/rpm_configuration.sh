#!/bin/bash
# Checks that no RPM transaction moves or changes keepalived's edited files. Needs root; tests/packages/run.sh calls it.
#
#   tests/packages/rpm_configuration.sh DIRECTORY    # the output of packaging/rpm/build.sh
set -euo pipefail
rpms=$(realpath -e "${1:?the directory with the RPMs is missing}")
cd "$(dirname "$0")/../.."
. tests/packages/checks.sh
. tests/packages/root.sh

tests/setup/install-packages.sh mmdebstrap rpm python3-rpm binutils
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
edited=("$work"/root/etc/{keepalived/keepalived.conf,sysconfig/keepalived})
current=("$rpms"/vrrpd-[0-9]*."$HOSTTYPE".rpm "$rpms"/vrrpd-keepalived-*.rpm)
released=("$work"/RPMS/vrrpd{,-keepalived}-0.rpm)

build() { rpmbuild -bb --quiet -D "_topdir $work" -D '_rpmfilename %%{NAME}-%%{RELEASE}.rpm' "$@"; }

# Builds the spec of 0.9.0, which does not own the files. Only its file lists and scriptlets matter, so the binary and the
# manual are placeholders. Release 0 makes it older than the current packages even if they have the same version.
build_released() {
    local tree=$work/released
    mkdir -p "$tree/manual"
    git archive 192e8d42 packaging docs/man LICENSE | tar -C "$tree" -xf -
    sed -i 's/^Release: 1/Release: 0/' "$tree/packaging/rpm/vrrpd.spec"
    build "$tree/packaging/rpm/vrrpd.spec" -D "version_of_vrrpd 0.9.0" -D "sources $tree" -D "binutils %{nil}" \
        -D "program /bin/true" -D "notices $tree/LICENSE" -D "manual $tree/manual" \
        -D "unit_for_keepalived $PWD/packaging/rpm/keepalived.service"
}

run_rpm() { packaged "${options[@]}" "$@"; }
swap() { tests/packages/rpm_swap.py --root "$work/root" "${options[@]}" "$@"; }
describe_files() { stat -c '%N %i %a %u' "${edited[@]}" && cat "${edited[@]}"; }
leaves_files() { "$@" && is "$(describe_files)" "$expected"; }
# keeps TRANSACTION COMMAND...
keeps() { check "the files stay at $1" leaves_files "${@:2}"; }

edit_files() {
    echo '# edited' | tee "${edited[@]}" > /dev/null
    chmod 600 "${edited[@]}"
}

link_files() {
    edit_files
    local file
    for file in "${edited[@]}"; do
        mv "$file" "$file.site"
        ln -sr "$file.site" "$file"
    done
}

# transactions EDIT [--noscripts]: the function EDIT changes the files of the installed keepalived.
transactions() {
    echo "## $*"
    options=("${@:2}")
    rm -rf "$work"/root/{var/lib/rpm,etc/keepalived,etc/sysconfig}
    check "keepalived can be installed" run_rpm -i "$work/RPMS/keepalived-1.rpm"
    "$1"
    expected=$(describe_files)

    keeps "the swap to both packages" swap keepalived "${current[@]}"
    check "the keepalived command is vrrpd" test -L "$work/root/usr/sbin/keepalived"
    check "rpm finds nothing modified" run_rpm -V vrrpd vrrpd-keepalived
    keeps "a reinstallation" run_rpm --reinstall "${current[@]}"
    keeps "the swap back" swap vrrpd-keepalived "$work/RPMS/keepalived-1.rpm"
    check "the keepalived command is keepalived" grep -x '# revision 1' "$work/root/usr/sbin/keepalived"
    keeps "an upgrade of keepalived next to vrrpd" run_rpm -U "$work/RPMS/keepalived-2.rpm"
    keeps "a removal of vrrpd next to keepalived" run_rpm -e vrrpd
    keeps "an installation of vrrpd next to keepalived" run_rpm -i "${current[0]}"
    keeps "a removal of keepalived next to vrrpd" run_rpm -e keepalived
    keeps "an installation of vrrpd-keepalived" run_rpm -i "${current[1]}"

    keeps "a rollback to 0.9.0" run_rpm -U --oldpackage "${released[@]}"
    keeps "an upgrade from 0.9.0" run_rpm -U "${current[@]}"
    keeps "a second rollback" run_rpm -U --oldpackage "${released[@]}"
    keeps "the swap back from 0.9.0" swap vrrpd-keepalived "$work/RPMS/keepalived-2.rpm"
    keeps "the swap next to vrrpd 0.9.0" swap keepalived "${current[1]}"
    keeps "an upgrade of vrrpd alone" run_rpm -U "${current[0]}"

    echo '# edited' > "$work/root/etc/sysconfig/vrrpd"
    keeps "the removal of both packages" run_rpm -e vrrpd vrrpd-keepalived
    check "vrrpd's own options are saved" grep -x '# edited' "$work/root/etc/sysconfig/vrrpd.rpmsave"
}

build_released
build tests/packages/keepalived.spec -D "revision 1"
build tests/packages/keepalived.spec -D "revision 2"
debian
transactions edit_files
transactions edit_files --noscripts
transactions link_files
exit "$failed"
