package peers

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/cluster"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

func noView() *cluster.View { return nil }

func memberAt(id, address string, key byte) Member {
	return Member{ID: id, Address: address, Key: bytes.Repeat([]byte{key}, 32)}
}

// TestMemberListOutlivesTheProcess checks that a restarted node knows its peers before it has replayed the Raft log.
func TestMemberListOutlivesTheProcess(t *testing.T) {
	dir := t.TempDir()
	l, err := OpenMemberList(datadir.Dir(dir))
	if err != nil {
		t.Fatal(err)
	}
	l.Learn([]Member{memberAt("node_a", "a:8444", 1), memberAt("node_b", "b:8444", 2)})
	if err := l.Save(); err != nil {
		t.Fatal(err)
	}
	if l, err = OpenMemberList(datadir.Dir(dir)); err != nil {
		t.Fatal(err)
	}
	key, ok := l.Key("node_b")
	if !ok || key != [32]byte(bytes.Repeat([]byte{2}, 32)) {
		t.Errorf("node_b is %x, %t", key, ok)
	}
	if seeds := l.Seeds(); len(seeds) != 2 || seeds[0].Address != "a:8444" {
		t.Errorf("seeds are %+v", seeds)
	}
	if _, ok := l.Key("node_c"); ok {
		t.Error("a stranger is a member")
	}
}

// TestRemovedMembersStayRemoved checks that a stale member list from a peer cannot reinstate a removed member.
func TestRemovedMembersStayRemoved(t *testing.T) {
	l, err := OpenMemberList(datadir.Dir(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	gone := memberAt("node_a", "a:8444", 1)
	gone.Removed = true
	l.Learn([]Member{gone})
	l.Learn([]Member{memberAt("node_a", "a:8444", 1)})
	if _, ok := l.Key("node_a"); ok {
		t.Error("a removed node is a member again")
	}
	if len(l.Seeds()) != 0 {
		t.Error("a removed node is a seed")
	}
}

// TestInvariant04RemovalSurvivesRestart restarts a node whose saved member list and state precede a removal.
func TestInvariant04RemovalSurvivesRestart(t *testing.T) {
	db := state.New()
	statetest.MustApply(t, db, state.Apply, statetest.NewCluster(), statetest.NewMember("node_a"))
	staleView := func() *cluster.View { return state.NewView(db, 1) }

	for name, view := range map[string]func() *cluster.View{"no state": noView, "stale state": staleView} {
		t.Run(name, func(t *testing.T) {
			dir := datadir.Dir(t.TempDir())
			before := newMemberList(dir, noView)
			before.Learn([]Member{memberAt("node_a", "a:8444", 1), memberAt("node_b", "b:8444", 2)})
			removals := []byte(`{"index":2,"members":["node_a"]}`)
			err := errors.Join(before.Save(), os.Mkdir(dir.RaftDir(), 0o700),
				os.WriteFile(filepath.Join(dir.RaftDir(), "removals"), removals, 0o600))
			if err != nil {
				t.Fatal(err)
			}

			l := newMemberList(dir, view)
			if err := l.Load(); err != nil {
				t.Fatal(err)
			}

			if _, ok := l.Key("node_a"); ok {
				t.Error("the removed member is accepted")
			}
			if seeds := l.Seeds(); len(seeds) != 1 || seeds[0].ID != "node_b" {
				t.Errorf("seeds: got %+v, want only node_b", seeds)
			}
		})
	}
}

// TestInvariant04StrangersOfABadMember covers a member that advertises an unapproved node and is then removed. Nodes
// with up-to-date state must not treat the unapproved node as a member.
func TestInvariant04StrangersOfABadMember(t *testing.T) {
	l, err := OpenMemberList(datadir.Dir(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	l.LearnRecords([]entity.Member{{ID: "node_x", Address: "x:8444", Key: [32]byte{1}, Status: entity.MemberActive}})
	if _, ok := l.Key("node_x"); !ok {
		t.Fatal("a node that is behind does not listen to the others")
	}
	current := true
	l.current = func() bool { return current }
	if _, ok := l.Key("node_x"); ok {
		t.Error("a stranger is a member")
	}
	if _, ok := l.Find("node_x"); ok {
		t.Error("a stranger has an address")
	}
}

func TestDamagedMemberList(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, membersFile), []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenMemberList(datadir.Dir(dir)); err == nil || !strings.Contains(err.Error(), "delete this file") {
		t.Errorf("OpenMemberList: got %v, want an error that advises deleting the file", err)
	}
	l := newMemberList(datadir.Dir(dir), noView)
	l.Learn([]Member{{ID: "node_a", Key: []byte{1}}})
	if _, ok := l.Key("node_a"); ok {
		t.Error("a member with half a key is accepted")
	}
}
