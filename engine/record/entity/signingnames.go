package entity

import "cryptoserve/engine/record/keys"

// NameOfSigningObject identifies a PKCS#11 label or ID, in the form of keys.ObjectLabel.Names. All object classes share
// a context's names, because clients pair keys and certificates by them.
func NameOfSigningObject(tenant, context, name string) ClientName {
	return ClientName{tenant, "signing object", context, name}
}

// NamesOfLabels returns the NameOfSigningObject of each label and ID.
func NamesOfLabels(tenant, context string, labels ...keys.ObjectLabel) (names []ClientName) {
	for _, l := range labels {
		for _, name := range l.Names() {
			names = append(names, NameOfSigningObject(tenant, context, name))
		}
	}
	return names
}
