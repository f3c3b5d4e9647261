package clustersettings

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// MaxBytes limits the JSON form of the settings, including secrets and certificates. Their record holds them twice,
// and one step of a restore must hold two such records.
const MaxBytes = 32 << 10

// Values maps the names of settings to values as encoding/json represents them. No method changes its receiver.
type Values map[string]any

// Parse converts a document to Values. The document may nest its keys as the configuration file does, or use dotted
// names. Parse rejects unknown keys, null values and anything that names a file. Each error is a fault.BadField.
func Parse(document map[string]any) (Values, error) {
	values := Values{}
	if err := values.collect("", document); err != nil {
		return nil, err
	}
	raw, err := json.Marshal(values)
	if err != nil {
		return nil, fault.BadField("settings", "must contain only text, numbers, booleans, lists and mappings")
	}
	if values, err = Decode(raw); err != nil {
		return nil, err
	}
	if _, err := values.Quotas(); err != nil {
		return nil, err
	}
	if _, err := values.SecretBytes(); err != nil {
		return nil, err
	}
	return values, values.checkFields()
}

func (v Values) collect(prefix string, document map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(document)) {
		key, value := prefix+name, document[name]
		inner, nested := value.(map[string]any)
		k, known := Lookup(key)
		_, repeated := v[key]
		switch {
		case repeated:
			return fault.BadField(key, "is set twice; remove one")
		case known && value == nil:
			return fault.BadField(key, "has no value; give one, or unset the setting")
		case known:
			v[key] = k.normalize(value)
		case nested && len(inner) > 0:
			if err := v.collect(key+".", inner); err != nil {
				return err
			}
		case key == entity.QuotaSection, slices.ContainsFunc(Keys, func(k Key) bool { return Section(k.Name) == key }):
			return fault.BadField(key, "is a section without settings; indent 'name: value' lines below it, or remove it")
		default:
			return unknownKey(key)
		}
	}
	return nil
}

// normalize converts the other spellings of a boolean that a node accepts, so that guards and comparisons see one.
func (k Key) normalize(value any) any {
	if text, isText := value.(string); isText && k.Boolean {
		switch strings.ToLower(text) {
		case "true", "yes", "on":
			return true
		case "false", "no", "off":
			return false
		}
	}
	return value
}

func unknownKey(key string) error {
	switch key {
	case entity.CapMasterKeys, entity.CapMasterKeyNumbers, entity.CapVersionsPerKey, entity.CapResidentKeys, entity.CapAuditLogs:
		return fault.BadField(key, "is a lifetime cap, which no cluster setting changes; see reference/limits.md for the remedy")
	}

	if IsQuota(key) {
		return fault.BadField(key, "is not a quota; 'cryptoserve cluster settings show' lists them")
	}
	var related []string
	for _, k := range Listed {
		if Section(k.Name) == Section(key) {
			related = append(related, k.Name)
		}
	}
	if len(related) > 0 {
		return fault.BadField(key, "is not a cluster setting; this section has "+strings.Join(related, ", "))
	}
	return fault.BadField(key, "is not a cluster setting; 'cryptoserve cluster settings show' lists them, and the "+
		"others belong in each node's configuration file")
}

// checkFields rejects fields that name a file, and contents that are not text.
func (v Values) checkFields() error {
	var problem error
	v.walk(func(f field) {
		content, isContent := contents[f.path]
		_, isText := f.value().(string)
		switch {
		case problem != nil:
		case strings.HasSuffix(f.name, fileSuffix) && !strings.Contains(f.path, ".role_mapping."):
			problem = fault.BadField(f.key, "names a file, which only a node's configuration file can; give the "+
				"content in "+strings.TrimSuffix(f.name, fileSuffix))
		case slices.Contains(hostPaths, f.path):
			problem = fault.BadField(f.key, "is a path on a host; set it in each node's configuration file")
		case f.path == sinkURL && strings.Contains(fmt.Sprint(f.value()), "?"):
			problem = fault.BadField(f.key, "has a query, which can hold a credential and would not be secret; use "+
				"token, or set this sink in each node's configuration file")
		case isContent && !isText && content.Secret:
			problem = fault.BadField(f.key, "must be text; quote it")
		}
	})
	return problem
}

