package spool

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// fakeQuota limits the size of a queue.
type fakeQuota struct{ limit, used int64 }

func (r *fakeQuota) resize(n int64) error {
	if n > r.limit {
		return errors.New("no room")
	}
	r.used = n
	return nil
}

func newQueue(t *testing.T, limit int64) (*fakeQuota, *Queue) {
	t.Helper()
	s, err := New(filepath.Join(t.TempDir(), "spool"), 0)
	if err != nil {
		t.Fatal(err)
	}
	r := &fakeQuota{limit: limit}
	q, err := s.Queue(r.resize)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = q.Close() })
	return r, q
}

// TestInOrder checks that data written and read concurrently arrives in order and that its quota is released.
func TestInOrder(t *testing.T) {
	r, q := newQueue(t, 1<<30)
	total := 8 << 20
	if testenv.Short(t) {
		total = 1 << 20
	}
	sent := sha256.New()
	go func() {
		rng := rand.New(rand.NewPCG(1, 2))
		block := make([]byte, BlockBytes)
		for left := total; left > 0; {
			n := min(left, 1+rng.IntN(BlockBytes))
			for i := range n {
				block[i] = byte(rng.Uint32())
			}
			if _, err := q.Write(block[:n]); err != nil {
				q.CloseWrite(err)
				return
			}
			sent.Write(block[:n])
			left -= n
		}
		q.CloseWrite(io.EOF)
	}()
	got := sha256.New()
	n, err := io.Copy(got, q)
	if err != nil || n != int64(total) || !bytes.Equal(got.Sum(nil), sent.Sum(nil)) {
		t.Fatalf("%d of %d bytes, %v", n, total, err)
	}
	if r.used != 0 {
		t.Errorf("%d bytes are still counted", r.used)
	}
}

// TestFull checks that a write that does not fit is rejected entirely and succeeds once the reader frees space.
func TestFull(t *testing.T) {
	r, q := newQueue(t, 3*BlockBytes)
	block := bytes.Repeat([]byte{7}, BlockBytes)
	for range 2 {
		if _, err := q.Write(block); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := q.Write(block); !errors.Is(err, ErrFull) {
		t.Fatalf("got %v, want ErrFull", err)
	}
	if _, err := io.ReadFull(q, make([]byte, 2*BlockBytes)); err != nil {
		t.Fatal(err)
	}
	if !q.WaitDrained() {
		t.Fatal("it is closed")
	}
	if _, err := q.Write(block); err != nil {
		t.Fatal(err)
	}
	q.store.minFree = 1 << 62
	if _, err := q.Write(block); !errors.Is(err, ErrFull) {
		t.Errorf("it takes what the disk must keep free: %v", err)
	}
	if err := q.Close(); err != nil || r.used != 0 {
		t.Errorf("%v, %d bytes are still counted", err, r.used)
	}
}

// TestFileIsEncrypted checks that the spool file is unlinked and contains no plaintext.
func TestFileIsEncrypted(t *testing.T) {
	_, q := newQueue(t, 1<<20)
	secret := []byte("a patient's record")
	if _, err := q.Write(secret); err != nil {
		t.Fatal(err)
	}
	if entries, err := os.ReadDir(q.store.dir); err != nil || len(entries) != 0 {
		t.Errorf("got %v, %v, want an empty spool directory", entries, err)
	}
	raw, err := io.ReadAll(io.NewSectionReader(q.file, 0, 1<<20))
	if err != nil || len(raw) < len(secret) || bytes.Contains(raw, secret) {
		t.Errorf("%d bytes in the file, %v", len(raw), err)
	}
	raw[len(raw)-1] ^= 1
	if _, err := q.file.WriteAt(raw, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := q.Read(make([]byte, 100)); !errors.Is(err, errCorrupt) {
		t.Errorf("a changed byte: %v", err)
	}
}

// TestCloseWakesWaiters checks that Close unblocks waiting goroutines.
func TestCloseWakesWaiters(t *testing.T) {
	_, q := newQueue(t, 1<<20)
	done := make(chan error)
	go func() {
		_, err := q.Read(make([]byte, 1))
		done <- err
	}()
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want os.ErrClosed", err)
	}
	if q.WaitDrained() {
		t.Error("a closed queue is drained")
	}
}
