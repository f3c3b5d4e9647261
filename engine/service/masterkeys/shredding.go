package masterkeys

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// shreddingWarnings names the retained backups that still yield keys or secrets of a deleted tenant once one of its
// generations is retired, and whatever could not be checked. It returns nil for any other generation.
func (s *Service) shreddingWarnings(ctx context.Context, generation uint32) []string {
	view := s.store.View()
	m := masterKeyOf(view, generation)
	shredded := m != nil && m.RetiredAt != 0 && m.Tenant != "" && view.Tenant(m.Tenant).Record() == nil
	if !shredded {
		return nil
	}

	list, unread := s.retainedBackups(ctx)
	var withHSM, withShares, withCopy []string
	for _, id := range list {
		switch found, err := s.remainsIn(ctx, view, id, m.Tenant); {
		case err != nil:
			unread = append(unread, fmt.Sprintf("%s (%s)", id, nodes.ErrorDetail(err)))
		case found.withHSM:
			withHSM = append(withHSM, id)
		case found.withShares:
			withShares = append(withShares, id)
		case found.withCopy:
			withCopy = append(withCopy, id)
		}
	}

	var warnings []string
	warn := func(text string, names []string) {
		if len(names) > 0 {
			warnings = append(warnings, text+": "+strings.Join(names, ", "))
		}
	}
	warn("until these backups are deleted, they yield keys or secrets of the deleted tenant with a master key that is "+
		"still in the HSMs", withHSM)
	warn("until these backups are deleted, they yield keys or secrets of the deleted tenant with the custodians' shares",
		withShares)
	warn("until these backups are deleted, they yield keys or secrets of the deleted tenant with any remaining copy of "+
		"its master key", withCopy)
	warn("could not check these backups for keys and secrets of the deleted tenant", unread)
	return warnings
}

// retainedBackups returns the IDs of the backups that may be under this cluster's keys, and describes the places that
// could not be listed.
func (s *Service) retainedBackups(ctx context.Context) (ids, unread []string) {
	if !s.backups.CanBackUp() {
		return nil, []string{"all of them (this node has no backup target)"}
	}

	var list backups.BackupList
	if err := s.backups.ListTargets(ctx, &list); err != nil {
		return nil, []string{"all of them (" + nodes.ErrorDetail(err) + ")"}
	}

	for _, t := range list.Targets {
		if t.Problem != "" {
			unread = append(unread, fmt.Sprintf("those in target %s (%s)", t.Name, t.Problem))
		}
	}
	for _, node := range list.UnreadableNodes {
		unread = append(unread, "those on "+node)
	}

	first := s.store.View().Cluster().MasterKCV
	for _, b := range list.Backups {
		foreign := b.Manifest != nil && !bytes.Equal(b.Manifest.MasterKCV, first)
		if !foreign && !slices.Contains(ids, b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids, unread
}

// remains says what, together with a backup, yields keys or secrets of a tenant.
type remains struct{ withHSM, withShares, withCopy bool }

func (s *Service) remainsIn(ctx context.Context, view usecase.View, id, tenant string) (found remains, err error) {
	manifest, state, err := s.readBackup(ctx, id)
	if err != nil {
		return found, err
	}

	generations := []uint32{1}
	for _, m := range state.MasterKeys() {
		generations = append(generations, m.Generation)
	}
	for _, generation := range generations {
		if !state.HoldsKeysOf(tenant, generation) {
			continue
		}

		now := masterKeyOf(view, generation)
		deleted := now != nil && now.RetiredAt != 0 && !now.Abandoned()
		found.withHSM = found.withHSM || !deleted
		found.withShares = len(manifest.Recovery) > 0
		found.withCopy = true
	}
	return found, nil
}
