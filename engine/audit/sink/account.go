package sink

import (
	"bytes"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// account is the user or application that acted or tried to log in. Its fields are JSON strings, or nil if unknown.
type account struct {
	id, name []byte
	domain   []byte // the identity provider that authenticated a user who has no account
}

// account returns the record's subject. If the caller was not authenticated, it returns the account that the
// credential named (see usecase.NameAccount).
func (l *line) account() account {
	a := account{id: l.value[memberSubject]}
	action, kind, resource := rbac.Action(l.text(memberAction)), l.text(memberKind), l.text(memberResource)
	id, _, _ := bytes.Cut(resource, []byte(" on ")) // the request's target may follow an ID
	switch {
	case action == rbac.Login:
		// Records of earlier releases have no kind. Their resource is a user name unless it is one of these.
		if kind != nil || string(resource) != "unknown" && string(resource) != "address" {
			a.name = l.value[memberResource]
		}
	case a.id != nil:
	case kind == nil || resource == nil:
		a.name = l.other(`"workload":`)
	case string(kind) == rbac.KindApplication.String() || isUserID(id):
		a.id = quoted(id)
	case action == rbac.FinishSignIn:
		provider, name, _ := bytes.Cut(resource, []byte("/"))
		a.domain, a.name = quoted(provider), quoted(name)
	default:
		a.name = l.value[memberResource]
	}
	return a
}

func isUserID(text []byte) bool {
	return bytes.HasPrefix(text, []byte("user_")) && entity.LooksLikeID(string(text))
}

// quoted adds quotes to text that is already escaped.
func quoted(text []byte) []byte { return append(append([]byte{'"'}, text...), '"') }

// appendMembers appends the account's JSON members, each followed by a comma. idKey is the schema's key for the ID.
func (a account) appendMembers(b []byte, idKey string) []byte {
	for _, m := range [...]struct {
		key   string
		value []byte
	}{{idKey, a.id}, {`"name":`, a.name}, {`"domain":`, a.domain}} {
		if m.value != nil {
			b = append(append(append(b, m.key...), m.value...), ',')
		}
	}
	return b
}

// closeObject ends a JSON object whose last member is followed by a comma.
func closeObject(b []byte) []byte { return append(bytes.TrimSuffix(b, []byte(",")), '}') }
