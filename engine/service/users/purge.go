package users

import (
	"context"
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/usecase"
)

// maxPurged limits the writes of one call of PurgeExpired.
const maxPurged = 100

// PurgeExpired deletes expired logins, invitations and join codes, so that setting the clock back cannot revive them. It
// does nothing unless this node is the leader.
func (s *Service) PurgeExpired(ctx context.Context) error {
	if !s.store.Leads() {
		return nil
	}

	now := s.base.Clock().Earliest().UnixMilli()
	deletions := dueDeletions(s.store.View(), now)
	for _, cmd := range deletions[:min(len(deletions), maxPurged)] {
		if _, err := s.store.Propose(ctx, cmd); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

func dueDeletions(view usecase.View, now int64) (deletions []command.Command) {
	for _, stored := range view.Sessions() {
		if !stored.IsCredential() && sessionExpired(stored, now) {
			deletions = append(deletions, command.EndSession{Hash: stored.Hash})
		}
	}

	for _, t := range view.Tenants() {
		for _, i := range view.Tenant(t.ID).Invitations() {
			if i.ExpiresAt <= now {
				deletions = append(deletions, command.DropInvitation{Tenant: t.ID, ID: i.ID})
			}
		}
	}

	for _, i := range view.JoinInvitations() {
		if i.ExpiresAt <= now {
			deletions = append(deletions, command.DropJoinInvitation{ID: i.ID})
		}
	}
	return deletions
}
