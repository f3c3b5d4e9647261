#!/usr/bin/env bash
# Compiles the PKCS#11 library: tools/cryptoserve-pkcs11/module/build.sh OUTPUT [COMPILER FLAG...]
#
# The library runs the program cryptoserve-pkcs11 in its own directory, or else the one in HELPER_DIRECTORY. To change
# that directory, pass -DHELPER_DIRECTORY='"/path"'. It needs glibc 2.34 or later.
set -euo pipefail
output=$(realpath -m "$1")
shift
cd "$(dirname "${BASH_SOURCE[0]}")"

go=${GO:-go}
"$go" mod download github.com/miekg/pkcs11
headers=$("$go" list -m -f '{{.Dir}}' github.com/miekg/pkcs11)
IFS=. read -r major minor _ < <(sed -n 's/^const Version = "\(.*\)"$/\1/p' ../../../appliance/release/release.go)

mkdir -p "$(dirname "$output")"
# -Bsymbolic keeps the function table from resolving to the C_ functions of another module in the same process.
exec "${CC:-gcc}" -std=gnu11 -O2 -Wall -Wextra -Wformat=2 -Wshadow -D_GNU_SOURCE -isystem "$headers" \
	-DVERSION_MAJOR="$major" -DVERSION_MINOR="$minor" \
	-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong -fstack-clash-protection \
	-shared -fPIC -fvisibility=hidden -Wl,-Bsymbolic,-z,relro,-z,now,-z,noexecstack,-soname,libcryptoserve-pkcs11.so \
	"$@" -o "$output" ./*.c
