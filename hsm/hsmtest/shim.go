package hsmtest

import (
	_ "embed" // for the source of the shim
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/pkcs11"
)

//go:embed testdata/shim.c
var shimSource []byte

// Any matches every value in a Rule.
const Any = ^uint(0)

// Special actions that a Rule can use in place of a CKR code.
const (
	Hang  = 0xf0000001 // the call never returns
	Abort = 0xf0000002 // the process aborts
	Drop  = 0xf0000003 // the attribute is dropped and the call continues
)

// Rule makes a Shim deviate from the underlying module. It is one line of the rules file that testdata/shim.c reads.
type Rule string

// Manufacturer sets the manufacturer ID of the library and the token.
func Manufacturer(maker string) Rule { return Rule("m " + maker) }

// Returns makes the named PKCS#11 function return code for a range of its calls. first and last number the calls from
// 1. If both are 0, every call is affected.
func Returns(function string, code, first, last uint) Rule {
	return Rule(fmt.Sprintf("f %s %x %x %x", function, code, first, last))
}

// ReturnsOnce makes one PKCS#11 call return code. turn selects the call, counting the calls to all functions in the
// process from 1. The shim creates file to record that the rule has fired.
func ReturnsOnce(file string, code, turn uint) Rule {
	return Rule(fmt.Sprintf("o %s %x %x", file, code, turn))
}

// FaultsIn lets a test inject errors while the module is in use. A PKCS#11 function fails as long as dir contains a
// file named after the function, such as C_GenerateKey. The file holds the CKR code to return, in hexadecimal.
func FaultsIn(dir string) Rule { return Rule("d " + dir) }

// RejectsAttribute makes the module return code for templates that set attribute to value on objects of the given class
// and key type. Pass Any to match every class, key type or value.
func RejectsAttribute(attribute, class, keyType, value, code uint) Rule {
	return Rule(fmt.Sprintf("a %x %x %x %x %x", attribute, class, keyType, value, code))
}

// Renumbers makes the module offer mechanism under the vendor-specific number given in theirs. If theirs is Any, the
// mechanism is hidden.
func Renumbers(mechanism, theirs uint) Rule { return Rule(fmt.Sprintf("n %x %x", theirs, mechanism)) }

// Retypes makes the module present 32-byte CKK_GENERIC_SECRET keys with the key type given in theirs.
func Retypes(theirs uint) Rule {
	return Rule(fmt.Sprintf("t %x %x", theirs, uint(pkcs11.CKK_GENERIC_SECRET)))
}

// LimitsLength makes the named PKCS#11 function return code if its input or output length in bytes is outside the range
// from least to most.
func LimitsLength(function string, least, most, code uint) Rule {
	return Rule(fmt.Sprintf("l %s %x %x %x", function, least, most, code))
}

// RejectsReadOnlySessions rejects read-only sessions.
func RejectsReadOnlySessions(code uint) Rule { return Rule(fmt.Sprintf("r %x", code)) }

// GeneratesNonces makes the module generate AES-GCM nonces itself. The caller must pass an all-zero nonce, which the
// module overwrites.
func GeneratesNonces() Rule { return "g" }

// ListedBy loads the underlying module's function list from symbol instead of C_GetFunctionList, as NSS requires in
// FIPS mode.
func ListedBy(symbol string) Rule { return Rule("s " + symbol) }

// Shim returns the path of a PKCS#11 module that forwards calls to module, modified by the rules. It requires a C
// compiler.
func Shim(tb testing.TB, module string, rules ...Rule) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "shim.so")
	if err := writeShim(path, module, rules...); err != nil {
		tb.Fatal(err)
	}
	return path
}

func writeShim(path, module string, rules ...Rule) error {
	library, err := builtShim()
	if err != nil {
		return err
	}
	lines := []string{module}
	for _, r := range rules {
		lines = append(lines, string(r))
	}
	return errors.Join(os.WriteFile(path, library, 0o600), os.WriteFile(path+".rules", []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

// builtShim compiles the shim once per test binary.
var builtShim = sync.OnceValues(func() ([]byte, error) {
	headers, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/miekg/pkcs11").Output()
	if err != nil {
		return nil, fmt.Errorf("find the PKCS#11 headers: %w", err)
	}
	dir, err := os.MkdirTemp("", "shim")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	library := filepath.Join(dir, "shim.so")
	c := exec.Command("gcc", "-xc", "-O1", "-shared", "-fPIC", "-I"+strings.TrimSpace(string(headers)), "-o", library, "-", "-ldl") // #nosec G204 -- arguments are built in this function
	c.Stdin = strings.NewReader(string(shimSource))
	if said, err := c.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the shim: %w\n%s", err, said)
	}
	return os.ReadFile(library)
})
