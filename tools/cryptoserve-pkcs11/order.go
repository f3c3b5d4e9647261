package main

import (
	"cmp"
	"slices"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

// orderCertificates sorts the certificates of each subject among themselves, because Java and others build a chain from
// the first match. It needs the whole result of a search: the appliance's pages are in the order of random IDs.
func orderCertificates(objects []wire.SigningObject, now time.Time) {
	type entry struct {
		position int
		object   wire.SigningObject
		outline  certfile.Outline
	}

	bySubject := map[string][]entry{}
	for i, o := range objects {
		if o.Class != classCertificate {
			continue
		}
		if c, err := certfile.ParseOutline(o.Certificate); err == nil {
			bySubject[string(c.Subject)] = append(bySubject[string(c.Subject)], entry{i, o, c})
		}
	}

	byPreference := func(a, b entry) int { return compareCertificates(a.outline, b.outline, now) }
	for _, group := range bySubject {
		for i, e := range slices.SortedStableFunc(slices.Values(group), byPreference) {
			objects[group[i].position] = e.object
		}
	}
}

// compareCertificates prefers a valid certificate, then the one that expires last, and then the newer one.
func compareCertificates(a, b certfile.Outline, now time.Time) int {
	rank := func(c certfile.Outline) int {
		if now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), b.NotAfter.Compare(a.NotAfter), b.NotBefore.Compare(a.NotBefore))
}
