package testenv

import (
	"os"
	"testing"
)

// Convention marks a test that compares the source, the manual or a generated file with a rule or a list, so that
// `make verify` runs it. The test keeps its tier. Its failures must name the file to edit or the command to run.
//
// tools/dev/marked.sh finds the call in the source, so it must be a statement of the test function itself.
func Convention(testing.TB) {}

// Generator is like Convention, for a test that also writes the file that it checks. `make generate` runs it too.
// Never use it for a golden file that pins a release or a stored format.
func Generator(testing.TB) {}

// Generating reports whether a Generator test should rewrite its file, as in `make generate`, instead of checking it.
func Generating() bool { return os.Getenv("TEST_GENERATE") != "" }
