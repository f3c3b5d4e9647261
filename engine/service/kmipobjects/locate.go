package kmipobjects

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// MaxLocated is the maximum number of identifiers that LocateObjects returns.
const MaxLocated = 100_000

// longScan is the number of objects after which a search counts as a long list, so that a client's concurrent searches
// of a large store cannot take all of the node's memory.
const longScan = 4096

// indexedScan is the number of objects that a search reads before it takes turns with the lists. A lookup by name or
// identifier therefore never waits.
const indexedScan = 16

// Query selects objects. An object must meet every condition that is set.
type Query struct {
	// Name and ID are looked up in an index. Without either, the query scans the client's stores.
	Name, ID string
	Match    func(Object) bool
	// Offset is the number of results to skip, and Max the number to return; 0 means MaxLocated.
	Offset, Max int
}

// LocateObjects searches the stores that the client may read for objects that are not destroyed. It returns their
// identifiers, newest first, and the number of matches before Offset and Max are applied.
func (s *Service) LocateObjects(ctx context.Context, c *usecase.Call, q Query) (ids []string, total int, err error) {
	r := c.Begin(rbac.KMIPLocate)
	found, err := s.locate(ctx, c, &r, q)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, 0, err
	}
	page := found[min(q.Offset, len(found)):]
	for _, record := range page[:min(cmp.Or(q.Max, MaxLocated), MaxLocated, len(page))] {
		ids = append(ids, record.Path)
	}
	return ids, len(found), nil
}

func (s *Service) locate(ctx context.Context, c *usecase.Call, r *audit.Record, q Query) (found []*entity.Secret, err error) {
	cl, err := s.currentClient(ctx, c, rbac.KMIPLocate)
	if err != nil {
		return nil, err
	}
	stores, err := cl.stores()
	if err != nil {
		return nil, err
	}
	r.Resource = strings.Join(stores, " ")
	if q.Offset < 0 || q.Max < 0 {
		return nil, malformed("the offset and the maximum number of items must not be negative")
	}
	now, scanned, pacer := s.now(), 0, s.base.NewListPacer(c)
	defer pacer.End()
	for _, store := range stores {
		if err := secrets.Charge(s.base, c, store); err != nil {
			return nil, err
		}
		for record := range q.candidates(cl, store) {
			if scanned++; scanned == longScan {
				if err := pacer.MarkLong(ctx); err != nil {
					return nil, err
				}
			}
			if scanned > indexedScan {
				if err := pacer.Step(ctx); err != nil {
					return nil, err
				}
			}
			if q.matches(record, now) {
				found = append(found, record)
			}
		}
	}
	slices.SortFunc(found, newestFirst)
	pacer.End()

	switch len(found) {
	case 0:
		if err := s.base.NoteMisses(c, r, q.misses(cl, stores, now)); err != nil {
			return nil, err
		}
	case 1:
		r.Resource = found[0].Path
	}

	_, err = s.client(ctx, c, rbac.KMIPLocate) // a scan may outlast the read lease
	return found, err
}

func newestFirst(a, b *entity.Secret) int {
	if a.CreatedAt != b.CreatedAt {
		return cmp.Compare(b.CreatedAt, a.CreatedAt)
	}
	return strings.Compare(b.Path, a.Path)
}

// candidates returns a superset of a store's matches. An element may be nil.
func (q Query) candidates(tenant usecase.TenantView, store string) iter.Seq[*entity.Secret] {
	switch {
	case q.ID != "":
		return slices.Values([]*entity.Secret{tenant.Secret(store, q.ID)})
	case q.Name != "":
		return tenant.KMIPObjectsNamed(store, q.Name)
	default:
		return tenant.SecretsIn(store, entity.Span{})
	}
}

func (q Query) matches(record *entity.Secret, now int64) bool {
	return record != nil && record.KMIP != nil && !record.KMIP.Destroyed() &&
		(q.Name == "" || slices.ContainsFunc(record.KMIP.Names, func(n entity.ObjectName) bool { return n.Value == q.Name })) &&
		(q.Match == nil || q.Match(describe(record, now)))
}
