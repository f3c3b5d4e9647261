package console

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// pickerKind is the kind of object that a picker suggests.
type pickerKind string

const (
	pickContext     pickerKind = "contexts"
	pickKey         pickerKind = "keys"
	pickApplication pickerKind = "applications"
	pickUser        pickerKind = "users"
	pickSubject     pickerKind = "subjects" // users and applications
	pickSecretStore pickerKind = "secret-stores"
	pickKMIPStore   pickerKind = "kmip-stores"
	pickPolicy      pickerKind = "policies"
	pickIssuer      pickerKind = "issuers"
	pickTenant      pickerKind = "tenants"
	pickGrant       pickerKind = "grants" // contexts and secret stores
	pickOrphan      pickerKind = "orphans"
	pickKeyAction   pickerKind = "key-actions"
	pickPolicyScope pickerKind = "policy-operations" // key actions and their classes
)

const (
	// maxSuggestions limits the suggestions from one API list.
	maxSuggestions = 20
	// suggestButton is the name of the submit button that updates a form's suggestions without JavaScript.
	suggestButton = "suggest"
)

// pickerSpec is the part of a field that makes it a picker.
type pickerSpec struct {
	Kind    pickerKind
	Several bool
	// Found is loaded after the page is built, so that a new object does not change the digest of an open form.
	Found suggestions
}

// suggestions are the names that match a picker's text.
type suggestions struct {
	Options []suggestion `json:"options"`
	Note    string       `json:"note"` // set if Options is empty or incomplete
}

// suggestion is a complete value for a picker and a description of the object that it adds.
type suggestion struct {
	Value string `json:"value"`
	Label string `json:"label"`
}

// picker makes f a text field that suggests the names of existing objects. The field submits a name, not an ID, and
// accepts any text; the API validates it. A user who may not list the objects gets a plain text field.
func (v *request) picker(f field, kind pickerKind) field {
	f.Kind = textField
	if len(v.pickerSources(kind)) > 0 {
		f.Picker.Kind = kind
	}
	return f
}

// pickers is like picker for a comma-separated list of names. Read its value with formValues.names.
func (v *request) pickers(f field, kind pickerKind) field {
	f = v.picker(f, kind)
	f.Picker.Several = true
	return f
}

// pickerSource is an API list that supplies suggestions.
type pickerSource struct {
	permission rbac.Action
	list       func(context.Context, *client.Page) ([]suggestion, error)
}

func suggestFrom[T any](
	permission rbac.Action, all func(context.Context, *client.Page) iter.Seq2[T, error], show func(*T) suggestion,
) pickerSource {
	return pickerSource{permission, func(ctx context.Context, p *client.Page) ([]suggestion, error) {
		var found []suggestion
		for item, err := range all(ctx, p) {
			if err != nil {
				return nil, err
			}
			if s := show(&item); s.Value != "" {
				found = append(found, s)
			}
		}
		return found, nil
	}}
}

// suggestAmong filters and limits names as an API list would.
func suggestAmong(names []string, p *client.Page) (found []suggestion) {
	for _, name := range names {
		if strings.Contains(strings.ToLower(name), strings.ToLower(p.Contains)) {
			found = append(found, suggestion{Value: name})
		}
	}
	if len(found) > p.Limit {
		found, p.After = found[:p.Limit], found[p.Limit-1].Value
	}
	return found
}

// suggestKeyActions suggests the given classes, followed by the actions that use a key.
func suggestKeyActions(classes ...string) pickerSource {
	return pickerSource{rbac.ListPolicies, func(_ context.Context, p *client.Page) ([]suggestion, error) {
		names := slices.Clone(classes)
		for _, action := range rbac.KeyActions() {
			names = append(names, string(action))
		}
		return suggestAmong(names, p), nil
	}}
}

