package programs

import (
	"io/fs"
	"os"
	"regexp"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestTestsUseTheLauncher(t *testing.T) {
	testenv.Convention(t)
	exceptions := map[string]string{
		"appliance/test/programs/process.go":                  "is the launcher",
		"api/sdk/sdktest/sdktest.go":                          "ships with the SDK, and may import nothing else",
		"appliance/cmd/cmdutil/signal_test.go":                "closes the pipes of a running process",
		"appliance/test/clustertest/network_linux_test.go":    "checks for leaked children, so must not wait for them",
		"appliance/test/clustertest/supervisor_linux_test.go": "starts on a thread with a namespace and a disk filter",
		"hsm/process_test.go":                                 "checks for a leaked child, so must not wait for it",
		"tools/dev/clients/migration_test.go":                 "is in a module that does not depend on this one",
		"tools/dev/clients/node_test.go":                      "is in a module that does not depend on this one",
		"tools/dev/compat/cmd/compat/tests.go":                "parses a stream of any length, and may lose no line",
		"tools/dev/witnesses/checkers_test.go":                "is in a module that does not depend on this one",
	}
	ignored := regexp.MustCompile(`^dist$|^\.\w`) // .cache holds the source of releases
	testCode := regexp.MustCompile(`^tools/dev/.*\.go$|(test|testbed)/.*\.go$|_test\.go$`)
	startsCommand := regexp.MustCompile(`(?s)"os/exec".*\.Start\(\)`)
	root := os.DirFS("../../..")
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && ignored.MatchString(path) {
			return fs.SkipDir
		}
		if err != nil || !testCode.MatchString(path) {
			return err
		}
		source, err := fs.ReadFile(root, path)
		if startsCommand.Match(source) {
			if exceptions[path] == "" {
				t.Errorf("%s starts a process itself; use programs.Start, or add an exception with a reason", path)
			}
			delete(exceptions, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for path := range exceptions {
		t.Errorf("%s no longer needs its exception; remove it", path)
	}
}
