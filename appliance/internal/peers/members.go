package peers

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/cluster"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
)

// membersFile holds the members as this node last knew them. With it a node finds the others before it has replayed its
// log, and a node that just joined before it has one. It holds nothing secret; the state decides as soon as it is
// there.
const membersFile = "members.json"

// maxMembers bounds what a node takes over from another: far above the members of any cluster.
const maxMembers = 64

// Member is a member in the file and between nodes.
type Member struct {
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"` // for people
	Address string `json:"address"`
	Key     []byte `json:"key"` // SHA-256 of the SubjectPublicKeyInfo of the node key
	Removed bool   `json:"removed,omitempty"`
}

// MemberList answers who is a member: from the newest state, and where that does not know a node and may be old, from
// what this node or a member it trusts knew. A member that was seen removed stays removed.
type MemberList struct {
	path string
	view func() *cluster.View // nil while there is no state
	// current reports whether the state is the newest: then a node missing from it is no member, whatever others say.
	// Nil means never.
	current func() bool

	mu    sync.Mutex
	known map[string]Member
	saved []Member
}

func newMemberList(dir datadir.Dir, view func() *cluster.View) *MemberList {
	return &MemberList{path: dir.Path(membersFile), view: view, known: map[string]Member{}}
}

// OpenMemberList reads the member list of a node whose replicated state is not open.
func OpenMemberList(dir datadir.Dir) (*MemberList, error) {
	l := newMemberList(dir, func() *cluster.View { return nil })
	return l, l.Load()
}

// Load reads the saved members, if there are any. It must precede any other use of the list.
func (l *MemberList) Load() error {
	raw, err := os.ReadFile(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var entries []Member
	if err := json.Unmarshal(raw, &entries); err != nil {
		return fmt.Errorf("%s is damaged: %w; remove it, and the node learns the members from the others", l.path, err)
	}
	for _, e := range entries {
		l.known[e.ID] = e
	}
	l.saved = entries
	return nil
}

// Find returns a member. The record in the state decides where there is one, and alone when the state is the newest.
func (l *MemberList) Find(id string) (Member, bool) {
	if v := l.view(); v != nil {
		if m := v.Member(id); m != nil {
			e := memberFromRecord(m)
			return e, !e.Removed
		}
	}
	if l.isCurrent() {
		return Member{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e, ok := l.known[id]
	return e, ok && !e.Removed
}

func (l *MemberList) isCurrent() bool { return l.current != nil && l.current() }

// prune drops what the newest state does not know: the member that reported it was wrong or lied, and a removed
// member's reports must not count again when this node is behind later.
func (l *MemberList) prune() {
	if !l.isCurrent() {
		return
	}
	v := l.view()
	if v == nil || len(v.Members()) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.known {
		if v.Member(id) == nil {
			delete(l.known, id)
		}
	}
}

// Key returns the hash of a member's node key, for transport.Config.
func (l *MemberList) Key(id string) (key [32]byte, ok bool) {
	e, ok := l.Find(id)
	if !ok || len(e.Key) != len(key) {
		return key, false
	}
	return [32]byte(e.Key), true
}

// All returns the members that are known, removed ones too, in order of id.
func (l *MemberList) All() []Member {
	l.mu.Lock()
	entries := make(map[string]Member, len(l.known))
	for id, e := range l.known {
		entries[id] = e
	}
	l.mu.Unlock()
	if v := l.view(); v != nil {
		for _, m := range v.Members() {
			entries[m.ID] = memberFromRecord(m)
		}
	}
	list := make([]Member, 0, len(entries))
	for _, e := range entries {
		list = append(list, e)
	}
	slices.SortFunc(list, func(a, b Member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return list
}

// Seeds returns the members as records, for a node that has no state yet.
func (l *MemberList) Seeds() []directory.Member {
	var seeds []directory.Member
	for _, e := range l.All() {
		if len(e.Key) == sha256.Size && !e.Removed {
			seeds = append(seeds, directory.Member{
				ID: e.ID, Name: e.Name, Address: e.Address, Key: [32]byte(e.Key), Status: directory.MemberActive,
			})
		}
	}
	return seeds
}

// Learn takes over what a member said. It cannot bring back one that was removed.
func (l *MemberList) Learn(entries []Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		before, known := l.known[e.ID]
		if known && before.Removed || !known && len(l.known) >= maxMembers {
			continue
		}
		l.known[e.ID] = e
	}
}

// LearnRecords is learn for members as records.
func (l *MemberList) LearnRecords(members []directory.Member) {
	entries := make([]Member, len(members))
	for i := range members {
		entries[i] = memberFromRecord(&members[i])
	}
	l.Learn(entries)
}

// Save writes the file when the members are other than those in it.
func (l *MemberList) Save() error {
	l.prune()
	list := l.All()
	l.mu.Lock()
	same := slices.EqualFunc(list, l.saved, func(a, b Member) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Address == b.Address && a.Removed == b.Removed &&
			slices.Equal(a.Key, b.Key)
	})
	l.mu.Unlock()
	if same {
		return nil
	}
	raw, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(l.path, append(raw, '\n')); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saved = list
	return nil
}

func memberFromRecord(m *directory.Member) Member {
	return Member{
		ID: m.ID, Name: m.Name, Address: m.Address, Key: m.Key[:], Removed: m.Status != directory.MemberActive,
	}
}
