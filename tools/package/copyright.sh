#!/usr/bin/env bash
# Prints the licenses of programs and of every linked module, each text once: tools/package/copyright.sh GO-PACKAGE...
set -euo pipefail
GO=${GO:-go}

declare -A users texts
add() { # NAME FILE
	local sum
	sum=$(sha256sum <"$2")
	[[ ${users[$sum]:-} == *"  $1"$'\n'* ]] || users[$sum]+="  $1"$'\n'
	texts[$sum]=$2
}

add "the standard library of Go, $("$GO" env GOVERSION)" "$("$GO" env GOROOT)/LICENSE"
while IFS=$'\t' read -r module top folder; do
	found=
	while :; do # parts of a module can have their own license
		for file in "$folder"/*; do
			[ -f "$file" ] || continue
			name=${file##*/}
			case ${name,,} in
			*.go) ;;
			licen[sc]e* | copying* | notice* | copyright*)
				add "$module" "$file"
				found=1
				;;
			esac
		done
		[ "$folder" != "$top" ] || break
		folder=${folder%/*}
	done
	if [ -z "$found" ]; then
		echo "copyright: $module has no license file" >&2
		exit 1
	fi
done < <("$GO" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}{{"\t"}}{{.Dir}}{{"\t"}}{{$.Dir}}{{end}}{{end}}' \
	"$@" | sort -u)

cat <<'EOF'
CryptoServe Appliance
Copyright 2026 the contributors of the CryptoServe Appliance
License: Apache-2.0, see /usr/share/common-licenses/Apache-2.0

The programs contain the modules below, each under the licence that follows its name.
EOF
for sum in "${!users[@]}"; do
	printf '%s\t%s\n' "${users[$sum]%%$'\n'*}" "$sum"
done | sort | while IFS=$'\t' read -r _ sum; do
	printf '\n%s\n%s\n' "-------------------------------------------------------------------------------" "${users[$sum]}"
	cat "${texts[$sum]}"
done
