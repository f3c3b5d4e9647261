package checkpoint

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/note"
)

// ErrUnproven matches the errors that mean that a policy cannot vouch for a checkpoint, as opposed to those that show
// that the checkpoint was altered. Genuine evidence is unproven if a witness was unavailable or the policy is too old.
var ErrUnproven = errors.New("not proven")

// QuorumError means that a checkpoint has a valid signature of its log, but lacks cosignatures.
type QuorumError struct {
	Checkpoint
	Missing string // describes the missing cosignatures
}

func (e *QuorumError) Error() string {
	return fmt.Sprintf("too few witnesses cosigned the checkpoint of %q at size %d: %s; if a witness or node was "+
		"unavailable, export again when it is back; if the membership has changed, %s", e.Origin, e.N, e.Missing,
		neededPolicy)
}

// Is reports that the error matches ErrUnproven.
func (*QuorumError) Is(target error) bool { return target == ErrUnproven }

const neededPolicy = "verify with a trust policy that is newer than the checkpoint, from 'cryptoserve audit policy'"

// scopeError means that the nodes that signed a checkpoint cannot vouch for the period or record in question.
type scopeError string

func (e scopeError) Error() string      { return string(e) }
func (scopeError) Is(target error) bool { return target == ErrUnproven }

// Trusted is a checkpoint that satisfies a policy, with the limits of what its signers can vouch for.
type Trusted struct {
	Checkpoint
	// SignedAt is the latest time that a quorum attests, in whole seconds. It is zero if the policy knows none of the
	// cosigners.
	SignedAt time.Time

	until time.Time // end of the membership that signed; zero if it is the current one
	// A single node vouches only for the time since the cluster last had several, and for the records from index first.
	from  time.Time
	first int64
	// unsized is set if a single node signed, and it is unknown how many records it had when another node joined.
	unsized bool
}

// Check is like Verify, but returns only the checkpoint.
func (p *Policy) Check(signed []byte) (Checkpoint, error) {
	t, err := p.Verify(signed)
	return t.Checkpoint, err
}

// Verify verifies a signed checkpoint against the policy's current or past memberships. The error matches ErrUnproven
// if it is an UnsignedError or a QuorumError; with the latter, the checkpoint is returned too. Any other error means
// that the checkpoint is malformed or that a signature is invalid.
func (p *Policy) Verify(signed []byte) (Trusted, error) {
	c, by, err := open(signed, p.keys)
	if err != nil {
		return Trusted{}, err
	}
	if err := c.signedBy(p.logs, by); err != nil {
		if cluster, _, _, invalid := ParseOrigin(c.Origin); invalid == nil && !p.hasCluster(cluster) {
			return Trusted{}, fmt.Errorf("%w; the trust policy is not that of cluster %s; if that is the right "+
				"cluster, %s", err, cluster, neededPolicy)
		}
		return Trusted{}, fmt.Errorf("%w; if the node is newer than the trust policy, %s", err, neededPolicy)
	}
	var accepted *Trusted
	var failed tally // the attempt that best explains a failure
	for i, m := range p.history {
		if !m.has(c.Origin) {
			continue
		}
		t := p.vote(&m, c, by)
		if t.missing != "" {
			if !failed.nodesAgree {
				failed = t
			}
			continue
		}
		accepted = p.trusted(i, c, t.at)
		if m.until.IsZero() || !t.at.After(m.until) { // otherwise a later membership may vouch for more
			break
		}
	}
	if accepted != nil {
		return *accepted, nil
	}
	if failed.missing == "" { // no membership has this log
		t := p.tally(p.quorum, by, nil)
		if t.missing == "" {
			return Trusted{Checkpoint: c, SignedAt: t.at}, nil
		}
		failed = t
	}
	return Trusted{Checkpoint: c}, &QuorumError{Checkpoint: c, Missing: failed.missing}
}

// hasCluster reports whether the policy has the key of any log of a cluster.
func (p *Policy) hasCluster(id string) bool {
	return slices.ContainsFunc(p.logs, func(key note.Verifier) bool {
		cluster, _, _, err := ParseOrigin(key.Name())
		return err == nil && cluster == id
	})
}

// tally is the result of counting the cosignatures of a witness or group.
type tally struct {
	missing string    // describes the missing cosignatures; empty if there are enough
	at      time.Time // the latest time that enough cosignatures attest; zero if unknown
	// nodesAgree is set by vote if the nodes vouch for the checkpoint, so that only other witnesses can be missing.
	nodesAgree bool
}

// vote decides whether a membership vouches for a checkpoint of one of its logs. A past membership takes the place of
// the policy's group of nodes. The rest of the quorum, such as an external witness, applies to every membership.
func (p *Policy) vote(m *membership, c Checkpoint, by signatures) tally {
	nodes := m.tally(c.Origin, by)
	if m.until.IsZero() {
		if t := p.tally(p.quorum, by, nil); t.missing != "" || m.threshold > 1 {
			return t
		}
	} else if size, listed := m.sizes[c.Origin]; !listed || size >= 0 && c.N > size {
		return tally{missing: "it is newer than the node's last membership, which ended at " + formatTime(m.until)}
	}
	if nodes.missing != "" {
		return nodes
	}
	t := p.tally(p.quorum, by, &nodes)
	t.nodesAgree = true
	return t
}

