package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

var sanitizers = []string{"-O0", "-g", "-U_FORTIFY_SOURCE", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"}

// buildHost compiles the named C file in testdata.
func buildHost(name string, flags ...string) error {
	headers, err := run("go", "list", "-m", "-f", "{{.Dir}}", "github.com/miekg/pkcs11")
	if err != nil {
		return err
	}

	// Without PIE, AddressSanitizer also starts on kernels that randomize more address bits than it expects.
	_, err = run("gcc", append([]string{
		"-Wall", "-Wextra", "-Werror", "-D_GNU_SOURCE", "-no-pie", "-isystem", strings.TrimSpace(headers), "-Imodule",
		"-o", filepath.Join(buildDir, name), "testdata/" + name + ".c", "testdata/host.c",
	}, flags...)...)
	return err
}

func (s *site) runHost(name, scenario string) {
	s.t.Helper()
	_, err := run(filepath.Join(buildDir, name), scenario, s.path(libraryName), s.path(helperName), testPIN)
	noError(s.t, err)
}

// sanitizedLibrary also builds the hosts that load it.
var sanitizedLibrary = sync.OnceValues(func() (string, error) {
	library, err := buildLibrary("sanitized.so", sanitizers...)
	driverErr := buildHost("driver", append([]string{"module/codec.c"}, sanitizers...)...)
	return library, errors.Join(err, driverErr, buildHost("workers", sanitizers...))
})

// TestDriver runs the scenarios of testdata/driver.c with AddressSanitizer and UBSan.
func TestDriver(t *testing.T) {
	for scenario, c := range map[string]struct{ config, log string }{
		"arguments": {log: "the buffer is too small"},
		"threads":   {},
		"forks":     {},
		"handlers":  {},
		"hosts":     {},
		"reload":    {},
		"hang":      {config: "timeout: 3s", log: "timed out"},
	} {
		t.Run(scenario, func(t *testing.T) {
			s := newSite(t, sanitizedLibrary, c.config)
			s.runHost("driver", scenario)
			s.wantLog(c.log)
		})
	}
}

// TestLibraryDecoders passes mutations of the helper's messages to the library's decoders.
func TestLibraryDecoders(t *testing.T) {
	s := newSite(t, sanitizedLibrary, "")
	object := encoder{}.object(sampleObject)
	for name, message := range map[string][]byte{
		"response":      encoder{}.number(ckrOK).text("message").text("https://node").bytes(object),
		"configuration": must((&settings{config: config{Contexts: []string{"a", "b"}, LogFile: "log"}}).encode()),
		"object":        object[4:],
	} {
		noError(t, os.WriteFile(s.path(name), message, 0o600))
		_, err := run(filepath.Join(buildDir, "driver"), "mutate", s.path(name))
		noError(t, err)
	}
}
