package hsm

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// brokenModules creates files that cannot serve as a module.
const brokenModules = `
library() { echo "$2" | gcc -shared -fPIC -Wl,-z,lazy -o "$1" -x c - -x none -Wl,--no-as-needed $3; }
get='long C_GetFunctionList(void **out)'
good="long start(void) { return absent(); } void *list[2] = {0, start}; $get { *out = list; return 0; }"
mkdir vendor
library vendor/libtransport.so 'int transport;'
library dependent.so "long absent(void); $good" '-Lvendor -ltransport'
library unresolved.so "long absent(void); $good"
library early.so "long absent(void); $get { return absent(); }"
library failing.so "$get { return 5; }"
echo 'This is a text file, which is longer than the header of a shared library.' >text.so
cp failing.so foreign.so
printf '\025' | dd of=foreign.so bs=1 seek=18 conv=notrunc
cp failing.so narrow.so
printf '\001' | dd of=narrow.so bs=1 seek=4 conv=notrunc`

func TestLoadErrorsGiveTheCause(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-ec", brokenModules)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	wantCause := func(name string, err error, cause string) {
		t.Helper()
		if err == nil || strings.Count(err.Error(), cause) != 1 || strings.Contains(err.Error(), "C_Initialize") {
			t.Errorf("%s: got %v, want an error that has %q once, and blames no call", name, err, cause)
		}
	}
	probe := func(name string) error {
		_, err := Probe(t.Context(), Config{Module: filepath.Join(dir, name), TokenLabel: "t"})
		return err
	}

	causes := map[string]string{
		"dependent.so":           "libtransport.so: cannot open shared object file",
		"early.so":               "undefined symbol: absent",
		"failing.so":             "C_GetFunctionList failed",
		"foreign.so":             "another CPU architecture",
		"missing.so":             "as user ",
		"narrow.so":              "install the vendor's library for",
		"text.so":                "invalid ELF header",
		"vendor/libtransport.so": "does not export C_GetFunctionList",
	}
	if os.Geteuid() != 0 {
		causes["private.so"] = "Permission denied"
		if err := os.WriteFile(filepath.Join(dir, "private.so"), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	for name, cause := range causes {
		wantCause(name, probe(name), cause)
	}
	wantCause("a symbol that C_Initialize needs", probe("unresolved.so"), "undefined symbol: absent")
}
