# shellcheck shell=bash
# Sourced from the root of the checkout by the scripts that sign. They must run `gpgconf --kill all` when they exit.
#
# sign uses every secret key in the GnuPG home directory $SIGNING (default .signing). If there is none, one is generated.
# Back up that directory, because hosts trust only the keys in it. To rotate the signing key, add a new key, sign with
# both for a year, and then remove the old key.
export GNUPGHOME=${SIGNING:-$PWD/.signing}
gpg=(gpg --batch --quiet --no-tty --pinentry-mode loopback --passphrase '')

keys() { "${gpg[@]}" --list-secret-keys --with-colons | awk -F: '$1 == "sec" { main = 1 } $1 == "fpr" && main { print $10; main = 0 }'; }

sign() { # GPG-ARGUMENT...
	local key users=()
	for key in $(keys); do
		users+=(--local-user "$key")
	done
	"${gpg[@]}" "${users[@]}" "$@"
}

# shellcheck disable=SC2174 # only the directory that holds the keys must be private
mkdir -p -m 700 "$GNUPGHOME"
GNUPGHOME=$(realpath "$GNUPGHOME")
if [ -z "$(keys)" ]; then
	echo "package: generating a signing key in $GNUPGHOME"
	# RHEL 8's rpm cannot verify Ed25519.
	"${gpg[@]}" --quick-generate-key "CryptoServe packages" rsa4096 sign never
fi
