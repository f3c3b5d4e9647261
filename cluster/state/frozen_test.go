package state

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
)

// releasedVersion is the newest cluster protocol version that a release supports.
const releasedVersion = 4

// Files that describe released protocol versions. No flag rewrites them.
const (
	releasedRejectionsFile = "testdata/rejections-v4.golden"
	releasedSchemaFile     = "testdata/schema-v4.golden"
)

// frozenFiles holds the SHA-256 digest of each file, so that a search and replace cannot change a file along with the
// code that it pins.
var frozenFiles = map[string]string{
	releasedRejectionsFile: "f27ec2dc2d5499a754b4898fc17a51c56806c460f8d7303b3afdfcb23d5215ee",
	releasedSchemaFile:     "470da8c156b2eb509338ff63cbb03d4b6ac69d613f60b4906808edf2852717b8",
}

// frozenLines returns the lines of a file in frozenFiles.
func frozenLines(t *testing.T, name string) []string {
	t.Helper()
	text := readText(t, name)
	if fmt.Sprintf("%x", sha256.Sum256([]byte(text))) != frozenFiles[name] {
		t.Fatalf("%s describes a released version and must not change; restore it", name)
	}
	return splitLines(text)
}

func readText(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func splitLines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}
