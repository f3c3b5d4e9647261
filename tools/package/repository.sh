#!/usr/bin/env bash
# Turns the packages in DIR into signed apt and dnf repositories: tools/package/repository.sh VERSION DIR
#
# It signs with every secret key in the GnuPG home directory $SIGNING (default .signing), and generates a key if there
# is none. Back up that directory, because hosts trust only the keys in it. To rotate the signing key, add a new key,
# sign with both for a year, and then remove the old key.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

export VERSION=$1 GNUPGHOME=${SIGNING:-$PWD/.signing}
dir=$(realpath "$2")
gpg=(gpg --batch --quiet --no-tty --pinentry-mode loopback --passphrase '')
work=$(mktemp -d)
trap 'gpgconf --kill all; rm -rf "$work"' EXIT

keys() { "${gpg[@]}" --list-secret-keys --with-colons | awk -F: '$1 == "sec" { main = 1 } $1 == "fpr" && main { print $10; main = 0 }'; }
# shellcheck disable=SC2174 # only the directory that holds the keys must be private
mkdir -p -m 700 "$GNUPGHOME"
if [ -z "$(keys)" ]; then
	echo "repository: generating a signing key in $GNUPGHOME"
	"${gpg[@]}" --quick-generate-key "CryptoServe packages" ed25519 sign never
fi
users=()
for key in $(keys); do
	users+=(--local-user "$key")
done

export STAGE=$work/keyring
"${gpg[@]}" --export >"$dir/cryptoserve-archive-keyring.gpg"
install -D -m 644 "$dir/cryptoserve-archive-keyring.gpg" "$STAGE/usr/share/keyrings/cryptoserve-archive-keyring.gpg"
doc=$STAGE/usr/share/doc/cryptoserve-archive-keyring
install -D -m 644 tools/package/files/copyright-keyring "$doc/copyright"
tools/package/changelog.sh cryptoserve-archive-keyring "$VERSION" | gzip -9n >"$doc/changelog.Debian.gz"
find "$STAGE" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
"${GO:-go}" run -modfile=tools/package/go.mod github.com/goreleaser/nfpm/v2/cmd/nfpm package \
	--config tools/package/keyring.yaml --packager deb --target "$dir"

tools/package/rpmrepository.sh "$dir"

cd "$dir"
apt-ftparchive packages . >Packages
gzip -9nk Packages
apt-ftparchive -o APT::FTPArchive::Release::Origin=CryptoServe -o APT::FTPArchive::Release::Label=CryptoServe release . >"$work/Release"
mv "$work/Release" Release
"${gpg[@]}" "${users[@]}" --clear-sign --output InRelease Release
