#!/usr/bin/env bash
# Builds the packages and their apt and dnf repositories: tools/package/build.sh VERSION OUT
#
# The build is reproducible: it does not depend on the directory, the time or the umask. `make deb` calls it.
# A successful build adds its packages to OUT and replaces the repository indexes. Nothing else in OUT changes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

version=$1 out=$2
GO=${GO:-go}
# Unlike go tool, go run honors -trimpath, and so reuses the standard library that was compiled for the binaries.
nfpm() { "$GO" run -modfile=tools/package/go.mod github.com/goreleaser/nfpm/v2/cmd/nfpm "$@"; }
cyclonedx() { "$GO" run -modfile=tools/package/go.mod github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod "$@"; }

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC GOFLAGS="${GOFLAGS:-} -trimpath -buildvcs=false"
if [ -z "${MAINTAINER:-}" ]; then
	echo "package: no maintainer is set; before you distribute these packages, set MAINTAINER='NAME <ADDRESS>'"
	MAINTAINER="nobody yet <nobody@example.invalid>"
fi
export MAINTAINER
umask 022

# Convert the output of version.sh or git describe to a version that dpkg and rpm sort by age. In ascending order:
# 0~20261223162445.0a1b2c3 (no number), 1.4.0~dev.20270102030405.g0a1b2c3, 1.4.0~rc1, 1.4.0~rc1+3.g0a1b2c3, 1.4.0,
# 1.4.0+0.dirty, 1.4.0+12.g0a1b2c3.
case $version in
v[0-9]* | [0-9]*.[0-9]*.[0-9]*)
	version=$(sed -E 's/-dirty$/+0.dirty/
		s/-([0-9]+)-(g[0-9a-f]+)(\+0)?(\.dirty)?$/+\1.\2\4/
		s/^([0-9.]*[0-9])(-|[._]?(alpha|beta|pre|rc))/\1~\3/I
		s/[^A-Za-z0-9.+~]/./g' <<<"${version#v}")
	;;
*) version=0~$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${version//[^A-Za-z0-9]/.} ;;
esac

# Do not overwrite the index files of another repository. No other output has a name that could collide.
for index in Packages Packages.gz Release InRelease; do
	if [ -e "$out/$index" ] && ! grep -qsx 'Origin: CryptoServe' "$out/Release"; then
		echo "package: $out/$index is not part of a CryptoServe repository; set PACKAGES to another directory" >&2
		exit 1
	fi
done
if [ -e "$out/repodata" ] && ! grep -qs '<repo>CryptoServe</repo>' "$out/repodata/repomd.xml"; then
	echo "package: $out/repodata is not part of a CryptoServe repository; set PACKAGES to another directory" >&2
	exit 1
fi

work=$(mktemp -d) incoming=
trap 'rm -rf "$work" ${incoming:+"$incoming"}' EXIT
mkdir -p "$out"
incoming=$(mktemp -d -p "$out" .incoming.XXXXXX)
stage=$work/stage kms=$work/kms pkcs11=$work/pkcs11 repository=$work/repository
mkdir -p "$stage/usr" "$repository"
share=$stage/usr/share
put() { install -D -m 644 "$1" "$2"; }

echo "package: cryptoserve $version"
export GOFIPS140=${FIPS140:-v1.0.0}
CGO_ENABLED=1 "$GO" build -ldflags "-s -w -X cryptoserve/appliance.Version=$version" -o "$stage/usr/bin/cryptoserved" ./appliance/cmd/cryptoserved
CGO_ENABLED=0 "$GO" build -ldflags "-s -w -X main.version=$version" -o "$stage/usr/bin/cryptoserve" ./tools/cryptoserve
CGO_ENABLED=0 "$GO" build -ldflags "-s -w -X main.version=$version" -o "$kms/usr/bin/cryptoserve-kms" ./tools/cryptoserve-kms
CGO_ENABLED=0 "$GO" build -ldflags "-s -w -X main.version=$version" -o "$pkcs11/usr/libexec/cryptoserve/" ./tools/cryptoserve-pkcs11
library=$pkcs11/libcryptoserve-pkcs11.so # its directory depends on the package format
tools/cryptoserve-pkcs11/module/build.sh "$library" -s
chmod 644 "$library"

# Man pages and shell completion.
mkdir -p "$share/man/man1" "$share/man/man8"
"$stage/usr/bin/cryptoserve" man "$share/man/man1"
"$stage/usr/bin/cryptoserved" man "$share/man/man8"
gzip -9n "$share"/man/man?/*
for program in cryptoserve cryptoserved; do
	for shell in "bash bash-completion/completions/$program" "zsh zsh/vendor-completions/_$program" "fish fish/vendor_completions.d/$program.fish"; do
		mkdir -p "$share/$(dirname "${shell#* }")"
		"$stage/usr/bin/$program" completion "${shell%% *}" >"$share/${shell#* }"
	done
done

put tools/package/files/cryptoserve.service "$stage/usr/lib/systemd/system/cryptoserve.service"
put tools/package/files/sysusers.conf "$stage/usr/lib/sysusers.d/cryptoserve.conf"
put tools/package/files/tmpfiles.conf "$stage/usr/lib/tmpfiles.d/cryptoserve.conf"
put tools/package/files/config.yaml "$share/cryptoserve/config.example.yaml"
for file in tools/package/dropins/*.conf; do
	put "$file" "$share/cryptoserve/dropins/$(basename "$file")"
done

put appliance/deploy/prometheus/rules.yml "$share/cryptoserve/prometheus/rules.yml"
put appliance/deploy/grafana/cryptoserve.json "$share/cryptoserve/grafana/cryptoserve.json"

# Writes a package's SBOMs, licenses and changelogs: document PACKAGE STAGE GO-PACKAGE...
document() {
	local doc=$2/usr/share/doc/$1 program
	mkdir -p "$doc"
	find "$2/usr" -type f -perm -u+x | while read -r program; do
		cyclonedx bin -licenses -std -json -noserial -notimestamp -version "$version" -output "$doc/${program##*/}.cdx.json" "$program"
	done 2> >(grep -v 'module download failed.*cryptoserve@\|license' >&2) # our module is not published; copyright.sh collects the licenses
	tools/package/copyright.sh "${@:3}" >"$doc/copyright"
	gzip -9nc CHANGELOG.md >"$doc/changelog.gz"
	tools/package/changelog.sh "$1" "$version" | gzip -9n >"$doc/changelog.Debian.gz"
}
document cryptoserve "$stage" ./appliance/cmd/cryptoserved ./tools/cryptoserve
(cd appliance/docs && find . \( -name '*.md' -o -name '*.yaml' -o -name '*.png' \) -print0 | xargs -0 -I{} install -D -m 644 {} "$share/doc/cryptoserve/manual/{}")

