package storage

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/sensitive"
)

// withOuterKeys adds outer keys for master key generations 2 and 3.
func withOuterKeys(t testing.TB, k *Keys) *Keys {
	t.Helper()
	for generation := uint32(2); generation <= 3; generation++ {
		if err := k.AddOuterKey(generation, sensitive.New(bytes.Repeat([]byte{byte(generation)}, 32))); err != nil {
			t.Fatal(err)
		}
	}
	return k
}

// Content and length must survive a round trip through the outer encryption layer for all sizes near a frame boundary.
func TestOuterLayerOfEveryLength(t *testing.T) {
	k := withOuterKeys(t, testKeys(t, "cls"))
	if err := k.UseOuterKey(2); err != nil {
		t.Fatal(err)
	}
	for _, n := range []int{0, 1, 7, outerFrameBytes - 1, outerFrameBytes, outerFrameBytes + 1, 2*outerFrameBytes - 1, 2 * outerFrameBytes, 2*outerFrameBytes + 1, 5*outerFrameBytes + 99} {
		content := bytes.Repeat([]byte{1, 2, 3, 4, 5, 6, 7}, n/7+1)[:n]
		var disk bytes.Buffer
		w, err := k.newOuterWriter(&disk)
		if err != nil {
			t.Fatal(err)
		}
		for rest := content; len(rest) > 0; { // write in chunks that do not align with frames
			part := min(len(rest), 10_007)
			if _, err := w.Write(rest[:part]); err != nil {
				t.Fatal(err)
			}
			rest = rest[part:]
		}
		if err := w.finish(); err != nil {
			t.Fatal(err)
		}
		size := int64(disk.Len())
		r, length, err := k.openOuterSnapshot(bytes.NewReader(disk.Bytes()), size)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(io.NewSectionReader(r, 0, length)); err != nil || !bytes.Equal(got, content) || length != int64(n) {
			t.Errorf("%d bytes: got %d, said to be %d: %v", n, len(got), length, err)
		}
	}
}

// A directory stays encrypted under the newest master key that was used for it. If that key is missing, the error must
// name it.
func TestOuterLayerOfADirectory(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	withOuterKeys(t, cfg.Keys)
	s := mustOpen(t, cfg)
	write(t, s, 20)
	if err := cfg.Keys.UseOuterKey(3); err != nil {
		t.Fatal(err)
	}
	write(t, s, 20)
	if done, err := s.EncryptedUnder(3); err != nil || done {
		t.Errorf("the entries before are covered: %v", err)
	}
	var stored raft.Log
	if err := s.logs.store.GetLog(38, &stored); err != nil || !bytes.HasPrefix(stored.Data, []byte{0xFF, 0, 0, 0, 3}) {
		t.Errorf("entry 38 has no cover: %x, %v", stored.Data[:5], err)
	}
	mustClose(t, s)

	cfg.Keys = testKeys(t, "cls")
	if err := openFails(t, cfg); !errors.Is(err, ErrNoOuterKey) || errors.Is(err, ErrDamaged) {
		t.Errorf("without the key: %v", err)
	}
	cfg.Keys = withOuterKeys(t, testKeys(t, "cls"))
	s = mustOpen(t, cfg)
	defer mustClose(t, s)
	if now, _ := cfg.Keys.currentOuterKey(); now != 3 {
		t.Errorf("it goes on under %d", now)
	}
	if err := cfg.Keys.UseOuterKey(2); err != nil {
		t.Fatal(err)
	}
	if now, _ := cfg.Keys.currentOuterKey(); now != 3 {
		t.Errorf("it went back to %d", now)
	}
}
