#!/bin/sh
# Installs the Debian packages that the tests need: servers, and a C compiler for the race
# detector. The argument "long" adds the model checker and a browser. Root or sudo is required
# only if something is missing.
set -eu

missing=
need() { # package, then what it provides: a program or an absolute path with wildcards
	package=$1
	shift
	for provides in "$@"; do
		command -v "$provides" >/dev/null 2>&1 && return
		for path in $provides; do
			# A bare name could match a directory of the repository.
			case $path in /*) [ -e "$path" ] && return ;; esac
		done
	done
	missing="$missing $package"
}
need make make
need ca-certificates /etc/ssl/certs/ca-certificates.crt # for Go's modules
need gcc gcc
need libc6-dev /usr/include/stdio.h /usr/lib/*/crt1.o
need redis-server redis-server
need etcd-server etcd
need postgresql postgres '/usr/lib/postgresql/*/bin/postgres'
need mariadb-server mariadbd /usr/sbin/mariadbd
need pgbouncer pgbouncer
need sqlite3 sqlite3
need procps ps
if [ "${1:-}" = long ]; then
	need spin spin
	need chromium chromium
fi

sh "$(dirname "$0")/consul.sh"

[ -n "$missing" ] || exit 0
if ! command -v apt-get >/dev/null; then
	echo "these packages are missing, and there is no apt-get to install them:$missing" >&2
	exit 1
fi
as_root=
if [ "$(id -u)" -ne 0 ]; then
	as_root=sudo
fi
echo "installing:$missing"
# Keep the packages from starting their servers on the default ports.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
	printf '#!/bin/sh\nexit 101\n' | $as_root tee $policy >/dev/null
	$as_root chmod +x $policy
	trap '$as_root rm -f $policy' EXIT
fi
$as_root env DEBIAN_FRONTEND=noninteractive sh -c "apt-get update -q && apt-get install -q -y --no-install-recommends $missing"
