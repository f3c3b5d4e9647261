// Package grantspec gives the four kinds of grant one notation, which the CLI, the console, manifests and evidence packs
// share with the audit log. A grant's name is CONTEXT, PREFIX*, STORE/PATH or signing:CONTEXT.
package grantspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/format/vaultpolicy"
)

// DefaultMaxKeys is the key quota that the CLI and the console propose for manage and manage-signing.
const DefaultMaxKeys = 100

// SigningPrefix precedes the context in the name of a signing grant.
const SigningPrefix = "signing:"

// Spec is a grant of any kind.
type Spec struct {
	Name                                  string
	Encrypt, Decrypt, Compromised, Manage bool
	Read, Write, ManageSigning            bool
	MaxKeys                               uint32
	Budget                                *wire.GrantBudget
	// NamedKeys is wire.Grant.NamedKeys.
	NamedKeys string
	// Store is the STORE in the name of a secret grant. If it is empty, STORE ends at the first slash; see Resolve.
	Store string
}

// Kind is the kind of a grant.
type Kind int

// Kinds of grant.
const (
	Context Kind = iota
	Prefix
	Secret
	Signing
)

// KindOf returns the kind of the grant with a name.
func KindOf(name string) Kind {
	switch {
	case strings.Contains(name, "/"):
		return Secret
	case strings.HasPrefix(name, SigningPrefix):
		return Signing
	case strings.HasSuffix(name, "*"):
		return Prefix
	default:
		return Context
	}
}

// Permissions returns the names of the grant's permissions, in the order of the audit log.
func (s Spec) Permissions() (names []string) {
	all := [...]string{"encrypt", "decrypt", "compromised", "manage", "read", "write", "manage-signing"}
	for i, granted := range []bool{s.Encrypt, s.Decrypt, s.Compromised, s.Manage, s.Read, s.Write, s.ManageSigning} {
		if granted {
			names = append(names, all[i])
		}
	}
	return names
}

// Check returns an error if the grant has a permission or limit that its kind cannot have.
func (s Spec) Check() error {
	switch kind := KindOf(s.Name); {
	case kind == Signing && s != Spec{Name: s.Name, ManageSigning: true, MaxKeys: s.MaxKeys}:
		return errors.New("a signing grant has only a key quota; grant other permissions on the context itself")
	case kind != Signing && s.ManageSigning:
		return errors.New("manage-signing applies to a single context")
	case kind == Secret && (s.Encrypt || s.Decrypt || s.Compromised || s.Manage || s.Budget != nil):
		return errors.New("a grant for STORE/PATH can only allow read and write" + vaultpolicy.TransitAdvice(s.Name))
	case kind != Secret && (s.Read || s.Write):
		return errors.New("read and write apply to secrets; name them as STORE/PATH, such as 'secret/shop/*'")
	case kind == Context && s.Manage:
		return errors.New("manage requires a name prefix that ends in an asterisk, such as 'shop-*'")
	case s.MaxKeys != 0 && !s.Manage && !s.ManageSigning:
		return errors.New("a key quota requires the manage permission")
	}
	return nil
}

// Lists holds grants as the API does.
type Lists struct {
	Contexts []wire.Grant
	Prefixes []wire.PrefixGrant
	Secrets  []wire.SecretGrant
	Signing  []wire.SigningGrant
}

// Of returns all grants of an application.
func Of(a *wire.Application) []Spec {
	return Lists{a.Grants, a.PrefixGrants, a.SecretGrants, a.SigningGrants}.Specs()
}

// Specs returns the grants of all lists.
func (l Lists) Specs() (list []Spec) {
	for _, g := range l.Contexts {
		list = append(list, Spec{
			Name: g.Context, Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised, Budget: g.Budget,
			NamedKeys: g.NamedKeys,
		})
	}
	for _, g := range l.Prefixes {
		list = append(list, Spec{
			Name: g.Pattern, Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised, Budget: g.Budget,
			Manage: g.Manage, MaxKeys: g.MaxKeys,
		})
	}
	for _, g := range l.Secrets {
		list = append(list, Spec{Name: g.Store + "/" + g.Path, Store: g.Store, Read: g.Read, Write: g.Write})
	}
	for _, g := range l.Signing {
		list = append(list, SigningSpec(g.Context, g.MaxKeys))
	}
	return list
}

// SigningSpec returns the signing grant for a context.
func SigningSpec(contextName string, maxKeys uint32) Spec {
	return Spec{Name: SigningPrefix + contextName, ManageSigning: true, MaxKeys: maxKeys}
}

// Split is the inverse of Lists.Specs. The lists are never nil.
func Split(list []Spec) Lists {
	l := Lists{[]wire.Grant{}, []wire.PrefixGrant{}, []wire.SecretGrant{}, []wire.SigningGrant{}}
	for _, s := range list {
		switch KindOf(s.Name) {
		case Context:
			l.Contexts = append(l.Contexts, wire.Grant{
				Context: s.Name, Encrypt: s.Encrypt, Decrypt: s.Decrypt, Compromised: s.Compromised, Budget: s.Budget,
				NamedKeys: s.NamedKeys,
			})
		case Prefix:
			l.Prefixes = append(l.Prefixes, wire.PrefixGrant{
				Pattern: s.Name, Encrypt: s.Encrypt, Decrypt: s.Decrypt, Compromised: s.Compromised,
				Budget: s.Budget, Manage: s.Manage, MaxKeys: s.MaxKeys,
			})
		case Secret:
			store, path, _ := strings.Cut(s.Name, "/")
			if s.Store != "" {
				store, path = s.Store, strings.TrimPrefix(s.Name, s.Store+"/")
			}
			l.Secrets = append(l.Secrets, wire.SecretGrant{Store: store, Path: path, Read: s.Read, Write: s.Write})
		case Signing:
			l.Signing = append(l.Signing, wire.SigningGrant{Context: s.Name[len(SigningPrefix):], MaxKeys: s.MaxKeys})
		}
	}
	return l
}

