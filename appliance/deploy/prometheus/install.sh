#!/bin/sh
# Adds the CryptoServe scrape job and alert rules to the Prometheus server of this host. Run it as root. It moves the
# bearer token out of its directory, which 'cryptoserve init' wrote. Running it again replaces the job's files.
set -eu
cd "$(dirname "$0")"
config=/etc/prometheus/prometheus.yml
files=/etc/prometheus/cryptoserve

fail() {
	echo "install.sh: $*" >&2
	exit 1
}

[ -w $config ] || fail "cannot write to $config; install Prometheus, and run this script as root"
command -v promtool >/dev/null || fail "promtool is missing; install it to have the new configuration checked"
account=$(systemctl show --property User --value prometheus)
install -d -m 755 $files
install -m 644 ca.pem rules.yml targets.yml $files
[ ! -e token ] || install -m 600 -o "${account:-root}" token $files

if ! grep -q "^[^#]*$files/" $config; then
	trap 'rm -f $config.new' EXIT
	cp -p $config $config.new
	# Put the entries of job.yml first in their lists, indented like the existing entries.
	awk '
		function add(indent, lines, n, i) {
			n = split(entries[open], lines, "\n")
			for (i = 1; i < n; i++) print indent lines[i]
			delete entries[open]
			open = ""
		}
		NR == FNR {
			if (/^[a-z_]+:$/) key = $1
			else if (key) entries[key] = entries[key] $0 "\n"
			next
		}
		open && !/^[ \t\r]*(#|$)/ { add(match($0, /^ *-/) ? substr($0, 1, RLENGTH - 1) : "  ") }
		{ print }
		/^[a-z_]+:[ \t\r]*(#|$)/ && $1 in entries { open = $1 }
		END {
			if (open) add("  ")
			for (key in entries) printf "%s\n%s", key, entries[key]
		}' job.yml $config >$config.new
	promtool check config $config.new >/dev/null ||
		fail "$config is unchanged; add the entries of job.yml to it yourself, then reload Prometheus"
	cp -p $config $config.before-cryptoserve
	cat $config.new >$config
fi
systemctl reload-or-restart prometheus
rm -f token
echo "Prometheus now scrapes the nodes in $files/targets.yml."
