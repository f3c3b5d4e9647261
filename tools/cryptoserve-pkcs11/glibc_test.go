//go:build clients

package main

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestClientOldestGlibc builds the library as `make dist` does, and runs it with the loader and the libc of RHEL 8's
// glibc version.
func TestClientOldestGlibc(t *testing.T) {
	install := exec.Command("../package/sysroot.sh", runtime.GOARCH)
	install.Stderr = t.Output()
	sysroot := strings.TrimSpace(string(must(install.Output())))
	t.Setenv("MODULE_SYSROOT", sysroot)

	s := newSite(t, func() (string, error) { return buildLibrary("oldest.so") }, "")
	libraries := sysroot + "/lib64"
	noError(t, buildHost("oldhost", "--sysroot="+sysroot, "-B"+sysroot+"/usr/lib64", "-L"+libraries, "-ldl"))

	_, err := run(libraries+"/ld-2.28.so", "--library-path", libraries,
		filepath.Join(buildDir, "oldhost"), "2.28", s.path(libraryName), s.path(helperName), testPIN)
	noError(t, err)
}
