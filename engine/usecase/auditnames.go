package usecase

import (
	"regexp"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/redact"
)

// This file decides what an audit record withholds. A caller may send a secret in the wrong field, such as a token as an
// ID or a password as a name, but real names can look like secrets too. Text that looks like a secret is therefore
// looked up, and is withheld only if it names nothing. Ordinary names cost no lookup. A usable credential in an exact
// format is withheld even from the name of an existing object.

// Limits on the lookups for one field, whose text an unauthenticated caller can choose.
const (
	maxNameBytes = 1024 // longer than any name; the log truncates a field long before
	maxWords     = 12   // a longer text is looked up only as a whole
	maxNameWords = 4    // for a name within a text
	maxDirs      = 32   // directories of a secret's path
)

// KeepName marks text that the current operation took from a stored record, so that its audit records never withhold
// it. It is needed only for names that nameFinder.exists cannot look up.
func (c *Call) KeepName(name string) { c.names = append(c.names, name) }

// withholdCredentials is the last step for every record. Package diff has done the same for r.Changes.
func withholdCredentials(r *audit.Record) {
	for _, s := range [...]*string{&r.RequestID, &r.Subject, &r.Workload, &r.Resource, &r.Context, &r.KeyID, &r.Algorithm, &r.Cause, &r.Policies} {
		*s = redact.Credentials(*s)
	}

	shared := true // r.Items belongs to the caller
	var keyID, redacted string
	for i := range r.Items {
		if r.Items[i].KeyID != keyID { // most items repeat the previous one's
			keyID = r.Items[i].KeyID
			redacted = redact.Credentials(keyID)
		}
		if redacted == keyID {
			continue
		}

		if shared {
			r.Items = slices.Clone(r.Items)
			shared = false
		}
		r.Items[i].KeyID = redacted
	}
}

// redactRecord withholds the secrets in r.
func (b *Base) redactRecord(c *Call, r *audit.Record) {
	action := rbac.Action(r.Action)
	if r.Result == audit.Success && (rbac.ClassOf(action) != keys.ClassUnknown || action == rbac.ReadSecret) {
		return // the object existed, even if it has just been deleted
	}
	if r.Result == audit.Started { // the request is authorized and valid
		if c.KeepName(r.KeyID); action.Creates() { // the key version is an existing one, or that of a rotation
			c.names = append(c.names, r.Resource, r.Context)
		}
	}
	// An object that exists when a write starts keeps its name in the outcome record, which may follow its deletion.
	f := nameFinder{store: b.Store, call: c, tenant: r.Tenant, remember: r.Result == audit.Started}
	if r.Code == fault.NotFound.Code() || r.Code == fault.Malformed.Code() {
		r.Resource = f.path(r.Resource, redact.Path) // may be a passphrase, so its words are not considered separately
	} else {
		r.Resource = f.text(r.Resource)
	}
	if r.Result != audit.Success {
		r.RequestID, r.Algorithm = redact.Text(r.RequestID), redact.Text(r.Algorithm)
		r.Context, r.KeyID = f.path(r.Context, redact.Name), f.path(r.KeyID, redact.Name)
	}
}

// nameFinder finds the names of existing objects in the fields of an audit record. It looks only in the record's
// tenant, so that the log does not confirm the names of another.
type nameFinder struct {
	store    Replica
	call     *Call
	tenant   string
	remember bool // add the names to call.names
}

// path returns s if it is a name, and otherwise redacts it, except for a directory of secrets that it starts with.
func (f *nameFinder) path(s string, withhold func(string) string) string {
	redacted := withhold(s)
	if redacted == s || f.isName(s) {
		return s
	}
	if len(s) > maxNameBytes {
		return redacted
	}
	end := 0
	for range maxDirs {
		next := strings.IndexByte(s[end:], '/')
		if next < 0 || !f.isName(s[:end+next]) {
			break
		}
		end += next + 1
	}
	if dir := s[:end]; withhold(dir) != dir {
		return dir + withhold(s[end:])
	}
	return redacted
}

// text redacts a phrase such as "context=NAME result=denied", except for the names in it.
func (f *nameFinder) text(s string) string {
	redacted := f.path(s, redact.Text)
	if redacted == s || len(s) > maxNameBytes || strings.Count(s, " ") >= maxWords {
		return redacted
	}
	words := strings.Split(s, " ")
	var parts []string
	from := 0 // the first word that is not in parts
	for i := 0; i < len(words); i++ {
		for end := min(i+maxNameWords, len(words)); end > i; end-- {
			if name := strings.Join(words[i:end], " "); f.isName(name) && redact.ContainsSecret(name) {
				if from < i {
					parts = append(parts, redact.Text(strings.Join(words[from:i], " ")))
				}
				parts, from, i = append(parts, name), end, end-1
				break
			}
		}
	}
	if from == 0 {
		return redacted
	}
	if from < len(words) {
		parts = append(parts, redact.Text(strings.Join(words[from:], " ")))
	}
	return strings.Join(parts, " ")
}

// decorated matches a name in a search term, in the target of a preview, or with a wildcard.
var decorated = regexp.MustCompile(`^(?:(?:subject|context|key_id)=)?(.*?)(?:/?\*|/|@(?:all|latest|[0-9,]+))?$`)

// isName reports whether s names an object, possibly after its parent: an application or an identity provider.
func (f *nameFinder) isName(s string) bool {
	if slices.Contains(f.call.names, s) {
		return true
	}
	if f.tenant == "" || len(s) > maxNameBytes {
		return false
	}
	found := f.exists(s)
	if m := decorated.FindStringSubmatch(s); !found && m != nil {
		parent, child, _ := strings.Cut(m[1], "/")
		found = m[1] != s && f.exists(m[1]) || f.exists(child) && redact.Name(parent) == parent
	}
	if found && f.remember {
		f.call.KeepName(s)
	}
	return found
}

// exists reports whether an object has the given name. It covers every kind whose name or ID a user chooses; generated
// IDs never look like secrets.
func (f *nameFinder) exists(name string) bool {
	if name == "" {
		return false
	}
	if slices.Contains(f.call.names, name) {
		return true
	}
	view := f.store.View()
	t := view.Tenant(f.tenant)
	if store, path := entity.SplitSecretName(name, t.SecretStore); store != "" && path != "" {
		if t.Secret(store, path) != nil {
			return true
		}
		for range t.SecretsIn(store, entity.Span{Prefix: path + "/"}) {
			return true
		}
	}
	for range t.SecretStoresIn(entity.Span{Prefix: name + "/"}) {
		return true
	}
	return t.Context(name) != nil || t.NamedKey(name) != nil || t.Version(name) != nil || t.SecretStore(name) != nil ||
		t.KMIPObject(name) != nil || t.UserNamed(name) != nil || t.Policy(name) != nil || t.IssuerNamed(name) != nil ||
		view.Member(name) != nil || strings.HasPrefix(name, "key_") && t.LegacyKeyUniformTime(name) != nil ||
		slices.ContainsFunc(view.AuditHolds(), func(h *entity.AuditHold) bool { return h.Tenant == f.tenant && h.Name == name })
}
