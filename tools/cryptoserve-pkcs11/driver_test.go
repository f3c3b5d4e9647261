package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

var sanitizers = []string{"-O0", "-g", "-U_FORTIFY_SOURCE", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"}

// sanitizedLibrary also builds the driver.
var sanitizedLibrary = sync.OnceValues(func() (string, error) {
	library, err := buildLibrary("sanitized.so", sanitizers...)
	if err != nil {
		return "", err
	}
	headers, err := run("go", "list", "-m", "-f", "{{.Dir}}", "github.com/miekg/pkcs11")
	if err != nil {
		return "", err
	}
	// Without PIE, AddressSanitizer also starts on kernels that randomize more address bits than it expects.
	_, err = run("gcc", append([]string{
		"-Wall", "-Wextra", "-Werror", "-D_GNU_SOURCE", "-no-pie", "-isystem", strings.TrimSpace(headers), "-Imodule",
		"-o", filepath.Join(buildDir, "driver"), "testdata/driver.c", "module/codec.c",
	}, sanitizers...)...)
	return library, err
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
			_, err := run(filepath.Join(buildDir, "driver"), scenario, s.path(libraryName), s.path(helperName), testPIN)
			noError(t, err)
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
