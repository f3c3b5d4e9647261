package sink

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
)

// Records modified on disk before they are sent are flagged. No other record is flagged, including at segment
// boundaries and sink restarts.
func TestChangedRecordsAreMarked(t *testing.T) {
	dir := t.TempDir()
	l, err := audit.Open(audit.Config{Dir: dir, Node: "node-1", SegmentBytes: 1 << 20})
	check(t, err)
	defer func() { check(t, l.Close()) }()
	c, deliver := fileSink(t, l)
	appendRecords(t, l, 2)
	deliver()
	for range 4 {
		appendRecords(t, l, 10)
		appendTexts(t, l)
	}
	if got := deliver(); got != strings.Join(linesOf(t, l), "\n")+"\n" {
		t.Fatalf("the file has %d bytes, and not those of the log", len(got))
	}

	from := l.Status().Sequence
	appendRecords(t, l, 9)
	genuine := linesOf(t, l)[from:]
	segments, err := filepath.Glob(dir + "/audit-0*.log")
	check(t, err)
	newest := segments[len(segments)-1]
	text, err := os.ReadFile(newest)
	check(t, err)
	forge := func(line string) string { return strings.Replace(line, "app_billing_1", "app_billing_2", 1) }
	rewritten, _, _ := strings.Cut(forge(genuine[5]), hashStart)
	sum := sha256.Sum256([]byte(rewritten))
	rewritten += hashStart + hex.EncodeToString(sum[:]) + hashEnd
	text = bytes.Replace(text, []byte(genuine[2]), []byte(forge(genuine[2])), 1)
	text = bytes.Replace(text, []byte(genuine[5]), []byte(rewritten), 1)
	check(t, os.WriteFile(newest, text, 0o600))

	check(t, os.Truncate(c.Target.(*File).Path, 0))
	got := strings.Split(deliver(), "\n")
	for i, want := range []string{
		genuine[0], genuine[1], `"reason":"changed: the record does not match its hash"`, genuine[3], genuine[4], rewritten,
		`"reason":"changed: the record does not go on from the one before"`, genuine[7], genuine[8], "",
	} {
		if mark := strings.HasPrefix(want, `"reason"`); !mark && got[i] != want || mark && !strings.Contains(got[i], want) {
			t.Errorf("line %d is\n%s, want\n%s", i, got[i], want)
		}
	}
}

func BenchmarkChangeOf(b *testing.B) {
	line := []byte(`{"v":1,"seq":1,"synced":0,"prev":"` + strings.Repeat("0", hashDigits) + `",` + strings.Repeat(" ", 500))
	sum := sha256.Sum256(line)
	line = append(hex.AppendEncode(append(line, hashStart...), sum[:]), hashEnd...)
	for b.Loop() {
		if detectTampering(line, audit.Hash{}) != "" {
			b.Fatal("changed")
		}
	}
}
