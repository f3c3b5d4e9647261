package engine

// residentState holds the dependencies and local state for keys that HSMs store as persistent objects.
type residentState struct {
	store ResidentStore
	peers KeyPeers
}
