package stream

import (
	"bytes"
	"crypto/fips140"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// inMode runs one test of this program again with a setting of GODEBUG=fips140.
func inMode(t *testing.T, mode, test string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$", "-test.v", "-test.count=1")
	cmd.Env = append(os.Environ(), "GODEBUG=fips140="+mode, "STREAM_FIPS="+mode)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+test) {
		t.Errorf("fips140=%s: %v\n%s", mode, err, out)
	}
}

// TestFIPSOn seals and opens with the module in FIPS mode.
func TestFIPSOn(t *testing.T) {
	if os.Getenv("STREAM_FIPS") != "on" {
		inMode(t, "on", "TestFIPSOn")
		return
	}
	if !fips140.Enabled() {
		t.Fatal("the module is not in FIPS mode")
	}
	var b bytes.Buffer
	w, err := NewWriter(&b, testKey, testAAD)
	if err != nil {
		t.Fatal(err)
	}
	want := pattern(3 * SegmentBytes)
	if _, err := w.Write(want); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for way, open := range entries(standard, testKey, testAAD) {
		if got, err := open(b.Bytes()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %v", way, len(got), err)
		}
	}
}

// TestFIPSOnly checks that encryption fails under GODEBUG=fips140=only, and that existing streams still decrypt.
func TestFIPSOnly(t *testing.T) {
	if os.Getenv("STREAM_FIPS") != "only" {
		inMode(t, "only", "TestFIPSOnly")
		return
	}
	if !fips140.Enforced() {
		t.Fatal("FIPS mode is not enforced")
	}
	if _, err := NewWriter(io.Discard, testKey, testAAD); err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want an error other than ErrDamaged", err)
	}
	var b bytes.Buffer
	var w *Writer
	var err error
	if fips140.WithoutEnforcement(func() { w, err = NewWriter(&b, testKey, testAAD) }); err != nil {
		t.Fatal(err)
	}
	want := pattern(SegmentBytes + 1)
	if _, err := w.Write(want); errors.Join(err, w.Close()) != nil {
		t.Fatalf("Write or Close failed (Write returned %v), want both to succeed", err)
	}
	for way, open := range entries(standard, testKey, testAAD) {
		if got, err := open(b.Bytes()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %v", way, len(got), err)
		}
	}
}
