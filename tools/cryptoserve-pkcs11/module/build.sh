#!/usr/bin/env bash
# Compiles the PKCS#11 library: tools/cryptoserve-pkcs11/module/build.sh OUTPUT [COMPILER FLAG...]
#
# The library runs the program cryptoserve-pkcs11 in its own directory, or else the one in HELPER_DIRECTORY. To change
# that directory, pass -DHELPER_DIRECTORY='"/path"'.
#
# The source needs glibc 2.28, but the library needs the version that it is linked against: this host's, or the one in the
# directory MODULE_SYSROOT, from tools/package/sysroot.sh.
set -euo pipefail
output=$(realpath -m "$1")
shift
cd "$(dirname "${BASH_SOURCE[0]}")"

go=${GO:-go}
"$go" mod download github.com/miekg/pkcs11
headers=$("$go" list -m -f '{{.Dir}}' github.com/miekg/pkcs11)
IFS=. read -r major minor _ < <(sed -n 's/^const Version = "\(.*\)"$/\1/p' ../../../appliance/release/release.go)

sysroot=()
if [ -n "${MODULE_SYSROOT:-}" ]; then
	# Debian's cross compilers search their own directories before those of --sysroot.
	sysroot=(--sysroot="$MODULE_SYSROOT" -isystem "$MODULE_SYSROOT/usr/include" -B"$MODULE_SYSROOT/usr/lib64"
		-L"$MODULE_SYSROOT/usr/lib64" -L"$MODULE_SYSROOT/lib64" -z defs)
fi

mkdir -p "$(dirname "$output")"
# -Bsymbolic keeps the function table from resolving to the C_ functions of another module in the same process.
exec "${CC:-gcc}" -std=gnu11 -O2 -Wall -Wextra -Wformat=2 -Wshadow -D_GNU_SOURCE -isystem "$headers" \
	-DVERSION_MAJOR="$major" -DVERSION_MINOR="$minor" \
	-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong -fstack-clash-protection \
	-shared -fPIC -fvisibility=hidden -Wl,-Bsymbolic,-z,relro,-z,now,-z,noexecstack,-soname,libcryptoserve-pkcs11.so \
	"${sysroot[@]}" "$@" -o "$output" ./*.c -pthread -ldl
