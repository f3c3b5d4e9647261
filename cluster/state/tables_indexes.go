package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
)

// Index names. memdb requires every table's primary index to be named "id".
const (
	indexID      = "id"
	indexName    = "name"
	indexTenant  = "tenant"
	indexContext = "context"
	// indexOwner finds sessions by user, tokens by application and other records by creator.
	indexOwner = "owner"
	// indexCertificate finds an application by client certificate, indexIdentity a user by identity provider subject,
	// and indexCode an invitation or device login by its code.
	indexCertificate = "certificate"
	indexIdentity    = "identity"
	indexCode        = "code"
	indexLogIndex    = "place" // by log index
	// indexLabel finds HSM-protected key versions by the label of their HSM object.
	indexLabel = "label"
	// indexIssuer finds a trusted issuer by identifier and audience, and workload bindings by their issuer.
	indexIssuer = "issuer"
	// indexDestruction finds the key and secret versions that are scheduled for destruction, and erased KMIP objects.
	indexDestruction = "destruction"
	// indexFormerName finds the KMIP objects that await erasure by name.
	indexFormerName = "former-name"
	// indexLocks orders KMIP objects by the expiry of their next lock.
	indexLocks = "locks"
	// indexTime orders users by creation and device logins by expiry.
	indexTime = "time"
	// indexGrant finds applications by the targets of their grants, and indexSubject workload bindings by subject.
	indexGrant   = "grant"
	indexSubject = "subject"
	// indexPublicKey finds stored certificates by their public key.
	indexPublicKey = "publickey"

	// These hold only the records that have a rare property.
	indexHSMOnly    = "hsmonly"    // resident and adopted key versions
	indexPrivileged = "privileged" // see TenantView.PrivilegedUsers
	indexOperator   = "operator"
	indexLocal      = "local"     // see TenantView.LocalUsersNamed
	indexArgon2id   = "argon2id"  // users with such a password hash
	indexKMIP       = "kmip"      // see TenantView.EnrolledClients
	indexPending    = "pending"   // approval requests
	indexRemoved    = "removed"   // secrets
	indexCertified  = "certified" // key versions
	indexScheduled  = "scheduled" // contexts that are rotated by age or count
	indexDeleted    = "deleted"   // transit keys
	indexNearCap    = "nearcap"   // keys near maxVersions, and versions near their message limit
)

// notIndexed is the key of a record that an optional index omits.
var notIndexed = []string{""}

// keyIf returns a key for an optional index that has a record only if the condition holds.
func keyIf(condition bool, part string) []string {
	if !condition {
		return notIndexed
	}
	return []string{part}
}

// numberKey formats a number as 10 digits, so that index keys sort numerically.
func numberKey(number uint32) string { return fmt.Sprintf("%010d", number) }

// secondaryIndexes maps the names of a table's secondary indexes to their definitions.
type secondaryIndexes[R any] map[string]struct {
	unique bool
	// If optional is true, a record is omitted from the index when the first part of its index key is empty.
	optional bool
	of       func(*R) []string
	custom   memdb.Indexer // replaces "of" if a record has several index keys
}

// schemas returns the memdb schemas of the secondary indexes and of the given primary key.
func (x secondaryIndexes[R]) schemas(id func(*R) []string, packing *memdb.Packing) map[string]*memdb.IndexSchema {
	schemas := map[string]*memdb.IndexSchema{indexID: {Unique: true, Indexer: indexer[R]{parts: id}, Packing: packing}}
	for name, k := range x {
		schema := &memdb.IndexSchema{Unique: k.unique, Indexer: k.custom}
		if k.custom == nil {
			schema.Indexer = indexer[R]{parts: k.of, optional: k.optional}
		}
		schemas[name] = schema
	}
	return schemas
}

// indexer builds an index key from string parts, each followed by a zero byte. Only the last part may itself contain a
// zero byte, and Apply rejects IDs and names that contain one. Index keys are therefore unambiguous, and none is a
// prefix of another.
type indexer[R any] struct {
	parts    func(*R) []string
	optional bool
}

// FromObject returns the index key of a record.
func (x indexer[R]) FromObject(record any) (bool, []byte, error) {
	r, ok := record.(*R)
	if !ok {
		return false, nil, fmt.Errorf("cluster: unexpected %T in a table of %T", record, r)
	}

	parts := x.parts(r)
	if x.optional && parts[0] == "" {
		return false, nil, nil
	}

	n := len(parts)
	for _, p := range parts {
		n += len(p)
	}

	key := make([]byte, 0, n)
	for _, p := range parts {
		key = append(append(key, p...), 0)
	}
	return true, key, nil
}

// FromArgs returns the index key made of the given parts, which must be strings.
func (x indexer[R]) FromArgs(args ...any) ([]byte, error) {
	n := 0
	for _, a := range args {
		s, ok := a.(string)
		if !ok {
			return nil, fmt.Errorf("cluster: index argument is a %T, not a string", a)
		}
		n += len(s) + 1
	}

	key := make([]byte, 0, n)
	for _, a := range args {
		key = append(append(key, a.(string)...), 0)
	}
	return key, nil
}
