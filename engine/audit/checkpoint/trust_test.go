package checkpoint

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/treetest"
)

// testHistory is a cluster that had node a until joined, nodes a, b and c until shrunk, and then node a again.
type testHistory struct {
	logs           map[string]*Signer
	cosigners      map[string]*Cosigner
	joined, shrunk time.Time
	memberships    []Membership
}

func newTestHistory(t testing.TB) *testHistory {
	h := &testHistory{logs: map[string]*Signer{}, cosigners: map[string]*Cosigner{}}
	all := map[string]string{}
	for _, name := range []string{"a", "b", "c", "outside"} {
		h.logs[name], h.cosigners[name] = newSigner(t, name), newCosigner(t, name)
		all[name] = h.cosigners[name].Key()
	}
	delete(all, "outside")
	// Cosignatures carry the real time, so they claim to be later than both changes.
	h.joined, h.shrunk = time.Unix(1000, 0), time.Unix(2000, 0)
	alone, origin := map[string]string{"a": all["a"]}, Origin("bank", "a")
	h.memberships = []Membership{
		{Cluster: "bank", Until: h.joined, Threshold: 1, Nodes: alone, Sizes: map[string]int64{origin: 10}},
		{
			Cluster: "bank", Until: h.shrunk, Threshold: 2, Nodes: all, Keys: h.logs["b"].Keys(),
			Sizes: map[string]int64{origin: 20, Origin("bank", "b"): WholeLog},
		},
		{Cluster: "bank", Threshold: 1, Nodes: alone},
	}
	return h
}

