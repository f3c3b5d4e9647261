// Package settingsform describes the cluster settings as form fields, and converts between their values and text.
//
// The console may not link package config, so 'make generate' writes that package's declarations to fields.json.
package settingsform

import (
	_ "embed" // for the declarations
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// Types of fields, as the configuration reference names them.
const (
	String   = "string"
	Duration = "duration"
	Boolean  = "boolean"
	Integer  = "integer"
	Strings  = "list of strings"
	Mapping  = "map to list of strings"
	Entries  = "list of objects"
)

// Field describes a setting, or a field of the entries in a list.
type Field struct {
	List    string   `json:"list,omitempty"` // the key of that list
	Name    string   `json:"name"`           // a key, or a path within an entry
	Type    string   `json:"type"`
	Secret  bool     `json:"secret,omitempty"`
	PEM     bool     `json:"pem,omitempty"`
	Choices []string `json:"choices,omitempty"`
	// Selects marks the field whose value is the variant of its entry, such as a sink's kind.
	Selects bool `json:"selects,omitempty"`
	// Variants lists the variants that have this field. It is empty if all do.
	Variants []string `json:"variants,omitempty"`
	Default  string   `json:"default,omitempty"`
	Help     string   `json:"help"`
	Manual   string   `json:"manual,omitempty"` // a page that the help refers to
}

//go:embed fields.json
var declarations []byte

// All returns the fields of all settings and entries. The caller must not change them.
var All = sync.OnceValue(func() (fields []*Field) {
	if err := json.Unmarshal(declarations, &fields); err != nil {
		panic(err) // the file is generated
	}
	fields = append(fields, &Field{
		Name: entity.SecretBytesSetting, Type: Integer, Default: strconv.Itoa(entity.DefaultSecretBytes),
		Help: fmt.Sprintf("In bytes, at most %d.", entity.MaxSecretBytes), Manual: "reference/limits.md#secret-size",
	})
	for _, q := range entity.Quotas {
		fields = append(fields, &Field{
			Name: q.Setting(), Type: Integer, Default: strconv.Itoa(q.Default),
			Help: fmt.Sprintf("A record quota, at least %d. Lowering it deletes nothing.", q.Min()),
		})
	}
	return fields
})

// Select returns the fields that match.
func Select(match func(*Field) bool) []*Field {
	return slices.DeleteFunc(slices.Clone(All()), func(f *Field) bool { return !match(f) })
}

// Key returns the field's name in the configuration reference.
func (f *Field) Key() string {
	if f.List == "" {
		return f.Name
	}
	return f.List + "[]." + f.Name
}

var acronyms = regexp.MustCompile(`\b(ca|dn|hmac|id|kmip|s3|url)s?\b`)

// Label returns the summary of a setting, or else the field's name in words.
func (f *Field) Label() string {
	if k, _ := clustersettings.Lookup(f.Key()); k.Summary != "" {
		return k.Summary
	}
	words := strings.NewReplacer("_", " ", ".", " ").Replace(strings.TrimPrefix(f.Name, entity.QuotaSection+"."))
	words = acronyms.ReplaceAllStringFunc(words, func(word string) string {
		stem := strings.TrimSuffix(word, "s")
		return strings.ToUpper(stem) + word[len(stem):]
	})
	return strings.ToUpper(words[:1]) + words[1:]
}

// Group is a set of settings that share a form.
type Group struct {
	Name, Title string
	Manual      string // the page that explains the settings
	sections    string // top-level keys, separated by spaces
}

// Groups lists the groups. The last one also has the settings that no other claims.
var Groups = []*Group{
	{"logins", "LDAP and single sign-on", "operate/sso.md", "sign_in"},
	{"workloads", "Workload identity", "develop/workload-identity.md#keys", "workload_identity"},
	{"backups", "Backups and S3", "operate/backups.md#s3-buckets", "backup"},
	{"audit", "Audit sinks and retention", "operate/audit-forwarding.md", "audit"},
	{"metrics", "Prometheus metrics", "operate/monitoring.md#prometheus", "metrics"},
	{"vault", "Vault-compatible API", "develop/vault.md", "vault"},
	{"kmip", "KMIP", "operate/kmip.md#enable-the-port", "kmip"},
	{"fips", "FIPS", "runbooks/enable-fips.md", "fips"},
	{"limits", "Limits and quotas", "reference/limits.md#record-quotas", "limits quotas"},
	{"network", "Network and TLS", "operate/load-balancers.md", ""},
}

// GroupOf returns the group of a key.
func GroupOf(key string) *Group {
	for _, g := range Groups {
		if slices.Contains(strings.Fields(g.sections), clustersettings.Section(key)) {
			return g
		}
	}
	return Groups[len(Groups)-1]
}

// Settings returns the group's settings, without the fields of their entries.
func (g *Group) Settings() []*Field {
	return Select(func(f *Field) bool { return f.List == "" && GroupOf(f.Name) == g })
}

// Selector returns the field that selects the variant of a list's entries, or nil.
func Selector(list string) *Field {
	if found := Select(func(f *Field) bool { return f.List == list && f.Selects }); len(found) > 0 {
		return found[0]
	}
	return nil
}
