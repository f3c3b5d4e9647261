package usecase

// TrackedView is a View that lets periodic work skip or space out its scans. Other views are always scanned.
type TrackedView interface {
	// KeyRevision returns a comparable value that is equal for two views only if they have the same keys, secrets, master
	// keys, members, tenants, users and applications. Usage counts, sessions and tokens do not affect it.
	KeyRevision() any
	// ExpiryRevision is like KeyRevision for the records from which the expiry list is derived.
	ExpiryRevision() any
	// Size returns the approximate number of records.
	Size() int
}

// KeyRevision returns the result of TrackedView.KeyRevision, or for another view a value that equals no other.
func KeyRevision(view View) any {
	if v, ok := view.(TrackedView); ok {
		return v.KeyRevision()
	}
	return new(int)
}

// ExpiryRevision returns the result of TrackedView.ExpiryRevision, or for another view a value that equals no other.
func ExpiryRevision(view View) any {
	if v, ok := view.(TrackedView); ok {
		return v.ExpiryRevision()
	}
	return new(int)
}

// StateSize returns the result of TrackedView.Size, or 0 for another view.
func StateSize(view View) int {
	if v, ok := view.(TrackedView); ok {
		return v.Size()
	}
	return 0
}