# The Kubernetes KMS plugin is a package of its own, for control plane hosts.
mkdir -p "$kms/usr/share/man/man8"
"$kms/usr/bin/cryptoserve-kms" man "$kms/usr/share/man/man8"
gzip -9n "$kms"/usr/share/man/man8/*
put tools/package/kms/cryptoserve-kms.service "$kms/usr/lib/systemd/system/cryptoserve-kms.service"
put tools/package/kms/sysusers.conf "$kms/usr/lib/sysusers.d/cryptoserve-kms.conf"
put tools/package/kms/config.yaml "$kms/usr/share/cryptoserve-kms/config.example.yaml"
put tools/package/kms/encryption-configuration.yaml "$kms/usr/share/cryptoserve-kms/encryption-configuration.yaml"
put appliance/docs/operate/kubernetes-kms.md "$kms/usr/share/doc/cryptoserve-kms/kubernetes-kms.md"
document cryptoserve-kms "$kms" ./tools/cryptoserve-kms

# So is the PKCS#11 module, for application hosts. The library is compiled with the headers of miekg/pkcs11.
put tools/package/pkcs11/cryptoserve.module "$pkcs11/usr/share/p11-kit/modules/cryptoserve.module"
put tools/package/pkcs11/pkcs11.yaml "$pkcs11/usr/share/cryptoserve-pkcs11/pkcs11.example.yaml"
put appliance/docs/develop/pkcs11.md "$pkcs11/usr/share/doc/cryptoserve-pkcs11/pkcs11.md"
document cryptoserve-pkcs11 "$pkcs11" ./tools/cryptoserve-pkcs11 github.com/miekg/pkcs11

# Prints the oldest version of glibc that can load a file.
glibc() { objdump -T "$1" | grep -o 'GLIBC_[0-9.]*' | sort -Vu | sed -n '$s/GLIBC_//p'; }

find "$stage" "$kms" "$pkcs11" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
export STAGE=$stage VERSION=$version
ARCH=$("$GO" env GOARCH)
GLIBC=$(glibc "$stage/usr/bin/cryptoserved")
MULTIARCH=$("${CC:-gcc}" -print-multiarch)
export ARCH GLIBC MULTIARCH
for kind in deb rpm; do
	nfpm package --config tools/package/cryptoserve.yaml --packager "$kind" --target "$repository"
	STAGE=$kms nfpm package --config tools/package/cryptoserve-kms.yaml --packager "$kind" --target "$repository"
	STAGE=$pkcs11 GLIBC=$(glibc "$library") nfpm package --config tools/package/cryptoserve-pkcs11.yaml --packager "$kind" --target "$repository"
done
tools/package/repository.sh "$version" "$repository"

# Copy all files before renaming any into place, so that a full disk leaves the existing repository intact. Rename the
# packages before the index that lists them.
cp -r "$repository"/* "$incoming"
mv -f -t "$out" "$incoming"/cryptoserve* "$incoming"/{Release,Packages,Packages.gz,InRelease}
if [ -e "$out/repodata" ]; then
	mv -f -t "$out/repodata" "$incoming"/repodata/*
else
	mv "$incoming/repodata" "$out"
fi
echo "package: wrote the packages and their repositories to $out"
