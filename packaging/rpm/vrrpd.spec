# packaging/recipes.sh fills in the version, the bundled crates and the changelog. packaging/contents.sh describes the
# environment variables VRRPD and PROFILE. In a cross build, the macro `binutils` is the prefix of strip and objcopy.

# This file splits off the symbols and compresses the manual pages, because each distribution's rpm does so differently.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
# With these defaults of RHEL and Fedora, rpm would discard the file list of vrrpd-debuginfo.
%global _debuginfo_subpackages 0
%global _debugsource_packages 0
# rpm on other distributions does not define these macros.
%{!?_unitdir: %global _unitdir /usr/lib/systemd/system}
%{!?_systemdgeneratordir: %global _systemdgeneratordir /usr/lib/systemd/system-generators}

Name: vrrpd
Version: @VERSION@
Release: 1%{?dist}
Summary: VRRP failover daemon that reads keepalived.conf
# vrrpd itself has the first license. notices.txt has those of each crate and of Rust's standard library.
License: Apache-2.0 AND MIT AND Unicode-3.0
# packaging/source/build.sh creates this archive, which includes the crates.
Source0: vrrpd-%{version}.tar.gz
ExclusiveArch: x86_64 aarch64

BuildRequires: binutils
BuildRequires: cargo >= 1.89
BuildRequires: gcc
BuildRequires: pkgconfig
BuildRequires: pkgconfig(libpcre2-8)
BuildRequires: pkgconfig(openssl)
BuildRequires: rust >= 1.89
# rpmbuild derives the dependencies on libraries from the binary. create-user needs one of these packages.
Requires(post): (systemd or shadow-utils or shadow)
Requires(post): grep
@BUNDLED_CRATES@

%description
vrrpd moves virtual IP addresses from a failed node to a healthy one. It
implements VRRP versions 2 and 3, and is a drop-in replacement for keepalived,
with the same configuration file, options, signals and notify scripts.

%package keepalived
Summary: keepalived compatibility package for vrrpd
BuildArch: noarch
# Any version, so that vrrpd can be downgraded alone.
Requires: vrrpd
Provides: keepalived = 2.4.3
Conflicts: keepalived

%description keepalived
Provides the keepalived command and keepalived.service, both of which run
vrrpd. The configuration in /etc/keepalived is kept.

%package debuginfo
Summary: Debug symbols for vrrpd
AutoReqProv: no

%description debuginfo
Function names and line numbers for backtraces and profiles of vrrpd.

%prep
%setup -q

%build
export CARGO_BUILD_JOBS=${CARGO_BUILD_JOBS:-${RPM_BUILD_NCPUS:-default}}
packaging/contents.sh %{_target_cpu}-unknown-linux-gnu

%install
# The paths are literal because the units and scripts name them. On Fedora, the macro for /usr/sbin means /usr/bin.
program=target/contents/vrrpd
put() { install -D -m "$1" "$2" "%{buildroot}$3"; }
put 755 $program /usr/sbin/vrrpd
# Debuggers and Rust's backtraces find the symbols by the build ID.
symbols=/usr/lib/debug/.build-id/$(LC_ALL=C readelf -n $program | sed -n 's|.*Build ID: \(..\)|\1/|p').debug
put 644 $program $symbols
%{?binutils}objcopy --only-keep-debug --compress-debug-sections %{buildroot}$symbols
%{?binutils}strip %{buildroot}/usr/sbin/vrrpd
put 755 packaging/upgrade-service /usr/lib/vrrpd/upgrade-service
put 755 packaging/create-user /usr/lib/vrrpd/create-user
put 644 packaging/systemd/vrrpd.sysusers /usr/lib/sysusers.d/vrrpd.conf
put 644 packaging/systemd/strict.conf /usr/share/vrrpd/strict.conf
put 644 packaging/systemd/vrrpd.service %{_unitdir}/vrrpd.service
put 644 packaging/rpm/keepalived.service %{_unitdir}/keepalived.service
put 644 packaging/systemd/zzz-vrrpd-stop.conf %{_unitdir}/keepalived.service.d/zzz-vrrpd-stop.conf
put 755 packaging/systemd/vrrpd-keepalived-generator %{_systemdgeneratordir}/vrrpd-keepalived-generator
put 644 packaging/debian/vrrpd.default /etc/sysconfig/vrrpd
for page in docs/man/*; do
    put 644 $page %{_mandir}/man${page##*.}/${page##*/}
