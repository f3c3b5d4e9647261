package vectortest

import (
	"compress/gzip"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Hex is a byte slice that is hex-encoded in a vector file.
type Hex []byte

// UnmarshalText reads hex, in either case.
func (h *Hex) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	*h = b
	return err
}

// Wycheproof decodes a Wycheproof test vector file, such as aes_gcm_test.json, into T. It reads the file from disk
// instead of importing Wycheproof's Go package, which would embed all 100 MB of vectors.
func Wycheproof[T any](t testing.TB, name string) T {
	t.Helper()
	return Module[T](t, "github.com/c2sp/wycheproof", "testvectors_v1/"+name)
}

// Module decodes a JSON file from a dependency's module directory, such as the ACVP vectors in circl's testdata. Files
// that end in .gz are decompressed.
func Module[T any](t testing.TB, module, name string) T {
	t.Helper()
	dir, err := moduleDir(module)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(filepath.Join(dir, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if !strings.HasSuffix(name, ".gz") {
		return decode[T](t, name, f)
	}
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	return decode[T](t, name, z)
}

func decode[T any](t testing.TB, name string, text io.Reader) T {
	t.Helper()
	var v T
	if err := json.NewDecoder(text).Decode(&v); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return v
}

var moduleDirs sync.Map // module -> directory

func moduleDir(module string) (string, error) {
	if dir, ok := moduleDirs.Load(module); ok {
		return dir.(string), nil
	}
	// This uses the version in go.mod, downloads it if necessary and verifies it against go.sum.
	out, err := exec.Command("go", "mod", "download", "-json", module).Output() // #nosec G204 -- module name supplied by the test
	if err != nil {
		return "", fmt.Errorf("download %s: %w", module, err)
	}
	var downloaded struct{ Dir string }
	if err := json.Unmarshal(out, &downloaded); err != nil {
		return "", err
	}
	moduleDirs.Store(module, downloaded.Dir)
	return downloaded.Dir, nil
}
