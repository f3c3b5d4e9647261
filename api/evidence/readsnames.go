package evidence

import (
	"crypto/sha256"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// This file finds out what the names in a ReadsQuery and in a ciphertext's header stand for.

// subject is an application or user.
type subject struct{ id, tenant string }

// knownNames is what the evidence says about a query's subject and context.
type knownNames struct {
	query  *ReadsQuery
	family string // see contextFamily
	tenant string

	subjects map[string]*candidate // those with the query's ID or name, by ID

	hasContext  bool
	hasNamedKey bool            // the context has a named key, whose ciphertexts have neither header nor prefix
	keyIDs      map[string]bool // of the context
}

type candidate struct {
	tenant    string
	acted     bool // tenant is from the subject's own record, not from one about it
	createdAt time.Time
}

func newKnownNames(q *ReadsQuery, family string) *knownNames {
	return &knownNames{query: q, family: family, subjects: map[string]*candidate{}, keyIDs: map[string]bool{}}
}

func (k *knownNames) candidate(id, tenant string) *candidate {
	if k.subjects[id] == nil {
		k.subjects[id] = &candidate{tenant: tenant}
	}
	return k.subjects[id]
}

var namedKeyActions = []rbac.Action{rbac.KeyEncrypt, rbac.KeyDecrypt, rbac.Encapsulate, rbac.Decapsulate}

func (k *knownNames) addRecord(line *audit.Line, text []byte, inContext bool) error {
	isOwn := string(line.Subject) == k.query.Subject && len(line.Tenant) > 0 && string(line.Kind) != audit.ExternalUserKind
	if known := k.subjects[k.query.Subject]; isOwn && (known == nil || !known.acted) {
		own := k.candidate(k.query.Subject, "")
		own.tenant = string(line.Tenant)
		own.acted = true
	}

	if line.HasChanges {
		r, err := decodeRecord(text)
		if err != nil {
			return err
		}
		k.addChanges(r)
	}

	if inContext && usedKey(line) {
		k.addKeys(line)
	}
	return nil
}

// usedKey reports whether a record shows that its context and key versions exist. A failed request can name anything.
func usedKey(line *audit.Line) bool {
	succeeded := string(line.Result) == audit.Success.String() && len(line.KeyID) > 0
	disclosed := tookEffect(line) && disclosureOf(line.Action) != rbac.NoDisclosure
	return succeeded || disclosed
}

func (k *knownNames) addKeys(line *audit.Line) {
	k.hasContext = k.hasContext || string(line.Context) == k.query.Context
	k.hasNamedKey = k.hasNamedKey || slices.ContainsFunc(namedKeyActions, func(a rbac.Action) bool {
		return string(line.Action) == string(a)
	})

	k.addKeyID(line.KeyID)
	if string(line.Action) == string(rbac.Rewrap) {
		k.addKeyID(line.Resource) // the previous key version
	}
	for operation := range line.Operations() {
		if !operation.Failed {
			k.addKeyID(operation.KeyID)
		}
	}
}

func (k *knownNames) addKeyID(id []byte) {
	if !k.keyIDs[string(id)] {
		k.keyIDs[string(id)] = true
	}
}

func (k *knownNames) addChanges(r *wire.AuditRecord) {
	if audit.ConcernsAppliance(r.Action) {
		return // it can change another tenant than the record's
	}

	for _, c := range r.Changes {
		wanted := k.query.Subject
		hadName := c.Field == "name" && c.Old == wanted
		if isHolder(c.Object) && (c.ID == wanted || c.Name == wanted || hadName) {
			k.candidate(c.ID, r.Tenant)
		}
	}
}

// addPack adds the users, applications and key versions that an evidence pack lists. Its seal vouches for them, or else
// the verdict is Incomplete.
func (k *knownNames) addPack(dir string, report *Report) (err error) {
	m := report.Manifest
	if m.Files[stateName] == "" || report.Scope == nil {
		return nil
	}

	f, err := openExportDir(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only

	var state packState
	err = f.readListed(m, stateName, func(in io.Reader) error { return json.NewDecoder(in).Decode(&state) })
	if err != nil {
		return err
	}
	k.addState(&state, report.Scope.Tenant)

	if report.Scope.Tenant != k.tenant {
		return nil
	}
	for number := 1; err == nil && m.Files[csvName(keysTable, number)] != ""; number++ {
		err = f.readListed(m, csvName(keysTable, number), k.addKeyTable)
	}
	return err
}

func (k *knownNames) addState(state *packState, tenant string) {
	for _, h := range state.Holders {
		if h.ID == k.query.Subject || h.Name == k.query.Subject {
			listed := k.candidate(h.ID, tenant)
			listed.tenant = tenant
			listed.createdAt = parseTime(h.CreatedAt)
		}
	}

	// The response to an incident may delete an application, and give its name to a new one.
	for i := range state.Later {
		k.addChanges(&state.Later[i])
	}
}

// addKeyTable reads a file that packer.writeKeys wrote.
func (k *knownNames) addKeyTable(in io.Reader) error {
	rows, err := csv.NewReader(in).ReadAll()
	if err != nil || len(rows) == 0 {
		return err
	}

	context := slices.Index(rows[0], "context")
	key := slices.Index(rows[0], "key")
	keyID := slices.Index(rows[0], "key_id")
	if min(context, key, keyID) < 0 {
		return nil
	}

	for _, row := range rows[1:] {
		if string(contextFamily([]byte(row[context]))) == k.family {
			k.hasContext = k.hasContext || row[context] == k.query.Context
			k.hasNamedKey = k.hasNamedKey || row[key] != ""
			k.keyIDs[row[keyID]] = true
		}
	}
	return nil
}

// readListed passes a file to a function, and fails unless those were the bytes that the manifest lists.
func (f exportDir) readListed(m *Manifest, name string, read func(io.Reader) error) error {
	file, err := f.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // read-only

	sum := sha256.New()
	if err := read(io.TeeReader(file, sum)); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if _, err := io.Copy(sum, file); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	if fmt.Sprintf("%x", sum.Sum(nil)) != m.Files[name] {
		return &TamperedError{Finding{File: name, Problem: "the file was modified"}}
	}
	return nil
}

// guessSubject returns the subject that a pack lists under a name, without verifying anything.
func guessSubject(dir, idOrName string) subject {
	guess := subject{id: idOrName}
	f, err := openExportDir(dir)
	if err != nil {
		return guess
	}
	defer func() { _ = f.Close() }() // read-only

	var state packState
	text, err := f.read(stateName)
	if err != nil || json.Unmarshal(text, &state) != nil {
		return guess
	}

	if i := slices.IndexFunc(state.Holders, func(h holder) bool { return h.Name == idOrName }); i >= 0 {
		guess.id = state.Holders[i].ID
	}
	return guess
}

// subject returns the only subject with the query's ID or name.
func (k *knownNames) subject(period Period) (subject, error) {
	ids := slices.Sorted(maps.Keys(k.subjects))
	switch {
	case len(ids) == 0:
		return subject{}, fmt.Errorf("the evidence has no application or user %q; give its ID, or use an evidence pack "+
			"from 'cryptoserve audit report', which has the names", k.query.Subject)
	case len(ids) > 1:
		return subject{}, fmt.Errorf("%q can mean %s; give the ID", k.query.Subject, strings.Join(ids, " or "))
	}

	found := k.subjects[ids[0]]
	if !found.createdAt.Before(period.To) {
		return subject{}, fmt.Errorf("%q (%s) was created after the period; check the dates, or give the ID of the "+
			"subject that had the name", k.query.Subject, ids[0])
	}
	return subject{ids[0], found.tenant}, nil
}

// whyForeign returns why values of an origin may belong elsewhere, or "" if they belong to the context.
func (k *knownNames) whyForeign(o origin, othersAccounted bool) Reason {
	switch hasHeader := o.keyID != ""; {
	case o.context != "" && string(contextFamily([]byte(o.context))) != k.family:
		return ReasonOtherContext
	case hasHeader && !k.keyIDs[o.keyID]:
		return ReasonUnknownKey
	case hasHeader:
		return ""
	case !o.vault && !k.hasNamedKey: // any long word can pass for base64
		return ReasonUnparsable
	case !othersAccounted:
		return ReasonHeaderless
	default:
		return ""
	}
}
