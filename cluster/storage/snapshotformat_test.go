package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
)

// longRecords are n records of 1000 bytes.
func longRecords(n int) Records {
	return func(yield func([]byte) error) error {
		for i := range n {
			if err := yield(bytes.Repeat([]byte{byte(i)}, 1000)); err != nil {
				return err
			}
		}
		return nil
	}
}

func countLong(b []byte) (uint64, error) { return uint64(len(b) / 1000), nil }

func snapshotOf200Records(t testing.TB, k *Keys) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := k.WriteSnapshot(&b, &raft.SnapshotMeta{Index: 9, Term: 1}, 7, longRecords(200)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// split splits a snapshot into its header and frames.
func split(t testing.TB, stream []byte) (head []byte, frames [][]byte) {
	t.Helper()
	head, rest := stream[:len(snapshotMagic)+seal.StreamIDBytes], stream[len(snapshotMagic)+seal.StreamIDBytes:]
	for len(rest) > 0 {
		n := 4 + binary.BigEndian.Uint32(rest)
		frames = append(frames, rest[:n])
		rest = rest[n:]
	}
	return head, frames
}

func join(head []byte, frames ...[]byte) []byte {
	return append(bytes.Clone(head), bytes.Join(frames, nil)...)
}

func TestSnapshotOfManyFrames(t *testing.T) {
	k := testKeys(t, "cls")
	stream := snapshotOf200Records(t, k)
	if applied, err := k.ReadSnapshot(bytes.NewReader(stream), countLong); err != nil || applied != 7 {
		t.Fatalf("ReadSnapshot: got %d, %v, want applied index 7", applied, err)
	}
	_, frames := split(t, stream)
	if len(frames) < 5 {
		t.Fatalf("%d frames", len(frames))
	}
	for i, frame := range frames {
		if len(frame) > frameBytes+2048 {
			t.Errorf("frame %d has %d bytes", i, len(frame))
		}
	}
}

func TestSnapshotRefuses(t *testing.T) {
	k := testKeys(t, "cls")
	head, fr := split(t, snapshotOf200Records(t, k))
	otherHead, other := split(t, snapshotOf200Records(t, k))
	last := len(fr) - 1
	for name, c := range map[string]struct {
		stream []byte
		key    *Keys
		text   string
	}{
		"frames swapped":         {join(head, fr[0], fr[2], fr[1], fr[3], fr[last]), k, "frame 1 "},
		"frame repeated":         {join(head, fr[0], fr[1], fr[1], fr[2]), k, "frame 2 "},
		"frame left out":         {join(head, append([][]byte{fr[0]}, fr[2:]...)...), k, "frame 1 "},
		"last frame cut off":     {join(head, fr[:last]...), k, fmt.Sprintf("frame %d ", last-1)},
		"only the header":        {join(head, fr[0]), k, "frame 0 "},
		"frame after the last":   {join(head, append(slices.Clone(fr), fr[last])...), k, fmt.Sprintf("frame %d ", last)},
		"frame of another one":   {join(head, append([][]byte{fr[0], other[1]}, fr[2:]...)...), k, "frame 1 "},
		"head of another one":    {join(otherHead, fr...), k, "frame 0 "},
		"another cluster":        {join(head, fr...), testKeys(t, "another"), "frame 0 "},
		"nothing":                {nil, k, "read snapshot header"},
		"something else":         {bytes.Repeat([]byte("x"), 100), k, "not a snapshot"},
		"a later version":        {append([]byte("cssnap\x00\x02"), head[8:]...), k, "version 2"},
		"an impossible length":   {join(head, []byte{0xff, 0xff, 0xff, 0xff}), k, "invalid length"},
		"a length without frame": {join(head, []byte{0, 0, 1, 0}), k, "frame 0 "},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := c.key.ReadSnapshot(bytes.NewReader(c.stream), countLong); err == nil || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("ReadSnapshot: got %v, want an error containing %q", err, c.text)
			}
		})
	}
}

// TestSnapshotContentRefuses checks that correctly encrypted streams with invalid content are rejected.
func TestSnapshotContentRefuses(t *testing.T) {
	k := testKeys(t, "cls")
	marshal := func(v any) []byte {
		b, err := command.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	header, record := marshal(k.header(3, &raft.SnapshotMeta{})), []byte{1}
	foreign := marshal(testKeys(t, "other").header(3, &raft.SnapshotMeta{}))
	for name, c := range map[string]struct {
		frames [][]byte
		text   string
	}{
		"header alone":        {[][]byte{header}, "truncated after its header"},
		"header of another":   {[][]byte{foreign, marshal(snapshotTrailer{})}, "another cluster"},
		"rubbish as header":   {[][]byte{{1}, {1}}, "malformed"},
		"refused record":      {[][]byte{header, {0xff}, {1}}, "frame 1: no record"},
		"rubbish as trailer":  {[][]byte{header, record, {1}}, "snapshot trailer"},
		"wrong count":         {[][]byte{header, record, marshal(snapshotTrailer{Count: 2})}, "record count (2)"},
		"wrong digest":        {[][]byte{header, record, marshal(snapshotTrailer{Count: 1})}, "record count (1)"},
		"trailer, no records": {[][]byte{header, marshal(snapshotTrailer{Count: 1})}, "record count (1)"},
	} {
		t.Run(name, func(t *testing.T) {
			b := bytes.NewBufferString(snapshotMagic)
			w, err := seal.NewFrameWriter(b, k.seal, k.associatedData("cryptoserve/snapshot/1"))
			if err != nil {
				t.Fatal(err)
			}
			for i, frame := range c.frames {
				if err := w.Write(frame, i == len(c.frames)-1); err != nil {
					t.Fatal(err)
				}
			}
			_, err = k.ReadSnapshot(b, func(b []byte) (uint64, error) {
				if b[0] == 0xff {
					return 0, errors.New("no record")
				}
				return countBytes(b)
			})
			if err == nil || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("got %v, want an error containing %q", err, c.text)
			}
		})
	}
}