// Decode reads the result of Encode. Empty input gives no values.
func Decode(raw []byte) (Values, error) {
	values := Values{}
	if len(raw) == 0 {
		return values, nil
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if err := decoder.Decode(&values); err != nil {
		return nil, errors.New("the cluster settings are not a JSON object") // err may quote a secret
	}
	return values, nil
}

// Encode returns the canonical JSON form of v.
func (v Values) Encode() []byte {
	if v == nil {
		return []byte("{}")
	}
	return encode(v)
}

func encode(value any) []byte {
	raw, _ := json.Marshal(value) // Parse and Decode admit only values that JSON can represent
	return raw
}

func (v Values) clone() Values {
	values, _ := Decode(v.Encode()) // Encode writes an object
	return values
}

// Nested returns v in the form of the configuration file.
func (v Values) Nested() map[string]any {
	document := map[string]any{}
	for key, value := range v.clone() {
		section, name, dotted := strings.Cut(key, ".")
		if !dotted {
			document[key] = value
			continue
		}
		inner, ok := document[section].(map[string]any)
		if !ok {
			inner = map[string]any{}
			document[section] = inner
		}
		inner[name] = value
	}
	return document
}

// Brief returns a setting in one short line, in which a list of entries appears as their names. It returns "" if the
// setting is unset.
func (v Values) Brief(key string) string {
	value, set := v[key]
	if text, _ := value.(string); text != "" || !set {
		return text
	}
	var names []string
	list, _ := value.([]any)
	for i, item := range list {
		if entry, ok := item.(map[string]any); ok {
			names = append(names, entryName(entry, i))
		}
	}
	if len(names) > 0 {
		return strings.Join(names, ", ")
	}
	return string(encode(value))
}

// Change returns v with the given keys set and removed. Both v and the result contain their secrets. A secret that set
// gives as Redacted keeps its value, provided that it still goes to the same server.
func (v Values) Change(set Values, unset []string) (Values, error) {
	next := v.clone()
	for _, key := range unset {
		if _, ok := Lookup(key); !ok {
			return nil, unknownKey(key)
		}
		if _, both := set[key]; both {
			return nil, fault.BadField(key, "is both set and unset; choose one")
		}
		delete(next, key)
	}
	maps.Copy(next, set.clone())
	if err := next.keepPaths(v); err != nil {
		return nil, err
	}
	if err := next.keepSecrets(v); err != nil {
		return nil, err
	}
	if size := len(next.Encode()); size > MaxBytes {
		return nil, fault.BadField("settings", fmt.Sprintf("would have %d bytes, and the limit is %d; give only the "+
			"CA certificates that each server needs", size, MaxBytes))
	}
	return next, nil
}

// Changed returns the sorted keys whose values differ between v and next. If both contain their secrets, a changed
// secret counts.
func (v Values) Changed(next Values) (keys []string) {
	for _, k := range allKeys {
		if !equal(v[k.Name], next[k.Name]) {
			keys = append(keys, k.Name)
		}
	}
	slices.Sort(keys)
	return keys
}

// field is a member of a mapping within Values, or one of its keys.
type field struct {
	parent map[string]any
	name   string
	path   string // without list indexes, such as audit.sinks.token
	key    string // with them, such as audit.sinks[0].token
	id     string // with entry names instead, such as audit.sinks[siem].token
}

func (f field) value() any { return f.parent[f.name] }

// walk visits every field in a fixed order. The visitor may replace or delete the field.
func (v Values) walk(visit func(field)) { walkMap(field{}, v, visit) }

func walkMap(at field, m map[string]any, visit func(field)) {
	join := func(prefix, name string) string { return strings.TrimPrefix(prefix+"."+name, ".") }
	for _, name := range slices.Sorted(maps.Keys(m)) {
		f := field{m, name, join(at.path, name), join(at.key, name), join(at.id, name)}
		visit(f)
		switch value := f.value().(type) {
		case map[string]any:
			walkMap(f, value, visit)
		case []any:
			for i, item := range value {
				if entry, ok := item.(map[string]any); ok {
					key, id := fmt.Sprintf("%s[%d]", f.key, i), fmt.Sprintf("%s[%s]", f.id, entryName(entry, i))
					walkMap(field{path: f.path, key: key, id: id}, entry, visit)
				}
			}
		}
	}
}

// EntryNames returns the names of the entries in the value of a list.
func EntryNames(value any) (names []string) {
	list, _ := value.([]any)
	for i, item := range list {
		entry, _ := item.(map[string]any)
		names = append(names, entryName(entry, i))
	}
	return names
}

// entryName identifies an entry of a list by its name, its issuer or else its index.
func entryName(entry map[string]any, index int) string {
	for _, name := range []string{"name", "issuer"} {
		if value, ok := entry[name]; ok {
			return fmt.Sprint(value)
		}
	}
	return fmt.Sprint(index)
}
