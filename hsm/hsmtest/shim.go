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

// Any stands for every value of a Rule.
const Any = ^uint(0)

// What a call can get instead of a CKR code.
const (
	Hang  = 0xf0000001 // it never returns
	Abort = 0xf0000002 // the process ends
	Drop  = 0xf0000003 // the attribute is left out, and the call goes on
)

// Rule is something that a Shim does otherwise than the module behind it: a line of the file that testdata/shim.c reads.
type Rule string

// Manufacturer sets the manufacturer ID of the library and the token.
func Manufacturer(maker string) Rule { return Rule("m " + maker) }

// Returns has a function return a code instead of being called: on the calls first to last, counted from 1, or on all when both are 0.
func Returns(function string, code, first, last uint) Rule {
	return Rule(fmt.Sprintf("f %s %x %x %x", function, code, first, last))
}

// ReturnsOnce has one call return a code instead of being made: the call with this number in the life of a process, counted from 1 whatever
// the function. The file, which it makes, keeps it from doing so again.
func ReturnsOnce(file string, code, turn uint) Rule {
	return Rule(fmt.Sprintf("o %s %x %x", file, code, turn))
}

// FaultsIn lets a test inject errors while the module is in use. A function fails as long as the directory contains a
// file with its name, such as C_GenerateKey. The file holds the CKR code in hexadecimal.
func FaultsIn(dir string) Rule { return Rule("d " + dir) }

// RejectsAttribute has templates refused that hold an attribute, of the objects of a class and key type, with a value; each may be Any.
func RejectsAttribute(attribute, class, keyType, value, code uint) Rule {
	return Rule(fmt.Sprintf("a %x %x %x %x %x", attribute, class, keyType, value, code))
}

// Renumbers gives a mechanism another number; theirs is Any to take it away.
func Renumbers(mechanism, theirs uint) Rule { return Rule(fmt.Sprintf("n %x %x", theirs, mechanism)) }

// Retypes gives generic secrets of 32 bytes another key type.
func Retypes(theirs uint) Rule {
	return Rule(fmt.Sprintf("t %x %x", theirs, uint(pkcs11.CKK_GENERIC_SECRET)))
}

// LimitsLength limits the bytes that a function takes or gives.
func LimitsLength(function string, least, most, code uint) Rule {
	return Rule(fmt.Sprintf("l %s %x %x %x", function, least, most, code))
}

// RejectsReadOnlySessions rejects read-only sessions.
func RejectsReadOnlySessions(code uint) Rule { return Rule(fmt.Sprintf("r %x", code)) }

// GeneratesNonces has the module make the nonces of AES-GCM: it wants zeros, and writes its own in their place.
func GeneratesNonces() Rule { return "g" }

// ListedBy has the functions of the module behind listed by another function than C_GetFunctionList, as NSS lists those of its FIPS mode.
func ListedBy(symbol string) Rule { return Rule("s " + symbol) }

// Shim returns a module that passes its calls to another one, but for what the rules say. It needs a C compiler, as cgo does.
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

// builtShim compiles the shim once for a test program.
var builtShim = sync.OnceValues(func() ([]byte, error) {
	headers, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/miekg/pkcs11").Output()
	if err != nil {
		return nil, fmt.Errorf("find the header files of PKCS#11: %w", err)
	}
	dir, err := os.MkdirTemp("", "shim")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	library := filepath.Join(dir, "shim.so")
	c := exec.Command("gcc", "-xc", "-O1", "-shared", "-fPIC", "-I"+strings.TrimSpace(string(headers)), "-o", library, "-", "-ldl") // #nosec G204 -- all from here
	c.Stdin = strings.NewReader(string(shimSource))
	if said, err := c.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the shim: %w\n%s", err, said)
	}
	return os.ReadFile(library)
})
