package cluster

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

func manifestOf(b *state.Backup) backupfile.Manifest {
	at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	return backupfile.Manifest{
		ID: backupfile.NewID(at, [8]byte{1}), Cluster: b.Cluster, Node: "node-1", CreatedAt: at, Index: b.Index, Term: b.Term,
		StateDigest: b.Digest[:], Records: b.Records, MasterKCV: statetest.Fill(8, 1), Program: "1.0.0", Commands: 1,
	}
}

// rehearse reads a backup into memory and checks its consistency.
func rehearse(r io.Reader) (state.Report, error) {
	b, err := state.ReadBackup(r, nil)
	if err != nil {
		return state.Report{}, err
	}
	return b.Report(), nil
}

// newestCluster returns a CreateCluster command with the latest cluster protocol version.
func newestCluster() command.CreateCluster {
	c := statetest.NewCluster()
	c.Cluster.CommandVersion = command.LatestVersion()
	return c
}

// TestBackupOfANode backs up a node that keeps accepting writes: with its full log, after log compaction, and after a
// restart.
func TestBackupOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.TrailingLogs = 1
		n := mustOpen(t, cfg)
		mustPropose(t, n, newestCluster())
		mustPropose(t, n, statetest.FullTenant("ten-a", 1)...)
		check := func(what string, n *Node) {
			t.Helper()
			wantIndex, wantDigest := n.Digest()
			b, err := n.Backup()
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			mustPropose(t, n, statetest.NewTenant("later-"+strings.ReplaceAll(what, " ", "-")))
			var out bytes.Buffer
			if err := b.Write(&out); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			r, err := rehearse(&out)
			if err != nil || r.Digest != wantDigest || b.Digest != wantDigest || r.Index != wantIndex || r.Term == 0 || r.Records != b.Records ||
				r.Found != 0 || r.Cluster != cfg.ClusterID {
				t.Fatalf("%s: rehearsal: got %+v, %v, want index %d, digest %x as in the backup, "+
					"its records and cluster, a term, no problems", what, r, err, wantIndex, wantDigest)
			}
		}
		check("a log", n)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		check("a snapshot", n)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		mustClose(t, n)
		n = mustOpen(t, cfg)
		check("a start", n)
		index, term, digest, err := n.WriteBackup(io.Discard)
		if wantIndex, want := n.Digest(); err != nil || index != wantIndex || digest != want || term == 0 {
			t.Fatalf("got index %d, term %d, digest %x, %v, want index %d, a term, digest %x",
				index, term, digest, err, wantIndex, want)
		}
	})
}

// TestBackupTermAfterLogTruncation checks that the term is read from the snapshot once the log entry is gone.
func TestBackupTermAfterLogTruncation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, t.TempDir()))
		mustPropose(t, n, statetest.NewCluster(), statetest.NewTenant("ten-a"))
		want, err := n.storage.TermOf(n.View().Applied())
		if err != nil || want == 0 {
			t.Fatalf("TermOf: got %v, %v, want a nonzero term", want, err)
		}
		if _, err := n.storage.TermOf(n.View().Applied() + 1000); err == nil {
			t.Fatal("an entry that is not there has a term")
		}
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if err := n.storage.ClearLog(); err != nil {
			t.Fatal(err)
		}
		if got, err := n.storage.TermOf(n.View().Applied()); err != nil || got != want {
			t.Fatalf("term %d, not %d: %v", got, want, err)
		}
	})
}

// TestRehearsalOfRandomState checks that a backup of the state produced by random commands is consistent and has the
// same digest.
func TestRehearsalOfRandomState(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	rapid.Check(t, func(t *rapid.T) {
		db := state.New()
		index := uint64(0)
		for _, c := range initialCommands() {
			index++
			applyOne(t, db, index, c)
		}
		for range 20 + choose(t, "length", 64) {
			index++
			applyOne(t, db, index, drawCommand(t, state.NewView(db, 0)))
		}
		v := state.NewView(db, 5)
		b, err := state.NewBackup(v, "cls_0123456789abcdef", 4)
		if err != nil {
			t.Fatal(err)
		}
		var records bytes.Buffer
		if err := b.Write(&records); err != nil {
			t.Fatal(err)
		}
		r, err := rehearse(&records)
		if err != nil || r.Digest != v.Digest() || r.Found != 0 {
			t.Fatalf("rehearsal: got %+v, %v, want the view's digest and no problems", r, err)
		}
	})
}

// TestSealedBackup tests a backup end to end: it is encrypted, decrypted with only the key, and checked for consistency.
func TestSealedBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, t.TempDir()))
		mustPropose(t, n, newestCluster())
		mustPropose(t, n, statetest.FullTenant("ten-a", 1)...)
		b, err := n.Backup()
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		key := sensitive.New(statetest.Fill(32, 9))
		_, err = backupfile.Write(&file, key, manifestOf(b), b.Write)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(file.Bytes(), []byte(statetest.Orchard)) || bytes.Contains(file.Bytes(), statetest.Fill(keys.SaltBytes, 1)) {
			t.Fatal("a name or a salt can be read")
		}
		m, body, err := backupfile.Open(bytes.NewReader(file.Bytes()), key)
		if err != nil {
			t.Fatal(err)
		}
		r, err := rehearse(body)
		if err != nil || !bytes.Equal(m.StateDigest, r.Digest[:]) || m.Records != r.Records || m.Index != r.Index || r.Found != 0 {
			t.Fatalf("got manifest %+v, rehearsal %+v, %v, want equal digest, records and index, and no problems",
				m, r, err)
		}
		// A truncated backup must be rejected even if all of its records can be read.
		_, body, err = backupfile.Open(bytes.NewReader(file.Bytes()[:file.Len()-1]), key)
		if err == nil {
			_, err = rehearse(body)
		}
		if !errors.Is(err, backupfile.ErrDamaged) {
			t.Fatalf("a cut backup: %v", err)
		}
	})
}
