# packaging/recipes.sh fills in the version and the changelog.
%global module /usr/share/selinux/packages/targeted/vrrpd.cil
# The paths that the module labels, and those that only a confined daemon creates with keepalived's label.
%global paths /usr/sbin/vrrpd /var/lib/vrrpd /run/vrrpd /run/keepalived* /run/vrrp.pid* /run/checkers.pid* /run/bfd.pid

Name: vrrpd-selinux
Version: @VERSION@
Release: 1%{?dist}
Summary: SELinux policy module for vrrpd
License: Apache-2.0
Group: System Environment/Base
Source0: vrrpd.cil
Source1: LICENSE
BuildArch: noarch
Requires: selinux-policy-targeted
Requires(posttrans): policycoreutils, procps-ng, grep, /usr/sbin/selinuxenabled
Requires(postun): policycoreutils, procps-ng, grep, /usr/sbin/selinuxenabled

%description
Runs vrrpd in keepalived's domain of the targeted policy of RHEL 9, and lets
NRPE, the Zabbix agent and snmpd query its status.

%prep

%build

# Unlike the macros, these variables keep the build directory out of the source package's header.
%install
cd "$RPM_SOURCE_DIR"
install -D -m 644 vrrpd.cil "$RPM_BUILD_ROOT%{module}"
install -D -m 644 LICENSE "$RPM_BUILD_ROOT/usr/share/licenses/%{name}/LICENSE"

%files
%{module}
%license /usr/share/licenses/%{name}

# The same transaction may install vrrpd after this package, so the labels are set at its end.
# semodule loads the new policy only if SELinux is enabled and the targeted policy is in use.
%posttrans
if ! semodule -s targeted -X 200 -i %{module}; then
    echo "%{name}: cannot load the module; fix the error above and reinstall the package" >&2
    exit 1
fi
selinuxenabled || exit 0
if ! restorecon -iR %{paths}; then
    echo "%{name}: cannot relabel; run: restorecon -iR %{paths}" >&2
    exit 1
fi
if ps -o label= -C vrrpd,keepalived | grep -qv :keepalived_t:; then
    echo "%{name}: the running daemon stays unconfined until it is restarted"
fi

%postun
[ "$1" -eq 0 ] || exit 0
# A process keeps its domain, in which vrrpd does not work without the module. keepalived itself does not need it.
for pid in $(ps -o pid= -C vrrpd,keepalived); do
    ps -o label= -p "$pid" | grep -q :keepalived_t: || continue
    [ "$(readlink "/proc/$pid/exe")" != /usr/sbin/keepalived ] || continue
    echo "%{name}: the module stays loaded, because a running daemon needs it. Stop the daemon, then run:" >&2
    echo "  semodule -X 200 -r vrrpd && restorecon -iR %{paths}" >&2
    exit 0
done
if ! semodule -s targeted -X 200 -r vrrpd; then
    echo "%{name}: cannot remove the module; fix the error above and run: semodule -X 200 -r vrrpd" >&2
    exit 1
fi
selinuxenabled || exit 0
if ! restorecon -iR %{paths}; then
    echo "%{name}: cannot relabel; run: restorecon -iR %{paths}" >&2
    exit 1
fi

%changelog
* @DATE@ @MAINTAINER@ - @VERSION@-1
- See /usr/share/doc/vrrpd/docs/CHANGELOG.md.
