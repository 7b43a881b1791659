# Packages for the servers of yum.postgresql.org, with that repository's names and macros:
#
#	make dist
#	rpmbuild -bb -D 'pgmajorversion 17' -D "_sourcedir $PWD" rpm/risk_alert.spec
#
# Define pginstdir for a server in another place.  Building the console downloads what
# console/web/package-lock.json names; "--without console" leaves it out.

%global sname risk_alert
%{!?pgmajorversion:%global pgmajorversion 18}
%{!?pginstdir:%global pginstdir /usr/pgsql-%{pgmajorversion}}
%bcond_without console

# This file is also read before the build dependencies are installed, so each value has a default
%global pg_config %{pginstdir}/bin/pg_config
%global pglibdir %(%{pg_config} --pkglibdir 2>/dev/null || echo %{pginstdir}/lib)
%global pgsharedir %(%{pg_config} --sharedir 2>/dev/null || echo %{pginstdir}/share)
%global pgbuiltwith %(%{pg_config} --version 2>/dev/null | cut -d' ' -f2 | grep -Eo '^[0-9.]+' || echo %{pgmajorversion})

# PGXS adds the server's library directory as a run path, which this check would reject
%global __brp_check_rpaths %{nil}

%global services risk-alert-api.service risk-alert-console.service risk-alert-deliver.service

Name:		%{sname}_%{pgmajorversion}
Version:	0.7
Release:	1%{?dist}
Summary:	Real-time risk control inside PostgreSQL
License:	PostgreSQL
Source0:	%{sname}-%{version}.tar.gz

BuildRequires:	gcc make hiredis-devel libicu-devel openssl-devel
BuildRequires:	postgresql%{pgmajorversion}-devel >= 15.4
# The library may use symbols that earlier minor versions lack
Requires:	postgresql%{pgmajorversion}-server >= %{pgbuiltwith}

%description
risk_alert watches tables where payments, log-ins or orders arrive. Features
are SQL window aggregates over the latest events of a card, an account or a
device, rules are SQL expressions over them, and alerts appear milliseconds
after COMMIT.

The library has to be named in the server's shared_preload_libraries.

%if %{with console}
%package -n risk-alert-console
Summary:	Web console, HTTP API and alert delivery for risk_alert
BuildRequires:	jansson-devel libcurl-devel libmicrohttpd-devel systemd-rpm-macros zlib-devel
BuildRequires:	nodejs >= 1:26, npm
Requires(post):	systemd
Recommends:	ca-certificates

%description -n risk-alert-console
In this console, analysts work on the alerts of risk_alert, and test and approve
changes of its rules. The same program serves the HTTP API, delivers alerts to
webhooks, Slack and e-mail, and loads sanctions lists. The licences of the
JavaScript libraries and fonts that it contains are in licenses.txt.
%endif

%prep
%setup -q -n %{sname}-%{version}

%build
%make_build PG_CONFIG=%{pg_config} with_llvm=no
%if %{with console}
%set_build_flags
%make_build PG_CONFIG=%{pg_config} -C console
%endif

%install
%make_install PG_CONFIG=%{pg_config} with_llvm=no
%if %{with console}
%make_install PG_CONFIG=%{pg_config} -C console prefix=%{_prefix}
for service in %{services}; do
	install -D -m 644 debian/risk-alert-console.$service %{buildroot}%{_prefix}/lib/systemd/system/$service
done
install -D -m 644 debian/risk-alert-console.sysusers %{buildroot}%{_prefix}/lib/sysusers.d/risk-alert-console.conf
install -D -m 644 -t %{buildroot}%{_sysconfdir}/risk-alert-console debian/api.conf debian/serve.conf

%post -n risk-alert-console
systemd-sysusers risk-alert-console.conf
%{?systemd_post:%systemd_post %{services}}

%preun -n risk-alert-console
%{?systemd_preun:%systemd_preun %{services}}

%postun -n risk-alert-console
%{?systemd_postun_with_restart:%systemd_postun_with_restart %{services}}

%files -n risk-alert-console
%license LICENSE console/web/dist/licenses.txt
%doc console/deliver/deliver.conf.example
%dir %{_sysconfdir}/risk-alert-console
%config(noreplace) %{_sysconfdir}/risk-alert-console/*.conf
%{_bindir}/risk-alert-console
%{_mandir}/man1/risk-alert-console.1*
%{_prefix}/lib/systemd/system/risk-alert-*.service
%{_prefix}/lib/sysusers.d/risk-alert-console.conf
%endif

%preun
# As debian/extension.prerm.in
[ "$1" -eq 0 ] || exit 0
for process in /proc/[0-9]*; do
	if grep -qsF %{pglibdir}/%{sname}.so "$process/maps" && [ "$process/root" -ef / ]; then
		echo "risk_alert is in use by process ${process#/proc/}, and writes to watched tables would fail without it."
		echo 'Stop PostgreSQL %{pgmajorversion} first, or follow "Removing" in doc/installation.md.'
		exit 1
	fi >&2
done

%files
%license LICENSE
%doc CHANGELOG.md README.md SECURITY.md doc monitoring
%{pglibdir}/%{sname}*.so
%{pglibdir}/%{sname}/
%{pgsharedir}/extension/%{sname}--*.sql
%{pgsharedir}/extension/%{sname}.control
%{pgsharedir}/%{sname}/

%changelog
* Fri Jan 08 2027 risk_alert developers <noreply@risk-alert.invalid> - 0.7-1
- New upstream version; see CHANGELOG.md.

* Sun Jan 03 2027 risk_alert developers <noreply@risk-alert.invalid> - 0.6-1
- New upstream version; see CHANGELOG.md.

* Sat Jan 02 2027 risk_alert developers <noreply@risk-alert.invalid> - 0.5-1
- New upstream version; see CHANGELOG.md.

* Wed Dec 30 2026 risk_alert developers <noreply@risk-alert.invalid> - 0.4-1
- First RPM packages; see CHANGELOG.md.
