package testbed

import (
	"sync/atomic"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Edits overrides the records that the engine reads from the store. A nil field leaves that record unchanged.
type Edits struct {
	Tenant      func(*entity.Tenant)
	Context     func(*entity.Context)
	Application func(*entity.Application)
	User        func(*entity.User)
	Session     func(*entity.Session)
	Family      func(*entity.RefreshFamily)
	Version     func(*keys.Version)
	NamedKey    func(*keys.NamedKey)
	Policies    func([]*entity.Policy) []*entity.Policy
	Joins       func([]*entity.Join) []*entity.Join
}

// EditTrigger selects when the edits take effect.
type EditTrigger string

const (
	Early EditTrigger = "early" // before the operation reads any record
	Late  EditTrigger = "late"  // between the operation's first and final checks
)

// editedStore wraps the real store and, at a chosen point, applies edits and advances the epoch. The engine reads
// permissions and key states only through View.
type editedStore struct {
	usecase.Store
	edits  atomic.Pointer[Edits]
	unseen atomic.Int64 // decremented on each epoch read; edits apply when negative
	moved  atomic.Uint64
}

// NewEditedFixture returns a fixture backed by an editedStore with no edits.
func NewEditedFixture(t *testing.T) (*Fixture, *editedStore) {
	t.Helper()
	l := &editedStore{}
	w := New(t, func(c *engine.Config) {
		l.Store = c.Store
		c.Store = l
	})
	return w, l
}

// ApplyEdits makes e take effect at the given point in the next operation.
func (l *editedStore) ApplyEdits(e *Edits, when EditTrigger) {
	if when == Early {
		l.unseen.Store(-1)
		l.moved.Add(1)
	} else {
		l.unseen.Store(1)
	}
	l.edits.Store(e)
}

// Restore removes the edits.
func (l *editedStore) Restore() {
	l.edits.Store(nil)
	l.moved.Add(1)
}

func (l *editedStore) Epoch() uint64 {
	if l.edits.Load() != nil && l.unseen.Add(-1) == -1 {
		l.moved.Add(1)
	}
	return l.Store.Epoch() + l.moved.Load()<<32
}

func (l *editedStore) View() usecase.View {
	if e := l.edits.Load(); e != nil && l.unseen.Load() < 0 {
		return editedView{l.Store.View(), e}
	}
	return l.Store.View()
}

type editedView struct {
	usecase.View
	edits *Edits
}

func (v editedView) Application(id string) *entity.Application {
	return Edited(v.View.Application(id), v.edits.Application)
}

func (v editedView) RefreshFamily(id string) *entity.RefreshFamily {
	return Edited(v.View.RefreshFamily(id), v.edits.Family)
}

func (v editedView) Session(hash [32]byte) *entity.Session {
	return Edited(v.View.Session(hash), v.edits.Session)
}

func (v editedView) Joins() []*entity.Join {
	if v.edits.Joins == nil {
		return v.View.Joins()
	}
	return v.edits.Joins(v.View.Joins())
}

func (v editedView) Tenant(id string) usecase.TenantView {
	return editedTenant{v.View.Tenant(id), v.edits}
}

type editedTenant struct {
	usecase.TenantView
	edits *Edits
}

func (v editedTenant) Record() *entity.Tenant {
	return Edited(v.TenantView.Record(), v.edits.Tenant)
}

func (v editedTenant) Context(name string) *entity.Context {
	return Edited(v.TenantView.Context(name), v.edits.Context)
}

func (v editedTenant) User(id string) *entity.User {
	return Edited(v.TenantView.User(id), v.edits.User)
}

func (v editedTenant) Version(id string) *keys.Version {
	return Edited(v.TenantView.Version(id), v.edits.Version)
}

func (v editedTenant) NamedKey(name string) *keys.NamedKey {
	return Edited(v.TenantView.NamedKey(name), v.edits.NamedKey)
}

func (v editedTenant) NamedKeyVersions(name string) []*keys.Version {
	list := v.TenantView.NamedKeyVersions(name)
	for i := range list {
		list[i] = Edited(list[i], v.edits.Version)
	}
	return list
}

func (v editedTenant) Policies() []*entity.Policy {
	list := v.TenantView.Policies()
	if v.edits.Policies != nil {
		list = v.edits.Policies(list)
	}
	return list
}

// Edited returns an edited copy of a record, or the record when there is nothing to edit.
func Edited[R any](record *R, edit func(*R)) *R {
	if record == nil || edit == nil {
		return record
	}
	c := *record
	edit(&c)
	return &c
}
