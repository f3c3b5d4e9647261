#!/bin/bash
# Points the apt source cryptoserve-vm.list at the release's Debian packages, if they are there: link-repository.sh ROOT
#
# apt has no optional sources, and has read its list before it runs a hook. Without those packages, the source therefore
# repeats the first repository, which has the same signer. apt verifies the signature in either case.
set -euo pipefail
cd "$1"

repository=srv/cryptoserve/cryptoserve-vm-debian
if [ ! -e $repository/InRelease ]; then
	echo "cryptoserve-vm: /$repository holds no repository, so Debian's updates need a mirror."
	repository=srv/cryptoserve
fi
ln -sfT "/$repository" var/lib/cryptoserve-vm/debian

# apt would prefer its copy of a newer index, and then fail on the packages that are gone.
rm -f var/lib/apt/lists/_var_lib_cryptoserve-vm_debian_*
