package nodes

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Reported returns a view whose Member and Members methods return the members that users see. A standalone node stores
// a member record only once an operation needs it, and until then reports the record that it would store. A command
// must not refer to that record.
func (s *Service) Reported(view usecase.View) usecase.View {
	if s.Standalone == nil || len(view.Members()) > 0 {
		return view
	}

	self := s.Standalone()
	self.Status = entity.MemberActive
	if cluster := view.Cluster(); cluster != nil {
		self.JoinedAt = cluster.CreatedAt
	}
	return standaloneView{View: view, self: &self}
}

// Name returns the display name of a node.
func (s *Service) Name(id string) string {
	return MemberName(s.Reported(s.store.View()).Member(id), id)
}

type standaloneView struct {
	usecase.View

	self *entity.Member
}

func (v standaloneView) Members() []*entity.Member { return []*entity.Member{v.self} }

func (v standaloneView) Member(id string) *entity.Member {
	if id != v.self.ID {
		return nil
	}
	return v.self
}
