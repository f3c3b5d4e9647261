package peers

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/cluster"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/atomicfile"
)

// membersFile caches the member list, so that a node can find its peers before it has replayed its Raft log or, after a
// join, received one. It contains no secrets. See MemberList for its precedence.
const membersFile = "members.json"

// maxMembers limits the members that a node learns from its peers. It far exceeds the size of any cluster.
const maxMembers = 64

// Member is a member as it is stored in membersFile and sent in peer RPCs.
type Member struct {
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"` // display name
	Address string `json:"address"`
	Key     []byte `json:"key"` // SHA-256 of the SubjectPublicKeyInfo of the node key
	Removed bool   `json:"removed,omitempty"`
}

// MemberList looks up cluster members in the replicated state. If a node is not found and the state may be stale,
// MemberList falls back to the members that were saved on disk or learned from peers. Neither a restart nor a peer's
// report reinstates a member whose removal this node has applied.
type MemberList struct {
	path    string
	raftDir string
	view    func() *cluster.View // nil while there is no state
	// node returns nil until the replicated state is open. Until then, savedRemovals stands in for Node.Removed.
	node          func() *cluster.Node
	savedRemovals cluster.Removals
	// current reports whether the replicated state is up to date, in which case it is authoritative. If current is nil,
	// the state is always treated as possibly stale.
	current func() bool

	mu    sync.Mutex
	known map[string]Member
	saved []Member
}

func newMemberList(dir datadir.Dir, view func() *cluster.View) *MemberList {
	return &MemberList{
		path: dir.Path(membersFile), raftDir: dir.RaftDir(), view: view, node: func() *cluster.Node { return nil },
		known: map[string]Member{},
	}
}

// OpenMemberList reads the member list of a node whose replicated state is not open.
func OpenMemberList(dir datadir.Dir) (*MemberList, error) {
	l := newMemberList(dir, func() *cluster.View { return nil })
	return l, l.Load()
}

// Load reads the saved members and removals, if there are any. It must precede any other use of the list.
func (l *MemberList) Load() (err error) {
	if l.savedRemovals, err = cluster.ReadRemovals(l.raftDir); err != nil {
		return err
	}

	raw, err := os.ReadFile(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var entries []Member
	if err := json.Unmarshal(raw, &entries); err != nil {
		return fmt.Errorf("%s is corrupt: %w; delete this file, and the node will learn the members from its peers", l.path, err)
	}
	for _, e := range entries {
		l.known[e.ID] = e
	}
	l.saved = entries
	return nil
}

// Find returns an active member. It uses the cached list only if the replicated state lacks the member and may be stale.
func (l *MemberList) Find(id string) (Member, bool) {
	e, ok := l.lookUp(id)
	e.Removed = e.Removed || l.removalApplied(id)
	return e, ok && !e.Removed
}

// lookUp returns a member from the replicated state or the cached list. It may have been removed.
func (l *MemberList) lookUp(id string) (Member, bool) {
	if v := l.view(); v != nil {
		if m := v.Member(id); m != nil {
			return memberFromRecord(m), true
		}
	}
	if l.isCurrent() {
		return Member{}, false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	e, ok := l.known[id]
	return e, ok
}

// removalApplied reports whether this node has applied a member's removal, even if its state is older since a restart.
func (l *MemberList) removalApplied(id string) bool {
	if node := l.node(); node != nil {
		return node.Removed(id)
	}
	return l.savedRemovals.Pending(id, 0)
}

// wasRemoved reports whether the cached list has a member as removed. After a restart, the cache can be newer than the
// replicated state.
func (l *MemberList) wasRemoved(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[id].Removed
}

func (l *MemberList) isCurrent() bool { return l.current != nil && l.current() }

// prune drops cached members that are missing from the up-to-date replicated state. Such entries came from a mistaken
// or malicious peer. If they stayed in the cache, this node would trust them again whenever its state became stale.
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

// All returns all known members, including removed ones, sorted by ID.
func (l *MemberList) All() []Member {
	l.mu.Lock()
	entries := make(map[string]Member, len(l.known))
	maps.Copy(entries, l.known)
	l.mu.Unlock()
	if v := l.view(); v != nil {
		for _, m := range v.Members() {
			entries[m.ID] = memberFromRecord(m)
		}
	}
	list := make([]Member, 0, len(entries))
	for _, e := range entries {
		e.Removed = e.Removed || l.removalApplied(e.ID)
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

// Seeds returns the known members as member records, so that a node without replicated state can find its peers.
func (l *MemberList) Seeds() []entity.Member {
	var seeds []entity.Member
	for _, e := range l.All() {
		if len(e.Key) == sha256.Size && !e.Removed {
			seeds = append(seeds, entity.Member{
				ID: e.ID, Name: e.Name, Address: e.Address, Key: [32]byte(e.Key), Status: entity.MemberActive,
			})
		}
	}
	return seeds
}

// Learn merges members reported by a peer into the list. It never reinstates a removed member.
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

// LearnRecords is like Learn for member records.
func (l *MemberList) LearnRecords(members []entity.Member) {
	entries := make([]Member, len(members))
	for i := range members {
		entries[i] = memberFromRecord(&members[i])
	}
	l.Learn(entries)
}

// Save writes membersFile if the list has changed.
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

func memberFromRecord(m *entity.Member) Member {
	return Member{
		ID: m.ID, Name: m.Name, Address: m.Address, Key: m.Key[:], Removed: m.Status != entity.MemberActive,
	}
}
