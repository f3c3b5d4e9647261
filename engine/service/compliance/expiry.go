package compliance

import "cryptoserve/engine/expiry"

// ScanExpiries updates the list of what expires, given the certificates in the node's settings. It reads every
// credential, so only a background task may call it. It uses the later bound of the clock, so that a slow clock cannot
// delay a warning. It returns false, without a scan, if the list is still current.
func (s *Service) ScanExpiries(configured []expiry.Configured) bool {
	now := s.base.Clock().Latest().UnixMilli()
	view := s.store.View()
	if last := s.expiries.Load(); last != nil && last.Current(view, configured, now) {
		return false
	}

	s.expiries.Store(expiry.Scan(view, configured, now))
	return true
}

// ExpiryCounts returns the counts of the last scan, which the caller must not modify.
func (s *Service) ExpiryCounts() expiry.Counts {
	if list := s.expiries.Load(); list != nil {
		return list.Counts
	}
	return nil
}

// ExpiringFor returns the items of the last scan that a user's current roles allow, and the number that did not fit.
// The caller must have authorized the request.
func (s *Service) ExpiringFor(user string) (items []expiry.Item, omitted int) {
	list := s.expiries.Load()
	u := s.store.View().User(user)
	if list == nil || u == nil {
		return nil, 0
	}
	return list.For(u)
}
