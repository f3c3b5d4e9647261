#!/usr/bin/env bash
# Builds the Go SDK's archive and the Python SDK's wheel, each with an SBOM: tools/package/sdks.sh OUT. build.sh calls it.
set -euo pipefail
# shellcheck source=tools/package/common.sh
source tools/package/common.sh
out=$1

# Writes FILE.cdx.json: library_sbom FILE NAME VERSION [REQUIREMENT...]
# The SDKs bundle no third-party code, so a requirement has a range of versions instead of a version.
library_sbom() {
	jq --null-input --arg sum "$(sha256sum <"$1")" --arg name "$2" --arg version "$3" '{
		bomFormat: "CycloneDX", specVersion: "1.6", version: 1,
		metadata: {component: {
			type: "library", $name, $version,
			hashes: [{alg: "SHA-256", content: $sum[:64]}], licenses: [{license: {id: "Apache-2.0"}}]
		}},
		components: [$ARGS.positional[] | match("[\\w.-]+").string as $name | {
			type: "library", $name, purl: "pkg:pypi/\($name)", description: .,
			scope: (if test("extra ==") then "optional" else "required" end)
		}]
	}' --args "${@:4}" >"$1.cdx.json"
}

module=$WORK/cryptoserve-go-sdk
tools/package/gomodule.sh "$module"
archive "$module" "$out/cryptoserve-go-sdk-$VERSION.tar.gz"
library_sbom "$out/cryptoserve-go-sdk-$VERSION.tar.gz" cryptoserve-go-sdk "$VERSION"

# Build from a copy, to keep build artifacts out of the work tree.
mkdir "$WORK/python"
cp -r --no-preserve=mode api/python/{LICENSE,pyproject.toml,src} "$WORK/python"
/usr/bin/python3 -m pip wheel --quiet --no-index --no-build-isolation --no-deps --wheel-dir "$out" "$WORK/python"
/usr/bin/python3 -m zipfile --extract "$out"/*.whl "$WORK/wheel"
metadata() { sed -n "s/^$1: //p" "$WORK"/wheel/*.dist-info/METADATA; }
mapfile -t requirements < <(metadata Requires-Dist)
library_sbom "$out"/*.whl "$(metadata Name)" "$(metadata Version)" "${requirements[@]}"
echo "package: created the Go and Python SDKs"
