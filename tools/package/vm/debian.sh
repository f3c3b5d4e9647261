#!/usr/bin/env bash
# Writes the image's Debian packages to the signed apt repository DIR/cryptoserve-vm-debian:
# tools/package/vm/debian.sh DIR [TREE]
#
# It takes Debian's current packages and installs them, in the new directory TREE if that is given. DIR must hold a
# release's keyring. Nothing else in DIR changes. It needs root on an amd64 host.
set -euo pipefail
umask 022
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

fail() {
	echo "vm: $1" >&2
	exit 1
}

dir=$(realpath "${1:?name the directory of the release files}")
tree=${2:+$(realpath -m "$2")}
keyring=$dir/cryptoserve-archive-keyring.gpg
repository=$dir/cryptoserve-vm-debian
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

[ "$(id -u)" = 0 ] || fail "installing Debian needs root"
[ -f "$keyring" ] || fail "$keyring is missing; name the directory of the release files"
# Otherwise, signing.sh would generate a key that no machine trusts.
[ -d "${SIGNING:-.signing}" ] || fail "there is no signing key; set SIGNING to the release's key directory"
# shellcheck source=tools/package/signing.sh
source tools/package/signing.sh

# /tmp may be small, or mounted with nodev.
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}")
incoming=$(mktemp -d -p "$dir" .incoming.XXXXXX)
trap 'gpgconf --kill all; rm -rf --one-file-system "$work" "$incoming"' EXIT

trusted=$("${gpg[@]}" --show-keys --with-colons "$keyring")
grep -qFf <(keys) <<<"$trusted" || fail "$keyring has no key of $GNUPGHOME; set SIGNING to the release's key directory"

tree=${tree:-$work/tree}
export DEBS=$incoming/new
mkdir "$DEBS"
# shellcheck disable=SC2016 # mmdebstrap passes the tree as $1
tools/package/vm/base.sh "$tree" --skip=essential/unlink --customize-hook='mv "$1"/var/cache/apt/archives/*.deb "$DEBS"'
cd "$DEBS"

# apt writes an epoch as "1%3a", which a web server would decode.
for file in *%3a*; do
	mv "$file" "${file%%_*}_${file#*%3a}"
done

apt-ftparchive packages . >Packages
gzip -9nk Packages

installed() { dpkg-query --admindir="$tree/var/lib/dpkg" --show --showformat="$1"; }

# shellcheck disable=SC2016 # a field of dpkg
missing=$(comm -23 <(installed '${Package}\n' | sort) <(sed -n 's/^Package: //p' Packages | sort))
[ -z "$missing" ] || fail "mmdebstrap did not keep these packages: $missing"

# A package can also contain code from other sources, as the signed kernel does.
# shellcheck disable=SC2016 # fields of dpkg
installed '${source:Package} ${source:Version},${Built-Using},${Static-Built-Using}\n' |
	tr , '\n' | tr -d '(=)' | awk 'NF { print $1, $2 }' | sort -u >source-packages.txt

option=APT::FTPArchive::Release
apt-ftparchive -o $option::Origin=CryptoServe -o "$option::Label=CryptoServe Debian packages" \
	-o $option::Patterns::=source-packages.txt release . >"$work/Release"
mv "$work/Release" Release
sign --clear-sign --output InRelease Release

[ ! -e "$repository" ] || mv "$repository" "$incoming/old"
mv -T "$DEBS" "$repository"
echo "vm: wrote Debian's packages to $repository"
