#!/bin/bash
# Makes systemd-resolved search the hostname's domain, so that short names resolve: search-domain.sh ROOT
set -euo pipefail
cd "$1"

drop_in=run/systemd/resolved.conf.d/cryptoserve-search.conf
domain=$(sed -n '/^#/!s/^[^.]*\.//p' etc/hostname)

if [[ -n $domain ]]; then
	mkdir -p "${drop_in%/*}"
	printf '[Resolve]\nDomains=%s\n' "$domain" >$drop_in
else
	rm -f $drop_in
fi

systemctl try-reload-or-restart systemd-resolved