// TestInvariant02FlippedByteInSnapshot flips each byte of a small snapshot in turn, then bytes of its meta.json.
func TestInvariant02FlippedByteInSnapshot(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 5)
	id := snapshot(t, s, 50)
	mustClose(t, s)
	meta := filepath.Join(snapshotsDir, id, "meta.json")

	withOuterKeys(t, cfg.Keys)
	read := func(b []byte) error {
		r, size, err := cfg.Keys.openOuterSnapshot(bytes.NewReader(b), int64(len(b)))
		if err == nil {
			_, err = cfg.Keys.ReadSnapshot(io.NewSectionReader(r, 0, size), countBytes)
		}
		return err
	}
	notices := func(t *testing.T, whole []byte) {
		for i := range whole {
			if read(flip(whole, i)) == nil {
				t.Fatalf("byte %d of %d was not noticed", i, len(whole))
			}
			if read(whole[:i]) == nil {
				t.Fatalf("the cut at %d was not noticed", i)
			}
		}
		if read(append(bytes.Clone(whole), 0)) == nil {
			t.Fatal("an added byte was not noticed")
		}
		if err := read(whole); err != nil {
			t.Fatalf("the undamaged snapshot: %v", err)
		}
	}
	t.Run("state", func(t *testing.T) { notices(t, readFile(t, cfg.Dir, snapshotsDir, id, "state.bin")) })
	t.Run("state with a cover", func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		if err := withOuterKeys(t, cfg.Keys).UseOuterKey(2); err != nil {
			t.Fatal(err)
		}
		s := mustOpen(t, cfg)
		defer mustClose(t, s)
		write(t, s, 5)
		whole := readFile(t, cfg.Dir, snapshotsDir, snapshot(t, s, 5), "state.bin")
		if !bytes.HasPrefix(whole, []byte(outerMagic)) {
			t.Fatal("it has no cover")
		}
		notices(t, whole)
	})
	t.Run("meta.json", func(t *testing.T) {
		whole := readFile(t, cfg.Dir, meta)
		list, err := s.snaps.List()
		if err != nil {
			t.Fatal(err)
		}
		want := list[0]
		dir := copyDir(t, cfg.Dir)
		files, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		for i := range whole {
			for _, with := range []byte{0x01, 0x02, 0x10} {
				b := bytes.Clone(whole)
				b[i] ^= with
				if err := os.WriteFile(filepath.Join(dir, meta), b, 0o600); err != nil {
					t.Fatal(err)
				}
				s := &snapshotStore{files: files, dir: filepath.Join(dir, snapshotsDir), keys: cfg.Keys}
				list, err := s.List()
				if err != nil {
					if !strings.Contains(err.Error(), "snapshot "+id) {
						t.Fatalf("got %v, want an error containing %q", err, "snapshot "+id)
					}
					continue
				}
				got, r, err := s.Open(list[0].ID)
				if err != nil {
					if !errors.Is(err, ErrDamaged) || s.failure() == nil {
						t.Fatalf("Open: got %v, store failure %v, want ErrDamaged and a recorded failure", err, s.failure())
					}
					continue
				}
				// Only changes to whitespace and to the unused Peers field may go undetected.
				got.Peers = want.Peers
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("byte %d (%q) was not noticed", i, whole[max(0, i-10):i+1])
				}
				_ = r.Close()
			}
		}
	})
}

// TestSnapshotOfALeaderIsChecked checks that a snapshot from the leader is stored only if it is complete and matches
// this cluster and log position.
func TestSnapshotOfALeaderIsChecked(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	meta := raft.SnapshotMeta{
		Index: 1000, Term: 7, ConfigurationIndex: 1, Configuration: raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}},
	}
	var b bytes.Buffer
	if err := cfg.Keys.WriteSnapshot(&b, &meta, 1000, records(100)); err != nil {
		t.Fatal(err)
	}
	good := b.Bytes()
	_, trans := raft.NewInmemTransport("a")
	install := func(data []byte, index uint64) error {
		sink, err := s.Snapshots().Create(SnapshotVersion, index, 7, meta.Configuration, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(sink, bytes.NewReader(data)); err != nil {
			return errors.Join(err, sink.Cancel())
		}
		return sink.Close()
	}
	kept := func() int {
		t.Helper()
		entries, err := os.ReadDir(filepath.Join(cfg.Dir, snapshotsDir))
		if err != nil {
			t.Fatal(err)
		}
		return len(entries)
	}
	for name, data := range map[string][]byte{
		"nothing": {}, "cut": good[:len(good)-1], "cut after a frame": good[:100], "more": append(bytes.Clone(good), 0),
		"changed": flip(good, len(good)/2), "changed at the end": flip(good, len(good)-1), "changed head": flip(good, 0),
	} {
		if err := install(data, meta.Index); err == nil {
			t.Errorf("%s: it became a snapshot", name)
		}
		if kept() != 0 {
			t.Fatalf("%s: something is left", name)
		}
	}
	if err := install(good, meta.Index+1); err == nil || kept() != 0 {
		t.Fatal("a snapshot of another place was taken")
	}
	if err := install(good, meta.Index); err != nil || kept() != 1 {
		t.Fatalf("the good one: %v", err)
	}
}
