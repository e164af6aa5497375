# A stand-in for a distribution's keepalived package, with the files that matter when it is replaced.
%global __os_install_post %{nil}

Name: keepalived
Version: 2.2.8
Release: %{revision}
Summary: Stand-in for keepalived
License: Apache-2.0
BuildArch: noarch

%description
Each revision has other contents.

%install
for file in /etc/keepalived/keepalived.conf /etc/sysconfig/keepalived /usr/sbin/keepalived; do
    echo "# revision %{revision}" | install -D -m 644 /dev/stdin %{buildroot}$file
done

%files
%dir /etc/keepalived
%config(noreplace) /etc/keepalived/keepalived.conf
%config(noreplace) /etc/sysconfig/keepalived
/usr/sbin/keepalived
