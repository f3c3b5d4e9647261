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
	"time"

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

// Returns makes the named PKCS#11 function fail with the given code. It affects the calls numbered "first" through
// "last", counting from 1. If both are 0, it affects every call.
func Returns(function string, code, first, last uint) Rule {
	return Rule(fmt.Sprintf("f %s %x %x %x", function, code, first, last))
}

// ReturnsOnce makes a single PKCS#11 call return the given code. The "turn" parameter is the number of that call,
// counting from 1 across all functions in the process. The shim creates the given file to record that the rule has
// fired.
func ReturnsOnce(file string, code, turn uint) Rule {
	return Rule(fmt.Sprintf("o %s %x %x", file, code, turn))
}

// FaultsIn lets a test inject errors while the module is in use. A PKCS#11 function fails as long as dir contains a
// file named after the function, such as C_GenerateKey. The file holds the CKR code to return, in hexadecimal.
func FaultsIn(dir string) Rule { return Rule("d " + dir) }

// LogsCalls appends a line with the function's name to file for each PKCS#11 call.
func LogsCalls(file string) Rule { return Rule("c " + file) }

// WantsBuffer returns CKR_BUFFER_TOO_SMALL for an output buffer of less than size bytes. If ends is set, that also ends
// the operation, contrary to PKCS#11.
func WantsBuffer(size uint, ends bool) Rule {
	if ends {
		return Rule(fmt.Sprintf("b %x 1", size))
	}
	return Rule(fmt.Sprintf("b %x 0", size))
}

// Delays makes every PKCS#11 call take d longer. Calls still run in parallel.
func Delays(d time.Duration) Rule { return Rule(fmt.Sprintf("w %x", d.Microseconds())) }

// Serial makes the module run one call at a time, like a device with one command queue.
func Serial() Rule { return "q" }

// HoldsKeyPairs makes C_GenerateKeyPair wait while file exists. A call that waits creates file+".waiting".
func HoldsKeyPairs(file string) Rule { return Rule("h " + file) }

// Overrides makes the keys that C_GenerateKey, C_GenerateKeyPair or C_UnwrapKey returns report a boolean attribute as
// value, whatever their template said. The effect on a key ends with the process.
func Overrides(function string, attribute, value uint) Rule {
	return Rule(fmt.Sprintf("v %s %x %x", function, attribute, value))
}

// CannotRead makes C_GetAttributeValue return code for an attribute that templates may still set. Pass Any to match
// every class or key type.
func CannotRead(attribute, class, keyType, code uint) Rule {
	return Rule(fmt.Sprintf("u %x %x %x %x", attribute, class, keyType, code))
}

// RejectsAttribute makes the module return the given code for any template that sets the given attribute to the given
// value. The rule applies to objects of one class and key type. Pass Any to match every class, key type or value.
func RejectsAttribute(attribute, class, keyType, value, code uint) Rule {
	return Rule(fmt.Sprintf("a %x %x %x %x %x", attribute, class, keyType, value, code))
}

// Renumbers makes the module offer a mechanism under a vendor-specific number, the "theirs" parameter. If that number
// is Any, the mechanism is hidden.
func Renumbers(mechanism, theirs uint) Rule { return Rule(fmt.Sprintf("n %x %x", theirs, mechanism)) }

// Retypes makes the module report a vendor-specific key type for 32-byte CKK_GENERIC_SECRET keys.
func Retypes(theirs uint) Rule {
	return Rule(fmt.Sprintf("t %x %x", theirs, uint(pkcs11.CKK_GENERIC_SECRET)))
}

// LimitsLength makes the named PKCS#11 function return the given code if its input or output length is outside the
// range [least, most] bytes.
func LimitsLength(function string, least, most, code uint) Rule {
	return Rule(fmt.Sprintf("l %s %x %x %x", function, least, most, code))
}

// RejectsReadOnlySessions rejects read-only sessions.
func RejectsReadOnlySessions(code uint) Rule { return Rule(fmt.Sprintf("r %x", code)) }

// GeneratesNonces makes the module generate AES-GCM nonces itself. The caller must pass an all-zero nonce, which the
// module overwrites.
func GeneratesNonces() Rule { return "g" }

// AppendsNonces makes AES-GCM output 16 bytes longer, like a module that appends its own nonce.
func AppendsNonces() Rule { return "x" }

// CorruptsMultipartMACs changes the output of C_SignFinal, which only crypto11 calls.
func CorruptsMultipartMACs() Rule { return "z" }

// Offers hides every mechanism that no Offers rule lists. It takes the numbers of the underlying module.
func Offers(mechanisms ...uint) Rule {
	lines := make([]string, len(mechanisms))
	for i, m := range mechanisms {
		lines[i] = fmt.Sprintf("e %x", m)
	}
	return Rule(strings.Join(lines, "\n"))
}

// DerivesOnHost exempts C_DeriveKey from the attribute rules, like a module that keeps ECDH secrets in host memory.
func DerivesOnHost() Rule { return "k" }

// ListedBy loads the underlying module's function list from symbol instead of C_GetFunctionList, as NSS requires in
// FIPS mode.
func ListedBy(symbol string) Rule { return Rule("s " + symbol) }

// TokenFlags sets and clears flags in CK_TOKEN_INFO.
func TokenFlags(set, unset uint) Rule { return Rule(fmt.Sprintf("p %x %x", set, unset)) }

// InitializesWith passes parameters to the underlying module's C_Initialize, for callers that cannot.
func InitializesWith(parameters string) Rule { return Rule("i " + parameters) }

// Shim returns the path of a PKCS#11 module that forwards calls to the given module and applies the rules to them. It
// requires a C compiler.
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
