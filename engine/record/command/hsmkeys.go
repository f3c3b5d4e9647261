package command

// DeleteOrphanedKey makes every node delete the HSM objects with the given label. It is rejected if a record names the
// label. Until every member has confirmed the deletion, no key version with that label can be created.
type DeleteOrphanedKey struct {
	Label string `cbor:"1,keyasint"`
	// Foreign also deletes objects that are not marked with this cluster's ID.
	Foreign bool `cbor:"2,keyasint,omitempty"`
}

// ConfirmKeyDeletions records that a node has deleted the objects with the given labels from its HSM.
type ConfirmKeyDeletions struct {
	Node   string   `cbor:"1,keyasint"`
	Labels []string `cbor:"2,keyasint"`
}
