package state

import (
	"bytes"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var invalidKMIPClient = rejection(fault.Malformed, "the KMIP client is not valid")

// validKMIPCertificate reports whether a certificate, which may be nil, can be stored for the given key hash. The state
// machine does not parse it, because the result could differ between Go versions.
func validKMIPCertificate(txn *memdb.Txn, c *entity.KMIPCertificate, key []byte) bool {
	if c == nil {
		return true
	}
	return since4(txn) && len(key) > 0 && len(c.DER) > 0 && len(c.DER) <= entity.MaxKMIPCertificateBytes
}

func enrollKMIPClient(txn *memdb.Txn, c command.EnrollKMIPClient) command.Outcome {
	a := &c.Application
	grantsOneStore := len(a.SecretGrants) == 1 && validKey(a.SecretGrants[0].Store)
	if a.KMIPCertificate == nil || !validKey(a.Tenant) || !grantsOneStore {
		return invalidKMIPClient
	}

	name := a.SecretGrants[0].Store
	store := c.Store
	if store == nil {
		store = secretStoreOf(txn, a.Tenant, name)
		if store == nil {
			return secretStoreNotFound
		}
	}
	if !store.KMIP || store.Tenant != a.Tenant || store.Name != name {
		return invalidKMIPClient
	}

	if c.Store == nil {
		return addApplication(txn, c.Application, c.Unproved)
	}

	if out := createSecretStore(txn, command.CreateSecretStore{Store: *store}); out.Refused != 0 {
		return out
	}

	out := addApplication(txn, c.Application, c.Unproved)
	if out.Refused != 0 { // a rejected command must change nothing
		drop(txn, tableSecretStores, secretStoreOf(txn, a.Tenant, name))
	}
	return out
}

func renewKMIPCertificate(txn *memdb.Txn, c command.RenewKMIPCertificate) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	switch {
	case a == nil:
		return applicationNotFound
	case !validKMIPCertificate(txn, &c.Certificate, c.Key):
		return invalidKMIPClient
	case !bytes.Equal(a.Certificate, c.Key):
		return rejection(fault.Conflict, "the key of the KMIP client was replaced concurrently")
	}

	return replace(txn, tableApplications, a, func(n *entity.Application) { n.KMIPCertificate = &c.Certificate })
}
