# shellcheck shell=bash
# Functions for the scripts that build.sh calls. It sets GO, VERSION, SOURCE_DATE_EPOCH and the scratch directory WORK.

# Builds a program without cgo: build_client GO-PACKAGE DIR
build_client() { CGO_ENABLED=0 "$GO" build -ldflags "-s -w -X main.version=$VERSION" -o "$2/" "$1"; }

# Writes the SBOM of a program: program_sbom PROGRAM FILE. License detection is slow, so it runs once per program.
program_sbom() {
	local cached
	cached=$WORK/$(sha256sum <"$1" | cut -d ' ' -f 1).cdx.json
	if [ ! -e "$cached" ]; then
		# Our module is not published, and copyright.sh collects the licenses that are not detected.
		cyclonedx-gomod bin -licenses -std -json -noserial -notimestamp -version "$VERSION" -output "$cached" "$1" \
			2> >(grep -v 'module download failed.*cryptoserve@\|license' >&2)
	fi
	cp "$cached" "$2"
}

# Packs a directory reproducibly, with the project's license: archive DIR FILE.tar.gz|FILE.zip
archive() (
	cp LICENSE NOTICE "$1"
	chmod -R u=rwX,go=rX "$1"
	find "$1" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	cd "${1%/*}" || exit
	case $2 in
	*.zip) find "${1##*/}" -type f | sort | zip -q -X -@ "$2" ;;
	*) tar --sort=name --owner=0 --group=0 --numeric-owner -c "${1##*/}" | gzip -n >"$2" ;;
	esac
)
