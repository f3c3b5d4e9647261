package keys

import "regexp"

// Deletion instructs every node to delete the objects with one label from its HSM. The record exists from the
// destruction of a key until every member has confirmed the deletion. It requires cluster protocol version 4.
type Deletion struct {
	Label string `cbor:"1,keyasint"` // see ResidentLabel
	// Orphan means that an operator selected objects that no record names. Foreign extends that request to objects that
	// are not marked with this cluster's ID.
	Orphan  bool `cbor:"2,keyasint,omitempty"`
	Foreign bool `cbor:"3,keyasint,omitempty"`
	// Confirmed lists the IDs of the members that have deleted the objects.
	Confirmed []string `cbor:"4,keyasint,omitempty"`
}

var residentLabelPattern = regexp.MustCompile(`^` + ResidentLabelPrefix + `[0-9a-f]{24}$`)

// ValidResidentLabel reports whether label has the form that ResidentLabel returns.
func ValidResidentLabel(label string) bool { return residentLabelPattern.MatchString(label) }

// CountResident returns the number of versions whose key is a resident key. Destroyed versions have no key.
func CountResident(versions []*Version) (n int) {
	for _, v := range versions {
		if v.Resident() {
			n++
		}
	}
	return n
}
