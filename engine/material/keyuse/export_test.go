package keyuse

import "cryptoserve/engine/access/quota"

// FillSearchQueue replaces the queue for version searches with one that has no free slot.
func (s *Service) FillSearchQueue() {
	s.searches = quota.NewQueue(quota.VersionSearches().WithCapacity(0), 0, 1)
}
