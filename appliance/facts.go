package appliance

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
	"cryptoserve/hsm"
)

// methodFacts is the node call that asks a member what it says of itself: nodeFacts as JSON. Older programs do not answer it, and new ones
// may add fields.
const methodFacts = "facts"

// nodeFacts is what no log holds.
type nodeFacts struct {
	Token        string                   `json:"token"` // SHA-256 of what tells it from others
	Check        directory.KeyCheckValues `json:"check"`
	Certificates []pki.Validity           `json:"certificates"`
	// MasterTrouble is why a new master key does not come on.
	MasterTrouble string `json:"master_trouble,omitempty"`
	// Installed is the version of the program on its machine.
	Installed string            `json:"installed,omitempty"`
	State     *fleet.TokenState `json:"state,omitempty"`
	// Activity is that of fleet.NodeFacts.
	Activity []fleet.Minute `json:"activity,omitempty"`
	// Clock is that of fleet.NodeFacts.
	Clock *clock.Reading `json:"clock,omitempty"`
	// Generations is that of fleet.NodeFacts.
	Generations []uint32 `json:"generations,omitempty"`
}

// facts returns what this node says of itself. A token that does not answer has no name.
func (n *node) facts(ctx context.Context) nodeFacts {
	f := nodeFacts{Check: checkValues(n.hsm.KeyCheckValues())}
	if serial, err := n.hsm.Serial(ctx); err == nil {
		sum := sha256.Sum256([]byte(serial))
		f.Token = hex.EncodeToString(sum[:])
	}
	f.Certificates, f.Activity, f.State = n.pki.Validities(), n.activity.look(host.Now()), tokenState(n.hsm)
	f.Installed, _ = n.upgrades.installed.Version(ctx, Version) // an upgrade says what is wrong with it
	if n.pki.Server() != nil {                                  // the engine is there before it
		f.MasterTrouble = n.engine.MasterTrouble()
	}
	f.Clock = new(n.clock.Read())
	f.Generations = slices.Sorted(maps.Keys(n.hsm.Generations()))
	return f
}

// tokenState makes no call to the token.
func tokenState(t *hsm.Token) *fleet.TokenState {
	work, profile := t.Work(), t.Profile()
	s := &fleet.TokenState{
		Profile: profile.Name, Keys: string(hsm.KeysFull), Answers: !t.Status().Down, Busy: work.Busy, Open: work.Sessions, Lacks: []string{},
	}
	if !profile.Wraps() {
		s.Keys = string(hsm.KeysDeriveOnly)
	}
	for _, name := range t.Lacks() {
		s.Lacks = append(s.Lacks, string(name))
	}
	return s
}

// allFacts asks every active member at once. Those that do not answer in time are left out.
func (n *node) allFacts(ctx context.Context) []fleet.NodeFacts {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var mu sync.Mutex
	var wait sync.WaitGroup
	list := []fleet.NodeFacts{n.facts(ctx).of(n.identity.NodeID)}
	for _, m := range n.members.all() {
		if m.Removed || m.ID == n.identity.NodeID || n.network == nil {
			continue
		}
		wait.Go(func() {
			var f nodeFacts
			answer, err := n.call(ctx, m, methodFacts)
			if err != nil || json.Unmarshal(answer, &f) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			list = append(list, f.of(m.ID))
		})
	}
	wait.Wait()
	return list
}

func (f nodeFacts) of(id string) fleet.NodeFacts {
	facts := fleet.NodeFacts{ID: id, Token: f.Token, Check: f.Check, MasterTrouble: f.MasterTrouble, Installed: f.Installed, State: f.State, Activity: f.Activity}
	facts.Clock, facts.Generations = f.Clock, f.Generations
	for _, c := range f.Certificates {
		facts.Certificates = append(facts.Certificates, fleet.Certificate(c))
	}
	return facts
}
