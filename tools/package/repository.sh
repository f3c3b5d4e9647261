#!/usr/bin/env bash
# Turns the packages in DIR into signed apt and dnf repositories: tools/package/repository.sh VERSION DIR
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tools/package/signing.sh
source tools/package/signing.sh

export VERSION=$1
dir=$(realpath "$2")
work=$(mktemp -d)
trap 'gpgconf --kill all; rm -rf "$work"' EXIT

export STAGE=$work/keyring
"${gpg[@]}" --export >"$dir/cryptoserve-archive-keyring.gpg"
install -D -m 644 "$dir/cryptoserve-archive-keyring.gpg" "$STAGE/usr/share/keyrings/cryptoserve-archive-keyring.gpg"
doc=$STAGE/usr/share/doc/cryptoserve-archive-keyring
install -D -m 644 tools/package/files/copyright-keyring "$doc/copyright"
tools/package/changelog.sh cryptoserve-archive-keyring "$VERSION" | gzip -9n >"$doc/changelog.Debian.gz"
find "$STAGE" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
nfpm package --config tools/package/keyring.yaml --packager deb --target "$dir"

tools/package/rpmrepository.sh "$dir"

base64 "$dir/cryptoserve-archive-keyring.gpg" >"$work/keyring.base64"
sed -e "/^@APT_KEYS@$/r $work/keyring.base64" -e "/^@RPM_KEYS@$/r $dir/cryptoserve-signing-key.asc" -e '/^@.*@$/d' \
	tools/package/files/cryptoserve-repository.sh >"$dir/cryptoserve-repository.sh"

cd "$dir"
apt-ftparchive packages . >Packages
gzip -9nk Packages
apt-ftparchive -o APT::FTPArchive::Release::Origin=CryptoServe -o APT::FTPArchive::Release::Label=CryptoServe release . >"$work/Release"
mv "$work/Release" Release
sign --clear-sign --output InRelease Release
