package engine_test

import (
	"sync/atomic"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// edits overrides the records that the engine reads from the store. A nil field leaves that record unchanged.
type edits struct {
	tenant      func(*entity.Tenant)
	context     func(*entity.Context)
	application func(*entity.Application)
	user        func(*entity.User)
	session     func(*entity.Session)
	family      func(*entity.RefreshFamily)
	version     func(*keys.Version)
	object      func(*keys.NamedKey)
	policies    func([]*entity.Policy) []*entity.Policy
	joins       func([]*entity.Join) []*entity.Join
}

// editTrigger selects when the edits take effect.
type editTrigger string

const (
	early editTrigger = "early" // before the operation reads any record
	late  editTrigger = "late"  // between the operation's first and final checks
)

// editedStore wraps the real store and, at a chosen point, applies edits and advances the epoch. The engine reads
// permissions and key states only through View.
type editedStore struct {
	usecase.Store
	edits  atomic.Pointer[edits]
	unseen atomic.Int64 // decremented on each epoch read; edits apply when negative
	moved  atomic.Uint64
}

// newEditedFixture returns a fixture backed by an editedStore with no edits.
func newEditedFixture(t *testing.T) (*fixture, *editedStore) {
	t.Helper()
	l := &editedStore{}
	w := newFixture(t, func(c *engine.Config) {
		l.Store = c.Store
		c.Store = l
	})
	return w, l
}

// applyEdits makes e take effect at the given point in the next operation.
func (l *editedStore) applyEdits(e *edits, when editTrigger) {
	if when == early {
		l.unseen.Store(-1)
		l.moved.Add(1)
	} else {
		l.unseen.Store(1)
	}
	l.edits.Store(e)
}

// restore removes the edits.
func (l *editedStore) restore() {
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
	edits *edits
}

func (v editedView) Application(id string) *entity.Application {
	return edited(v.View.Application(id), v.edits.application)
}

func (v editedView) RefreshFamily(id string) *entity.RefreshFamily {
	return edited(v.View.RefreshFamily(id), v.edits.family)
}

func (v editedView) Session(hash [32]byte) *entity.Session {
	return edited(v.View.Session(hash), v.edits.session)
}

func (v editedView) Joins() []*entity.Join {
	if v.edits.joins == nil {
		return v.View.Joins()
	}
	return v.edits.joins(v.View.Joins())
}

func (v editedView) Tenant(id string) usecase.TenantView {
	return editedTenant{v.View.Tenant(id), v.edits}
}

type editedTenant struct {
	usecase.TenantView
	edits *edits
}

func (v editedTenant) Record() *entity.Tenant {
	return edited(v.TenantView.Record(), v.edits.tenant)
}

func (v editedTenant) Context(name string) *entity.Context {
	return edited(v.TenantView.Context(name), v.edits.context)
}

func (v editedTenant) User(id string) *entity.User {
	return edited(v.TenantView.User(id), v.edits.user)
}

func (v editedTenant) Version(id string) *keys.Version {
	return edited(v.TenantView.Version(id), v.edits.version)
}

func (v editedTenant) Object(name string) *keys.NamedKey {
	return edited(v.TenantView.NamedKey(name), v.edits.object)
}

func (v editedTenant) NamedKeyVersions(name string) []*keys.Version {
	list := v.TenantView.NamedKeyVersions(name)
	for i := range list {
		list[i] = edited(list[i], v.edits.version)
	}
	return list
}

func (v editedTenant) Policies() []*entity.Policy {
	list := v.TenantView.Policies()
	if v.edits.policies != nil {
		list = v.edits.policies(list)
	}
	return list
}

// edited returns an edited copy of a record, or the record when there is nothing to edit.
func edited[R any](record *R, edit func(*R)) *R {
	if record == nil || edit == nil {
		return record
	}
	c := *record
	edit(&c)
	return &c
}
