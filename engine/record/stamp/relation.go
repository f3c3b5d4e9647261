package stamp

// Relation says where a backup belongs in the history of a state.
type Relation uint8

const (
	// Unplaced means that the backup's history is unknown.
	Unplaced Relation = iota
	// Ancestor means that the state has seen all of the backup's writes.
	Ancestor
	// Unseen means that the backup has a past in common with the state, and writes that the state has not seen.
	Unseen
	// Unrelated means that they have no past in common.
	Unrelated
)

func (r Relation) String() string {
	return [...]string{"unplaced", "ancestor", "unseen", "unrelated"}[r]
}
