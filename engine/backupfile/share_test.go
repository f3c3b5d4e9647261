package backupfile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/sys/stall"
)

// hang occupies all calls to a directory until the test ends, as a hung share does.
func hang(t *testing.T, d *Directory) {
	var started sync.WaitGroup
	for range stall.MaxCalls {
		started.Add(1)
		go func() {
			_ = d.do(t.Context(), func() error {
				started.Done()
				<-t.Context().Done()
				return nil
			})
		}()
	}
	started.Wait()
}

// Clients have no timeout for backup operations, so the node must end them.
func TestHungShareBlocksNoCall(t *testing.T) {
	d, _ := directory(t)
	d.Track(t.TempDir(), "share")
	mustPut(t, d, fileName(1), []byte("x"))
	reading, cancel := context.WithCancel(t.Context())
	opened, err := d.Get(reading, fileName(1))
	if err != nil {
		t.Fatal(err)
	}
	hang(t, d)
	time.AfterFunc(time.Millisecond, cancel)
	if _, err := io.ReadAll(opened); !errors.Is(err, context.Canceled) {
		t.Errorf("read: got %v, want a cancellation", err)
	}
	if err := opened.Close(); err != nil {
		t.Error(err)
	}
	archive := ArchiveOf(d)
	for name, call := range map[string]func(ctx context.Context) error{
		"put":     func(ctx context.Context) error { return d.Put(ctx, fileName(2), strings.NewReader("x")) },
		"get":     func(ctx context.Context) error { return second(d.Get(ctx, fileName(1))) },
		"part":    func(ctx context.Context) error { return second(d.Part(ctx, fileName(1), 0, 1)) },
		"list":    func(ctx context.Context) error { return second(d.List(ctx)) },
		"delete":  func(ctx context.Context) error { return d.Delete(ctx, fileName(1)) },
		"claim":   func(ctx context.Context) error { return second(d.Claim(ctx, History{})) },
		"mounted": func(ctx context.Context) error { return second(d.Mounted(ctx)) },
		"remote":  func(ctx context.Context) error { return second(d.Remote(ctx)) },
		"create":  func(ctx context.Context) error { return archive.Create(ctx, "a", nil) },
		"open":    func(ctx context.Context) error { return second(archive.Open(ctx, "a")) },
		"entries": func(ctx context.Context) error { return second(archive.List(ctx, "")) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: got %v, want a timeout", name, err)
		}
		cancel()
	}
}

func TestFilesAreWrittenAndReadInPieces(t *testing.T) {
	d, _ := directory(t)
	for i, size := range []int{0, chunkBytes - 1, chunkBytes, syncBytes + 1} {
		data := content(size)
		if err := d.Put(t.Context(), fileName(byte(i)), bytes.NewReader(data)); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(mustGet(t, d, fileName(byte(i))), data) {
			t.Errorf("a file of %d bytes has changed", size)
		}
	}
}
