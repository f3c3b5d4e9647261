package testkeys

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestKeys(t *testing.T) {
	seen := map[string]bool{}
	for bits, count := range map[int]int{1024: 1, 2048: 2, 3072: 2, 4096: 2} {
		for i := range count {
			n := RSA(bits, i).N
			if n.BitLen() != bits || seen[n.String()] {
				t.Errorf("RSA(%d, %d) has %d bits, or repeats another key", bits, i, n.BitLen())
			}
			seen[n.String()] = true
		}
	}
	if e := RSAExponent3().E; e != 3 {
		t.Errorf("RSAExponent3 has the exponent %d", e)
	}
	if n := len(RSAThreePrimes().Primes); n != 3 {
		t.Errorf("RSAThreePrimes has %d primes", n)
	}
}

// generatesRSA matches the calls that always generate an RSA key.
var generatesRSA = regexp.MustCompile(`\b(rsa\.Generate(MultiPrime)?Key|custodian\.New)\(|= (offline\.)?NewCustodians\(`)

// mayGenerate lists the test files that need a new RSA key, each with its reason.
var mayGenerate = map[string]string{
	"appliance/offline/custodians_test.go":             "it tests the output of a key ceremony",
	"hsm/hsmtest/testdata/tokens/yubihsm-mock/keys.go": "it is a device, whose keys must differ",
}

func TestTestsUseFixedKeys(t *testing.T) {
	testenv.Convention(t)
	testenv.HeavyUnderRace(t)
	root, found := os.DirFS("../../.."), map[string]bool{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir // caches hold third-party sources
		case entry.IsDir() || !isTestCode(name):
			return nil
		}
		source, err := fs.ReadFile(root, name)
		call := generatesRSA.Find(source)
		if found[name] = call != nil; found[name] && mayGenerate[name] == "" {
			t.Errorf("%s calls %s), which can take seconds: use testkeys.RSA or enginetest.Ceremony, or add the file to "+
				"mayGenerate", name, call)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, scanned := found["tools/dev/testkeys/testkeys_test.go"]; !scanned {
		t.Error("the scan did not start at the root of the repository")
	}
	for name := range mayGenerate {
		if !found[name] {
			t.Errorf("%s generates no RSA key: remove it from mayGenerate", name)
		}
	}
}

// isTestCode reports whether a file is a Go test, or belongs to a test helper package such as enginetest.
func isTestCode(name string) bool {
	return strings.HasSuffix(name, "_test.go") || (path.Ext(name) == ".go" && strings.Contains(name, "test/"))
}