// pickerSources returns the lists of a kind that the user may read.
func (v *request) pickerSources(kind pickerKind) []pickerSource {
	users := suggestFrom(rbac.ListUsers, v.api.AllUsers, func(u *wire.User) suggestion { return suggestion{u.Name, "user"} })
	applications := suggestFrom(rbac.ListApplications, v.api.AllApplications, func(a *wire.Application) suggestion {
		return suggestion{a.Name, strings.TrimSpace(a.Environment + " application")}
	})
	contexts := suggestFrom(rbac.ListContexts, v.api.AllContexts, func(c *wire.Context) suggestion { return suggestion{c.Name, c.Algorithm} })
	sources := map[pickerKind][]pickerSource{
		pickUser: {users}, pickApplication: {applications}, pickSubject: {users, applications},
		pickContext: {contexts}, pickOrphan: {{rbac.ListHSMKeys, v.suggestOrphans}},
		pickKeyAction: {suggestKeyActions()}, pickPolicyScope: {suggestKeyActions("protect", "process")},
		pickGrant: {contexts, suggestFrom(rbac.ListSecretStores, v.api.AllSecretStores, func(s *wire.SecretStore) suggestion {
			if s.Kind == wire.StoreKindKMIP {
				return suggestion{}
			}
			return suggestion{s.Name + "/*", "all secrets in the store"}
		})},
		pickKey: {suggestFrom(rbac.ListKeys, v.api.AllKeys,
			func(k *wire.Key) suggestion { return suggestion{k.Name, k.Algorithm} })},
		pickSecretStore: {suggestFrom(rbac.ListSecretStores, v.api.AllSecretStores,
			func(s *wire.SecretStore) suggestion { return suggestion{s.Name, s.Kind} })},
		pickKMIPStore: {suggestFrom(rbac.ListSecretStores, v.api.AllSecretStores, func(s *wire.SecretStore) suggestion {
			if s.Kind != "kmip" {
				return suggestion{}
			}
			return suggestion{s.Name, plural(s.Objects, "object")}
		})},
		pickPolicy: {suggestFrom(rbac.ListPolicies, v.api.AllPolicies,
			func(p *wire.Policy) suggestion { return suggestion{Value: p.Name} })},
		pickIssuer: {suggestFrom(rbac.ListIssuers, v.api.AllIssuers,
			func(i *wire.Issuer) suggestion { return suggestion{Value: i.Name} })},
		pickTenant: {suggestFrom(rbac.ListTenants, v.api.AllTenants,
			func(t *wire.Tenant) suggestion { return suggestion{Value: t.Name} })},
	}[kind]
	return slices.DeleteFunc(sources, func(s pickerSource) bool { return !v.can(s.permission) })
}

// suggest returns the names that contain the typed text. In a list of names, it completes the last one. A failure only
// sets the note, because a form works without suggestions.
func (v *request) suggest(p pickerSpec, typed string) suggestions {
	var before string
	if p.Several {
		last := strings.LastIndexFunc(typed, isNameSeparator) + 1
		before, typed = typed[:last], typed[last:]
	}
	chosen := strings.FieldsFunc(before, isNameSeparator)
	found := suggestions{Options: []suggestion{}}
	for _, source := range v.pickerSources(p.Kind) {
		wanted := &client.Page{Contains: strings.TrimSpace(typed), Limit: maxSuggestions}
		options, err := source.list(v.ctx, wanted)
		if err != nil {
			found.Note = "Suggestions are unavailable. Enter the full name."
			return found
		}
		for _, o := range options {
			if !slices.Contains(chosen, o.Value) {
				// The label repeats the value because Firefox displays and matches only the label.
				label := strings.TrimSuffix(before+o.Value+" · "+o.Label, " · ")
				found.Options = append(found.Options, suggestion{before + o.Value, revealControls(label)})
			}
		}
		if wanted.After != "" {
			found.Note = "More names match than are suggested. Type any part of a name."
		}
	}
	if len(found.Options) == 0 && found.Note == "" {
		found.Note = "No matching names."
	}
	return found
}

// loadSuggestions fills in the pickers of a page.
func (v *request) loadSuggestions(p *page) {
	for _, s := range p.Sections {
		if s.Form == nil {
			continue
		}
		for _, fields := range [][]field{s.Form.Fields, s.Form.Advanced} {
			for i := range fields {
				if f := &fields[i]; f.Picker.Kind != "" {
					f.Picker.Found = v.suggest(f.Picker, f.Value)
					s.Form.Suggest = strings.HasPrefix(v.r.URL.Path, operationPath) && s.Form.URL == ""
				}
			}
		}
	}
}

// suggestionsFile returns the suggestions that console.js requests while the user types.
func suggestionsFile(v *request) (*page, error) {
	query := v.r.URL.Query()
	p := pickerSpec{Kind: pickerKind(v.pathValue("kind")), Several: query.Has("several")}
	if len(v.pickerSources(p.Kind)) == 0 {
		return nil, errNotFound
	}
	body, err := json.Marshal(v.suggest(p, query.Get("text")))
	return &page{File: &file{Name: "suggestions.json", Type: "application/json", Body: body}}, err
}
