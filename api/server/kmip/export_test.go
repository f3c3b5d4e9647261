package kmip

import "github.com/ovh/kmip-go"

// ModifiableAttributes returns the standard attributes that a client can change after it has created an object.
func ModifiableAttributes() (names []kmip.AttributeName) {
	for _, a := range attributes {
		if a.access >= modifiable {
			names = append(names, a.name)
		}
	}
	return names
}

// Writes returns the operations that change the replicated state.
func Writes() (names []string) {
	for _, op := range operations {
		if op.responseSize != 0 {
			names = append(names, op.name())
		}
	}
	return names
}