done
put 644 packaging/completions/vrrpd.bash /usr/share/bash-completion/completions/vrrpd
put 644 packaging/completions/_vrrpd /usr/share/zsh/site-functions/_vrrpd
put 644 packaging/completions/vrrpd.fish /usr/share/fish/vendor_completions.d/vrrpd.fish
put 644 packaging/debian/vrrpd-bus.conf /usr/share/dbus-1/system.d/vrrpd-bus.conf
put 644 LICENSE /usr/share/licenses/vrrpd/LICENSE
put 644 target/contents/notices.txt /usr/share/licenses/vrrpd/notices.txt
mkdir -p %{buildroot}/usr/share/doc
cp -r target/contents/manual %{buildroot}/usr/share/doc/vrrpd
ln -sf ../../licenses/vrrpd/LICENSE ../../licenses/vrrpd/notices.txt %{buildroot}/usr/share/doc/vrrpd/
chmod -R u=rwX,go=rX %{buildroot}/usr/share/doc/vrrpd
put 644 /dev/null /etc/keepalived/keepalived.conf
put 644 /dev/null /etc/sysconfig/keepalived
gzip -9n %{buildroot}%{_mandir}/man*/*
ln -s vrrpd %{buildroot}/usr/sbin/keepalived
mkdir -p %{buildroot}/usr/bin %{buildroot}%{_mandir}/man1
ln -s ../sbin/vrrpd %{buildroot}/usr/bin/genhash
ln -s ../man8/vrrpd.8.gz %{buildroot}%{_mandir}/man1/genhash.1.gz
ln -s vrrpd.8.gz %{buildroot}%{_mandir}/man8/keepalived.8.gz
ln -s vrrpd.conf.5.gz %{buildroot}%{_mandir}/man5/keepalived.conf.5.gz

%files
%dir /etc/keepalived
# Removing keepalived renames its edited files to .rpmsave unless another package owns them. rpm never writes, renames or
# deletes a ghost configuration file.
%ghost %config(noreplace) %verify(not mode user group) /etc/keepalived/keepalived.conf
%ghost %config(noreplace) %verify(not mode user group) /etc/sysconfig/keepalived
%config(noreplace) /etc/sysconfig/vrrpd
/usr/sbin/vrrpd
/usr/lib/vrrpd
/usr/lib/sysusers.d/vrrpd.conf
/usr/share/vrrpd
%{_unitdir}/vrrpd.service
%{_mandir}/man8/vrrpd.8.gz
%{_mandir}/man5/vrrpd.conf.5.gz
%{_mandir}/man7/vrrpd-*.7.gz
/usr/share/bash-completion/completions/vrrpd
/usr/share/zsh/site-functions/_vrrpd
/usr/share/fish/vendor_completions.d/vrrpd.fish
/usr/share/dbus-1/system.d/vrrpd-bus.conf
%license /usr/share/licenses/vrrpd
%doc /usr/share/doc/vrrpd

%files debuginfo
/usr/lib/debug

%files keepalived
/usr/sbin/keepalived
/usr/bin/genhash
%{_unitdir}/keepalived.service
%{_unitdir}/keepalived.service.d
%{_systemdgeneratordir}/vrrpd-keepalived-generator
%{_mandir}/man1/genhash.1.gz
%{_mandir}/man8/keepalived.8.gz
%{_mandir}/man5/keepalived.conf.5.gz

# Following the convention of RPM distributions, installing the package starts nothing.
%post
/usr/lib/vrrpd/create-user
systemctl daemon-reload > /dev/null 2>&1 || :

%preun
[ "$1" -ne 0 ] || systemctl disable --now vrrpd.service > /dev/null 2>&1 || :

%postun
systemctl daemon-reload > /dev/null 2>&1 || :

%post keepalived
systemctl daemon-reload > /dev/null 2>&1 || :

%preun keepalived
[ "$1" -ne 0 ] || systemctl disable --now keepalived.service > /dev/null 2>&1 || :

%postun keepalived
systemctl daemon-reload > /dev/null 2>&1 || :

# Upgrade the running daemon once all files are in place. keepalived.service runs this package's binary too.
%posttrans
/usr/lib/vrrpd/upgrade-service vrrpd.service || :
[ "$(readlink /usr/sbin/keepalived)" != vrrpd ] || /usr/lib/vrrpd/upgrade-service keepalived.service || :

%changelog
* @DATE@ @MAINTAINER@ - @VERSION@-1
- See /usr/share/doc/vrrpd/docs/CHANGELOG.md.
