package keyuse

// HotPlans returns the number of entries in the hot plan cache.
func (s *Service) HotPlans() int {
	n := 0
	for i := range s.hotPlans.slots {
		if s.hotPlans.slots[i].Load() != nil {
			n++
		}
	}
	return n
}
