package vault_test

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// typeOnly matches the fields whose values depend on the run, on the server's identity or on its configuration. All
// other values are compared.
var typeOnly = regexp.MustCompile(`^\.(version|storage_type|t|n)$|^\.auth\.(metadata|lease_duration)$|` +
	`^\.data\.(ttl|creation_ttl|explicit_max_ttl|meta|id|display_name)$|\.(request_id|accessor|uuid|client_token|token|` +
	`entity_id|client_id|actor|cluster_id|cluster_name|description|running_plugin_version|policies|token_policies|` +
	`backup|error)$`)

// opaque matches the fields that hold keys or random bytes, of which only the length is compared.
var opaque = regexp.MustCompile(`\.(random_bytes|public_key|publickey|keys\.\d+)$`)

var textPrefix = regexp.MustCompile(`^(vault:v\d+:|-----BEGIN [A-Z ]+-----)`)

// plainEnvelope holds the fields that most responses share. A shape abbreviates them.
var plainEnvelope = map[string]any{"request_id": "<string>", "lease_id": "", "wrap_info": nil, "warnings": nil}

// shapeOf replaces the values of a response that vary between runs with placeholders.
func shapeOf(path string, body any) any {
	shape, ok := normalize(path, "", body).(map[string]any)
	if !ok {
		return body
	}
	short := maps.Clone(shape)
	for name, want := range plainEnvelope {
		if got, ok := shape[name]; !ok || got != want && name != "warnings" {
			return shape
		} else if got == want {
			delete(short, name)
		}
	}
	short["<envelope>"] = true
	return short
}

func normalize(path, field string, v any) any {
	list, _ := v.([]any)
	switch {
	case (field == ".errors" || field == ".warnings") && len(list) > 0:
		return typeName(v)
	case v != nil && (typeOnly.MatchString(field) || path == "sys/seal-status" && field == ".type"):
		return typeName(v)
	}
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for name, member := range v {
			out[name] = normalize(path, field+"."+name, member)
		}
		return out
	case []any:
		out := []any{}
		for _, item := range v {
			out = append(out, normalize(path, field+"[]", item))
		}
		return out
	case float64:
		if v > 1e9 && !strings.HasSuffix(field, ".max_versions") { // a Unix time
			return typeName(v)
		}
	case string:
		if _, err := time.Parse(time.RFC3339, v); err == nil {
			return "<time>"
		}
		if prefix := textPrefix.FindString(v); prefix != "" {
			return prefix
		}
		if opaque.MatchString(field) || field == ".data.plaintext" && strings.Contains(path, "/datakey/") {
			return fmt.Sprintf("<%d characters>", len(v))
		}
	}
	return v
}

// typeName returns the placeholder for the JSON type of a value, which may itself be a placeholder.
func typeName(v any) string {
	switch v := v.(type) {
	case bool:
		return "<boolean>"
	case float64:
		return "<number>"
	case []any:
		return "<list>"
	case map[string]any:
		return "<object>"
	case string:
		if slices.Contains([]string{"<boolean>", "<number>", "<list>", "<object>"}, v) {
			return v
		}
		return "<string>"
	default:
		return "null"
	}
}

// compare describes how an observation differs from Vault's, or returns "".
func compare(vault, got observation) string {
	if got.Status != vault.Status {
		return fmt.Sprintf("%d instead of %d", got.Status, vault.Status)
	}
	return strings.Join(compareShapes("", vault.Shape, got.Shape), ", ")
}

func compareShapes(field string, vault, got any) (found []string) {
	want, have := membersOf(vault), membersOf(got)
	switch {
	case typeName(vault) != typeName(got):
		return []string{fmt.Sprintf("%s is %s instead of %s", cmp.Or(field, "body"), typeName(got), typeName(vault))}
	case reflect.DeepEqual(vault, got):
		return nil
	case want == nil || have == nil:
		return []string{fmt.Sprintf("%s = %v", field, got)}
	}
	both := maps.Clone(want)
	maps.Copy(both, have)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		member := strings.TrimPrefix(field+"."+name, ".")
		if _, ok := have[name]; !ok {
			found = append(found, "no "+member)
		} else if _, ok := want[name]; !ok {
			found = append(found, "extra "+member)
		} else {
			found = append(found, compareShapes(member, want[name], have[name])...)
		}
	}
	return found
}

// membersOf returns the members of an object or the items of a list, or nil for any other value.
func membersOf(v any) map[string]any {
	members, _ := v.(map[string]any)
	if list, ok := v.([]any); ok {
		members = map[string]any{}
		for i, item := range list {
			members[fmt.Sprint(i)] = item
		}
	}
	return members
}

// sameShape reports whether a result of compare names only values, and no status, field or type.
func sameShape(difference string) bool {
	return difference == "" || strings.Count(difference, " = ") == strings.Count(difference, ", ")+1
}

func TestCompareShapes(t *testing.T) {
	type object = map[string]any
	observed := func(body object) observation { return observation{Shape: shapeOf("", body)} }
	got := compare(
		observed(object{"a": nil, "c": 1.0, "d": []any{"vault:v1:x"}, "e": object{}, "accessor": "x", "uuid": "x"}),
		observed(object{"b": nil, "c": "1", "d": []any{"vault:v2:y"}, "e": []any{}, "accessor": "y", "uuid": 1.0}))
	const want = "no a, extra b, c is <string> instead of <number>, d.0 = vault:v2:, " +
		"e is <list> instead of <object>, uuid is <number> instead of <string>"
	if got != want || sameShape(got) || !sameShape("a = 1, b = 2") {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
