package state

import (
	"cmp"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// SecretTenures returns the periods in which a secret had each of its paths, oldest first.
func (t *TenantView) SecretTenures(s *entity.Secret) []entity.SecretTenure {
	if own := t.Secret(s.Store, s.Path); own == nil || own.Tenant != s.Tenant {
		return nil
	}

	tenures := t.tenuresAt(firstRef(s), s)
	if s.FirstPath != "" {
		tenures = append(tenures, entity.SecretTenure{Name: s.Name(), From: s.CreatedAt})
	}
	if s.ReturnedAt != 0 {
		tenures = append(tenures, entity.SecretTenure{Name: besideRef(s).Name(), From: s.CreatedAt, To: s.ReturnedAt})
	}
	if origin, ok := t.pathInBackup(s); ok {
		tenures = append(tenures, t.tenuresAt(origin, s)...)
	}

	slices.SortStableFunc(tenures, func(a, b entity.SecretTenure) int { return cmp.Compare(a.From, b.From) })
	return tenures
}

// pathInBackup returns the path beside which a restore has put a secret, if it has.
func (t *TenantView) pathInBackup(s *entity.Secret) (entity.SecretRef, bool) {
	r := firstRef(s)
	end := strings.LastIndex(r.Path, restoredSuffix)
	if end < 0 {
		return r, false
	}

	paths := []string{r.Path[:end]}
	for _, v := range t.SecretVersions(s.Store, s.Path) { // only they know a path that was shortened
		paths = append(paths, v.SealedPath)
	}

	for _, path := range slices.Backward(paths) {
		r.Path = path
		if isBeside(s, r) {
			return r, true
		}
	}
	return r, false
}

func isBeside(s *entity.Secret, r entity.SecretRef) bool {
	return firstRef(s) == besideRef(&entity.Secret{SecretRef: r, CreatedAt: s.CreatedAt})
}

// tenuresAt returns the periods in which a secret had one path. Each lasts until the next arrival.
func (t *TenantView) tenuresAt(r entity.SecretRef, s *entity.Secret) (tenures []entity.SecretTenure) {
	arrivals := t.arrivalsAt(r)
	for i, a := range arrivals {
		if a.secret.Path != s.Path {
			continue
		}

		tenure := entity.SecretTenure{Name: r.Name(), From: a.at, To: s.UpdatedAt}
		if a.current {
			tenure.To = 0
		} else if i+1 < len(arrivals) {
			tenure.To = arrivals[i+1].at
		}
		tenures = append(tenures, tenure)
	}
	return tenures
}

// pathArrival is the time at which a secret took a path.
type pathArrival struct {
	secret  *entity.Secret
	at      int64
	current bool // it has had the path ever since
}

// arrivalsAt returns the arrivals at a path, oldest first. A creation that the cluster knows only from a backup counts
// only if it precedes the cluster's own secrets, because those served the later requests.
func (t *TenantView) arrivalsAt(r entity.SecretRef) []pathArrival {
	var own, lost []pathArrival
	var vacated int64
	for s := range t.SecretsIn(r.Store, entity.Span{Prefix: r.AsidePrefix()}) {
		switch {
		case s.FirstPath != r.Path:
			continue
		case s.RestoredAside:
			lost = append(lost, pathArrival{secret: s, at: s.CreatedAt})
		default:
			own = append(own, pathArrival{secret: s, at: cmp.Or(s.ReturnedAt, s.CreatedAt)})
		}
		vacated = max(vacated, s.UpdatedAt)
	}

	if s := t.Secret(r.Store, r.Path); s != nil {
		created := s.CreatedAt
		if s.Imported { // it has the creation time of its original
			created = max(created, vacated)
		}
		own = append(own, pathArrival{secret: s, at: cmp.Or(s.ReturnedAt, created), current: true})
	}

	for s := range t.SecretsIn(r.Store, entity.Span{Prefix: besidePrefix(r)}) {
		if isBeside(s, r) {
			lost = append(lost, pathArrival{secret: s, at: s.CreatedAt})
		}
	}
	for _, a := range own {
		if a.secret.ReturnedAt != 0 {
			lost = append(lost, pathArrival{secret: a.secret, at: a.secret.CreatedAt})
		}
	}

	byTime := func(a, b pathArrival) int { return cmp.Compare(a.at, b.at) }
	slices.SortStableFunc(own, byTime)
	slices.SortStableFunc(lost, byTime)
	lost = slices.DeleteFunc(lost, func(a pathArrival) bool { return len(own) > 0 && a.at >= own[0].at })
	return append(lost, own...)
}
