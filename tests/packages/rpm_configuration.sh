#!/bin/bash
# Checks that no RPM transaction moves or changes keepalived's edited files. Needs root; tests/packages/run.sh calls it.
#
#   tests/packages/rpm_configuration.sh DIRECTORY    # the output of packaging/rpm/build.sh
set -euo pipefail
rpms=$(realpath -e "${1:?the directory with the RPMs is missing}")
cd "$(dirname "$0")/../.."
. tests/packages/checks.sh
. tests/packages/root.sh

tests/setup/install-packages.sh mmdebstrap rpm python3-rpm
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
edited=("$work"/root/etc/{keepalived/keepalived.conf,sysconfig/keepalived})
current=("$rpms"/vrrpd-[0-9]*."$HOSTTYPE".rpm "$rpms"/vrrpd-keepalived-*.rpm)

build() { rpmbuild -bb --quiet -D "_topdir $work" -D '_rpmfilename %%{NAME}-%%{RELEASE}.rpm' "$@"; }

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

    keeps "the swap back next to vrrpd" swap vrrpd-keepalived "$work/RPMS/keepalived-2.rpm"
    keeps "the swap next to vrrpd" swap keepalived "${current[1]}"

    echo '# edited' > "$work/root/etc/sysconfig/vrrpd"
    keeps "the removal of both packages" run_rpm -e vrrpd vrrpd-keepalived
    check "vrrpd's own options are saved" grep -x '# edited' "$work/root/etc/sysconfig/vrrpd.rpmsave"
}

build tests/packages/keepalived.spec -D "revision 1"
build tests/packages/keepalived.spec -D "revision 2"
debian
transactions edit_files
transactions edit_files --noscripts
transactions link_files
exit "$failed"
