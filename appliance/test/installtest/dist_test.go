//go:build e2e && dist

package installtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// shell runs a script in a directory of the test's own host, with DIST and VERSION set, and returns its output.
func shell(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "DIST="+*packages, "VERSION="+version(t))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return string(out)
}

// TestDistFiles requires every release file, with an SBOM and a signed checksum.
func TestDistFiles(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	verified := shell(t, *packages, `gpgv --keyring ./cryptoserve-archive-keyring.gpg SHA256SUMS.asc SHA256SUMS
LC_ALL=C sha256sum --check --strict SHA256SUMS`)
	const names = "cryptoserve{,-client,-kms,-pkcs11}"
	for pattern, check := range map[string]string{
		names + "_$VERSION-1_{amd64,arm64}.deb":    `grep -F $file Packages; dpkg-deb --contents $file`,
		names + "-$VERSION-1.{x86_64,aarch64}.rpm": `zgrep -F $file repodata/primary.xml.gz; rpm -qlp $file`,

		"cryptoserve-cli-$VERSION-{linux,darwin}-{amd64,arm64}.tar.gz": `tar -tzf $file`,
		"cryptoserve-cli-$VERSION-windows-amd64.zip":                   `unzip -l $file`,
		"cryptoserve-go-sdk-$VERSION.tar.gz *.whl":                     `grep -l "$(sha256sum <$file | cut -c -64)" $file.*`,
	} {
		for _, file := range strings.Fields(shell(t, *packages, "ls "+pattern)) {
			if !strings.Contains(verified, file+": OK") {
				t.Errorf("SHA256SUMS does not cover %s", file)
			}
			if !strings.Contains(shell(t, *packages, "file="+file+"\n"+check), ".cdx.json") {
				t.Errorf("%s has no SBOM", file)
			}
		}
	}
}

// TestDistModuleNeedsOldGlibc checks the dependency that the build derives from the library's symbols.
func TestDistModuleNeedsOldGlibc(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	shell(t, *packages, `for file in cryptoserve-pkcs11_$VERSION-1_{amd64,arm64}.deb; do
	dpkg-deb --field $file Depends | grep -Fx 'libc6 (>= 2.28)'
done`)
}

// TestDistARM64 runs the arm64 packages' programs under QEMU. The packages are unpacked, not installed.
func TestDistARM64(t *testing.T) {
	t.Parallel()
	requirePackages(t)
	root := filepath.Join(t.TempDir(), "root")
	t.Log(shell(t, ".", "root="+root+`
mmdebstrap --quiet --variant=extract --architectures=arm64 --include=softhsm2,p11-kit bookworm "$root"
for package in cryptoserve{,-kms,-pkcs11}; do
	dpkg-deb --extract "$DIST/${package}_$VERSION-1_arm64.deb" "$root"
done
timeout --signal=KILL 15m unshare --map-root-user --mount --net --pid --kill-child testdata/arm64.sh "$root"`))
}