// Resolve sets the Store of the secret grants that a user has named, with the client's SplitSecretName method.
func Resolve(ctx context.Context, list []Spec, split func(context.Context, string) (store, path string, err error)) (err error) {
	for i, s := range list {
		if KindOf(s.Name) == Secret && s.Store == "" {
			if list[i].Store, _, err = split(ctx, s.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Index returns the position of the grant with a name, or -1.
func Index(list []Spec, name string) int {
	return slices.IndexFunc(list, func(s Spec) bool { return s.Name == name })
}

// Put adds a grant to a list, or replaces the one with the same name.
func Put(list []Spec, s Spec) []Spec {
	if i := Index(list, s.Name); i >= 0 {
		list[i] = s
		return list
	}
	return append(list, s)
}

// Limits records which limits of a grant a user has named.
type Limits struct{ Records, Bytes, MaxKeys bool }

// Any reports whether a limit is named.
func (l Limits) Any() bool { return l != Limits{} }

// CheckWindow returns an error if Regrant would shorten the window of a budget limit that is not named, and so loosen it.
func CheckWindow(list []Spec, s Spec, named Limits) error {
	i := Index(list, s.Name)
	if i < 0 || list[i].Budget == nil || s.Budget == nil {
		return nil
	}

	const format = "a shorter window would loosen the limit of %d %s in %d s"
	switch stored := list[i].Budget; {
	case s.Budget.Seconds >= stored.Seconds:
		return nil
	case stored.Records != 0 && !named.Records:
		return fmt.Errorf(format, stored.Records, "records", stored.Seconds)
	case stored.Bytes != 0 && !named.Bytes:
		return fmt.Errorf(format, stored.Bytes, "bytes", stored.Seconds)
	default:
		return nil
	}
}

// Regrant is like Put, but an existing grant keeps the limits that are not named.
func Regrant(list []Spec, s Spec, named Limits) []Spec {
	var stored Spec
	if i := Index(list, s.Name); i >= 0 {
		stored = list[i]
	}

	keepsManage := stored.Manage && s.Manage
	managed := keepsManage || stored.ManageSigning
	if managed && !named.MaxKeys {
		s.MaxKeys = stored.MaxKeys
	}

	s.Budget = mergeBudget(stored.Budget, s.Budget, named)
	return Put(list, s)
}

// mergeBudget returns the stored budget with the named limits of the next one, or nil if that leaves no limit.
func mergeBudget(stored, next *wire.GrantBudget, named Limits) *wire.GrantBudget {
	if !named.Records && !named.Bytes {
		return stored
	}

	merged := *cmp.Or(stored, &wire.GrantBudget{})
	next = cmp.Or(next, &wire.GrantBudget{})
	merged.Seconds = cmp.Or(next.Seconds, merged.Seconds)
	if named.Records {
		merged.Records = next.Records
	}
	if named.Bytes {
		merged.Bytes = next.Bytes
	}

	if merged.Records == 0 && merged.Bytes == 0 {
		return nil
	}
	return &merged
}

// Add is like Put, but an existing grant keeps its permissions, budget and key quota.
func Add(list []Spec, s Spec) []Spec {
	i := Index(list, s.Name)
	if i < 0 {
		return append(list, s)
	}
	g := &list[i]
	if !g.Manage && !g.ManageSigning {
		g.Manage, g.MaxKeys = s.Manage, s.MaxKeys
	}
	g.Encrypt, g.Decrypt, g.Compromised = g.Encrypt || s.Encrypt, g.Decrypt || s.Decrypt, g.Compromised || s.Compromised
	g.Read, g.Write, g.Budget = g.Read || s.Read, g.Write || s.Write, cmp.Or(g.Budget, s.Budget)
	return list
}

// Remove deletes the grant with a name from a list, if it is there.
func Remove(list []Spec, name string) []Spec {
	return slices.DeleteFunc(list, func(s Spec) bool { return s.Name == name })
}

// Change returns a request that replaces an application's grants, and that fails if they were modified concurrently. It
// mentions prefix, secret and signing grants only if there are any, and otherwise leaves those lists as they are.
func Change(team, description string, before, after []Spec) wire.ChangeApplicationRequest {
	from, to := Split(before), Split(after)
	req := wire.ChangeApplicationRequest{Team: team, Description: description, Grants: to.Contexts, PreviousGrants: &from.Contexts}
	if len(from.Prefixes)+len(to.Prefixes) > 0 {
		req.PrefixGrants, req.PreviousPrefixGrants = &to.Prefixes, &from.Prefixes
	}
	if len(from.Secrets)+len(to.Secrets) > 0 {
		req.SecretGrants, req.PreviousSecretGrants = &to.Secrets, &from.Secrets
	}
	if len(from.Signing)+len(to.Signing) > 0 {
		req.SigningGrants, req.PreviousSigningGrants = &to.Signing, &from.Signing
	}
	return req
}