// file returns the policy of the time when the nth membership was current.
func (h *testHistory) file(t testing.TB, n int) []byte {
	t.Helper()
	history := slices.Clone(h.memberships[:n+1])
	history[n].Until, history[n].Sizes = time.Time{}, nil
	var nodes []Node
	for name, key := range history[n].Nodes {
		nodes = append(nodes, Node{Log: h.logs[name].Keys(), Witness: key})
	}
	file, err := ClusterPolicy(nodes, []ExternalWitness{{Key: h.cosigners["outside"].Key(), Optional: true}})
	if err == nil {
		file, err = AppendHistory(file, history)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func (h *testHistory) signed(t *testing.T, log string, head tlog.Tree, by string) []byte {
	var cosigners []*Cosigner
	for name := range strings.FieldsSeq(by) {
		cosigners = append(cosigners, h.cosigners[name])
	}
	return cosign(t, sign(t, h.logs[log], head), cosigners...)
}

func mustParsePolicy(t *testing.T, file []byte) *Policy {
	t.Helper()
	policy, err := ParsePolicy(file)
	if err != nil {
		t.Fatalf("%v in\n%s", err, file)
	}
	return policy
}

func TestPastMemberships(t *testing.T) {
	h := newTestHistory(t)
	for _, c := range []struct {
		name     string
		policy   int // index of the current membership
		log      string
		size     int64
		by       string
		from, to int64 // Unix seconds; 0 is open
		proven   bool
	}{
		{"before the join", 1, "a", 10, "a", 0, 900, true},
		{"before the join, without a cosignature", 1, "a", 10, "", 0, 900, true},
		{"alone, with more records than before the join", 1, "a", 11, "a", 0, 900, false},
		{"alone, for a time after the join", 1, "a", 10, "a", 0, 1001, false},
		{"a majority", 1, "a", 11, "a c", 0, 0, true},
		{"a new node alone", 1, "b", 5, "b", 0, 900, false},
		{"a former majority", 2, "b", 50, "b c", 0, 1900, true},
		{"a former majority, for a later time", 2, "b", 50, "b c", 0, 2001, false},
		{"a removed node alone", 2, "b", 50, "b", 1100, 1900, false},
		{"the survivor, for the time of three nodes", 2, "a", 30, "a", 1100, 1900, false},
		{"the survivor, from the beginning", 2, "a", 30, "a", 0, 0, false},
		{"the survivor, for its own time", 2, "a", 30, "a", 2000, 0, true},
		{"a node that is newer than the policy", 0, "b", 5, "a b", 0, 0, false},
	} {
		at := func(seconds int64) time.Time {
			if seconds == 0 {
				return time.Time{}
			}
			return time.Unix(seconds, 0)
		}
		_, head := grow(c.size)
		trusted, err := mustParsePolicy(t, h.file(t, c.policy)).Verify(h.signed(t, c.log, head, c.by))
		if err == nil {
			err = trusted.Covers(at(c.from), at(c.to))
		}
		if (err == nil) != c.proven || err != nil && !errors.Is(err, ErrUnproven) {
			t.Errorf("%s: got %v, want success = %v, and ErrUnproven on failure", c.name, err, c.proven)
		}
	}
}

func TestPastMembershipCannotPostdate(t *testing.T) {
	h := newTestHistory(t)
	_, head := grow(10)
	trusted, err := mustParsePolicy(t, h.file(t, 1)).Verify(h.signed(t, "a", head, "a"))
	if err != nil || !trusted.SignedAt.Equal(h.joined) {
		t.Errorf("signed at %v, want %v: %v", trusted.SignedAt, h.joined, err)
	}
}

func TestProofsOfASingleNode(t *testing.T) {
	h := newTestHistory(t)
	check := func(policy int, size, index int64) error {
		tree, head := grow(size)
		proof, err := Prove(h.signed(t, "a", head, "a"), index, tree)
		if err != nil {
			t.Fatal(err)
		}
		_, err = proof.Check(treetest.Leaf(index), mustParsePolicy(t, h.file(t, policy)))
		return err
	}
	if err := errors.Join(check(1, 10, 9), check(2, 30, 20)); err != nil {
		t.Error(err)
	}
	if err := check(2, 30, 19); !errors.Is(err, ErrUnproven) {
		t.Errorf("a record from the time of three nodes: %v", err)
	}
	h.memberships[0].Sizes[Origin("bank", "a")] = UnknownSize
	if err := check(1, 30, 25); !errors.Is(err, ErrUnproven) {
		t.Errorf("a record that may be newer than the join: %v", err)
	}
}

func TestRequireWitness(t *testing.T) {
	h := newTestHistory(t)
	_, head := grow(10)
	for n := range h.memberships {
		file, err := RequireWitness(h.file(t, n))
		if err == nil {
			file, err = RequireWitness(file) // a single node's policy may require it already
		}
		if err != nil {
			t.Fatal(err)
		}
		policy := mustParsePolicy(t, file)
		// The checkpoint is from before the join, so the error must not blame the other nodes.
		_, err = policy.Verify(h.signed(t, "a", head, "a"))
		if !errors.Is(err, ErrUnproven) || strings.Contains(err.Error(), `"node-`) {
			t.Errorf("membership %d without the witness: %v", n, err)
		}
		if _, err := policy.Verify(h.signed(t, "a", head, "a outside")); err != nil {
			t.Errorf("membership %d: %v", n, err)
		}
	}
	file, err := RequireWitness(h.file(t, 1), newCosigner(t, "auditor").Key())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := mustParsePolicy(t, file).Verify(h.signed(t, "a", head, "a b outside")); !errors.Is(err, ErrUnproven) {
		t.Errorf("with another witness than the given one: %v", err)
	}
	if _, err := RequireWitness([]byte("quorum none\n")); !errors.Is(err, ErrNoWitness) {
		t.Errorf("without witnesses: %v", err)
	}
}

func TestMembers(t *testing.T) {
	h := newTestHistory(t)
	policy := mustParsePolicy(t, h.file(t, 2))
	for _, c := range []struct {
		from, to time.Time
		want     string
	}{
		{time.Time{}, h.joined, "a"},
		{time.Time{}, h.joined.Add(time.Second), "a b c"},
		{h.shrunk.Add(-time.Second), time.Time{}, "a b c"},
		{h.shrunk, time.Time{}, "a"},
	} {
		if got := strings.Join(policy.Members("bank", c.from, c.to), " "); got != c.want {
			t.Errorf("from %v to %v: %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
