package cluster

import (
	"archive/tar"
	"compress/gzip"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// unpack extracts a data directory written by an earlier release into a temporary directory.
func unpack(t testing.TB, archive string) string {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(path, b, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestGoldenLog checks that directories written by earlier releases still produce the same state. Add an archive for
// each new version; never change an existing one.
func TestGoldenLog(t *testing.T) {
	for _, golden := range []struct {
		file, digest string
		index        uint64
	}{
		// Written by the last single-node release, with commands 1 to 53 of version 1.
		{"v1-log.tar.gz", "4c4ee1bfb962c17603d9371f9c9995f4d7c7c6f533ac371341ec0488adbb67cb", 52},
	} {
		t.Run(golden.file, func(t *testing.T) {
			cfg := testConfig(t, unpack(t, filepath.Join("testdata", golden.file)))
			n := mustOpen(t, cfg)
			index, digest := n.Digest()
			if index != golden.index || hex.EncodeToString(digest[:]) != golden.digest {
				t.Fatalf("digest %x at %d", digest, index)
			}
			mustPropose(t, n, command.LeaseUsage{Key: statetest.OrchardKey(2, 2), Count: 1})
			mustClose(t, n)
			if n = mustOpen(t, cfg); n.View().Tenant("ten-b").Version(statetest.OrchardKey(2, 2)).Leased != 10 {
				t.Fatal("what was written after the upgrade is gone")
			}
		})
	}
}

// TestUpgrade checks that version 2 commands are rejected until protocol version 2 is finalized.
func TestUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, unpack(t, filepath.Join("testdata", "v1-log.tar.gz"))))
		second := command.RecordBackup{}
		_, err := n.Propose(testContext(t), second)
		if !errors.Is(err, fault.Conflict) || !strings.Contains(detailOf(err), "cluster finalise 2") {
			t.Fatalf("Propose: got %v, want Conflict containing \"cluster finalise 2\"", err)
		}
		if err := n.checkCommandVersion(statetest.ByOwner(second)); !errors.Is(err, fault.Conflict) {
			t.Fatalf("guarded: %v", err)
		}
		if err := n.checkCommandVersion(command.Once{Command: statetest.Encoded(statetest.ByOwner(second))}); !errors.Is(err, fault.Conflict) {
			t.Fatalf("once: %v", err)
		}
		if err := n.checkCommandVersion(statetest.ByOwner(statetest.LeaseOne)); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, n, statetest.NewMember("node-1")) // a member that runs an old release
		if _, err := n.Propose(testContext(t), command.FinalizeVersion{Version: 2}); !errors.Is(err, fault.Conflict) {
			t.Fatalf("Propose: got %v, want Conflict", err)
		}
		mustPropose(t, n, command.UpdateMember{ID: "node-1", Address: "node-1.example.com:8444", CommandVersion: 2}, command.FinalizeVersion{Version: 2})
		if err := n.checkCommandVersion(statetest.ByOwner(second)); err != nil {
			t.Fatal(err)
		}
		if _, err := n.Propose(testContext(t), command.FinalizeVersion{Version: 1}); !errors.Is(err, fault.Conflict) {
			t.Fatalf("back: %v", err)
		}
	})
}

// TestOutdatedNodeStops checks that a node stops with an explanation if the log or a snapshot finalizes a protocol
// version that it does not support.
func TestOutdatedNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		later := command.LatestVersion() + 1
		mustPropose(t, n, statetest.NewCluster(), statetest.Changed(statetest.NewMember("node-1"), func(c *command.AddMember) { c.Member.CommandVersion = later }))
		if _, err := n.Propose(testContext(t), command.FinalizeVersion{Version: later}); err != nil && fault.Of(err) != fault.LedgerUnavailable {
			t.Fatalf("FinalizeVersion: got %v, want nil or LedgerUnavailable", err)
		}
		stopped := func(err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "finalized at protocol version") {
				t.Fatalf("got %v, want an error containing \"finalized at protocol version\"", err)
			}
		}
		stopped(<-n.Failed())
		mustClose(t, n)
		stopped(openFails(t, cfg))
		f := testFSM(t)
		statetest.MustApply(t, f.db, state.Apply, statetest.NewCluster(), statetest.Changed(statetest.NewMember("node-1"), func(c *command.AddMember) { c.Member.CommandVersion = later }),
			command.FinalizeVersion{Version: later})
		f.publish(effects{applied: 9})
		stopped(roundTrip(t, f).failure())
	})
}
