package testenv

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// packageDir is the directory of the package under test. It is read at startup, because a test may change directory.
var packageDir, errPackageDir = os.Getwd()

// recordDeferred appends a test to the file that TEST_DEFERRED names, if that variable is set. Each line is a package
// directory, a tab and the name of a top-level test; tools/dev/deferred.sh reads them. A subtest defers its whole test,
// because it may depend on its siblings.
func recordDeferred(name string) error {
	list := os.Getenv("TEST_DEFERRED")
	if list == "" {
		return nil
	}
	if errPackageDir != nil {
		return errPackageDir
	}
	// Test processes share the file. With O_APPEND, their lines cannot overwrite each other.
	f, err := os.OpenFile(list, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	test, _, _ := strings.Cut(name, "/")
	_, err = fmt.Fprintf(f, "%s\t%s\n", packageDir, test)
	return errors.Join(err, f.Close())
}
