#!/bin/bash
# Points the apt source cryptoserve-vm.list at the release's Debian packages, if they are there: link-repository.sh ROOT
#
# apt has no optional sources, and has read its list before it runs a hook. Without those packages, the source therefore
# repeats the first repository, which has the same signer. apt verifies the signature in either case.
set -euo pipefail
cd "$1"

# is_complete DIR: succeeds unless the repository's copy was interrupted, which would also block the appliance's upgrade.
is_complete() (
	cd "$1" || exit
	grep -qx -e '-----END PGP SIGNATURE-----' InRelease || exit

	for index in Packages Packages.gz; do
		checksum=$(sha256sum $index) || exit
		grep -q "^ ${checksum%% *} " InRelease || exit
	done

	listed=$(awk '$1 == "Filename:" { file = $2 } $1 == "Size:" { print file, $2 }' Packages)
	present=$(sed -n 's/^Filename: //p' Packages | xargs stat --format '%n %s')
	[ "$present" = "$listed" ]
)

repository=srv/cryptoserve/cryptoserve-vm-debian
if [ ! -d $repository ]; then
	echo "cryptoserve-vm: /$repository is missing, so Debian's updates need a mirror."
	repository=srv/cryptoserve
elif ! is_complete $repository 2>/dev/null; then
	echo "cryptoserve-vm: /$repository is incomplete; copy it again to get Debian's updates without a mirror."
	repository=srv/cryptoserve
fi
ln -sfT "/$repository" var/lib/cryptoserve-vm/debian

# apt would prefer its copy of a newer index, and then fail on the packages that are gone.
rm -f var/lib/apt/lists/_var_lib_cryptoserve-vm_debian_*