// tally counts the cosignatures of the membership's nodes. A single node need not cosign its own log.
func (m *membership) tally(origin string, by signatures) tally {
	var votes []tally
	_, signer, _, _ := ParseOrigin(origin) // validated by has
	for _, id := range slices.Sorted(maps.Keys(m.nodes)) {
		if m.nodes[id] == nil {
			continue
		}
		at, ok := by.cosignedAt(m.nodes[id])
		switch {
		case ok:
			votes = append(votes, tally{at: at})
		case m.threshold == 1 && id == signer:
			votes = append(votes, tally{})
		default:
			votes = append(votes, tally{missing: fmt.Sprintf("%q did not cosign", id)})
		}
	}
	return count(nodesGroup, m.threshold, votes)
}

// tally counts the cosignatures of a witness or group. If nodes is not nil, it stands for the group of nodes. The
// recursion is bounded because a name belongs to at most one group.
func (p *Policy) tally(name string, by signatures, nodes *tally) tally {
	party := p.parties[name]
	switch {
	case nodes != nil && (name == nodesGroup || name == noQuorum):
		return *nodes
	case name == noQuorum:
		return tally{at: p.earliest(by)}
	case party.key != nil:
		if at, ok := by.cosignedAt(party.key); ok {
			return tally{at: at}
		}
		return tally{missing: fmt.Sprintf("%q did not cosign", name)}
	}
	var votes []tally
	for _, m := range party.members {
		votes = append(votes, p.tally(m, by, nodes))
	}
	return count(name, party.need, votes)
}

// earliest returns the time of the earliest cosignature from any of the policy's witnesses, or zero.
func (p *Policy) earliest(by signatures) (first time.Time) {
	for _, party := range p.parties {
		if party.key == nil {
			continue
		}
		if at, ok := by.cosignedAt(party.key); ok && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

// count combines the votes of a group's members. Fewer than need members cannot postdate the result.
func count(group string, need int, votes []tally) tally {
	var missing []string
	var times []time.Time
	for _, v := range votes {
		if v.missing != "" {
			missing = append(missing, v.missing)
		} else {
			times = append(times, v.at)
		}
	}
	if len(times) < need {
		return tally{missing: fmt.Sprintf("%q has %d of %d required cosignatures (%s)", group, len(times), need,
			strings.Join(missing, ", "))}
	}
	slices.SortFunc(times, time.Time.Compare)
	return tally{at: times[len(times)-need]}
}

// trusted returns a checkpoint that the membership at index i of the history vouches for.
func (p *Policy) trusted(i int, c Checkpoint, at time.Time) *Trusted {
	m := p.history[i]
	t := &Trusted{Checkpoint: c, SignedAt: at, until: m.until}
	if !m.until.IsZero() && at.After(m.until) {
		t.SignedAt = m.until.Truncate(time.Second)
	}
	if m.threshold > 1 {
		return t
	}
	t.unsized = m.sizes[c.Origin] == UnknownSize
	for _, earlier := range p.history[:i] {
		if earlier.threshold > 1 && earlier.has(c.Origin) {
			t.from, t.first = earlier.until, earlier.sizes[c.Origin]
		}
	}
	return t
}

// Covers returns an error that matches ErrUnproven unless the checkpoint's signers can vouch for the period [from, to).
// A zero time leaves that end open.
func (t *Trusted) Covers(from, to time.Time) error {
	switch {
	case !t.from.IsZero() && from.Before(t.from):
		return scopeError(fmt.Sprintf("a single node signed the checkpoint of %q, but the cluster had several until "+
			"%[2]s; start the period at %[2]s or later, and use an export from before then for the earlier records",
			t.Origin, formatTime(t.from.Add(time.Second-1))))
	case !t.until.IsZero() && (to.IsZero() || to.After(t.until)):
		return scopeError(fmt.Sprintf("the membership that signed the checkpoint of %q ended at %s and cannot vouch "+
			"for a later time; export the period again", t.Origin, formatTime(t.until)))
	}
	return nil
}

// CoversIndex is like Covers for the record at an index, whose time is unknown.
func (t *Trusted) CoversIndex(index int64) error {
	switch {
	case index < t.first:
		return scopeError(fmt.Sprintf("a single node signed the checkpoint of %q, but the record was written when the "+
			"cluster had several, before %s; use a proof from that time", t.Origin, formatTime(t.from)))
	case t.unsized:
		return scopeError(fmt.Sprintf("a single node signed the checkpoint of %q, and the record may be newer than "+
			"%[2]s, when another node joined; get a new proof, or use a trust policy from before %[2]s",
			t.Origin, formatTime(t.until)))
	}
	return nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
