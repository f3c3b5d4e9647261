package config

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/console/settingsform"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/tools/dev/testenv"
)

const formFieldsFile = "../console/settingsform/fields.json"

// enumerations lists the keys whose values are the quoted words in the first sentence of their description, after any
// colon. Those that map to true select which other fields their entry has.
var enumerations = map[string]bool{
	"tls.client_certificates": false, "tls.default_certificate": false, "fips.mode": false,
	"audit.sinks.format": false, "audit.sinks.body": false, "audit.sinks.kind": true, "sign_in.providers.preset": true,
}

// TestFormFields fails unless the console has a current field for every cluster setting.
func TestFormFields(t *testing.T) {
	testenv.Generator(t)
	g := &formFields{reference: reference{t: t, docs: fieldDocs(t)}}
	defaults := Default()
	for _, k := range clustersettings.Keys {
		f := declaration(k.Name)
		g.add("", k.Name, reflect.ValueOf(defaults).FieldByIndex(f.Index[:len(f.Index)-1]), f.Name)
	}
	want := "[\n" + strings.Join(g.lines, ",\n") + "\n]\n"
	if testenv.Generating() && !t.Failed() {
		if err := os.WriteFile(formFieldsFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(formFieldsFile); err != nil || string(got) != want {
		t.Errorf("%s is stale; run 'make generate' (read error: %v)", formFieldsFile, err)
	}
}

// formFields builds formFieldsFile.
type formFields struct {
	reference
	lines    []string
	variants []string // of the current list
}

var (
	quotedWord = regexp.MustCompile("`([a-z-]+)`")
	pageLink   = regexp.MustCompile(` (?:See \[([^\]]+)\]\([^)]+\)\.|\(see \[([^\]]+)\]\([^)]+\)\))`)
	aboutFile  = regexp.MustCompile(`^(?i:(the (absolute )?path of )?(a secret file with )?)`)
)

// add declares a field of parent, and the fields within it.
func (g *formFields) add(list, name string, parent reflect.Value, goName string) {
	f, _ := parent.Type().FieldByName(goName)
	path := strings.TrimPrefix(list+"."+name, ".")
	if f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct {
		g.addAll(list, name+".", f.Type.Elem())
		return
	}
	content, isContent := clustersettings.ContentOf(path)
	described := f
	if isContent {
		described, _ = parent.Type().FieldByName(goName + "File")
	}
	help, fallback := g.describe(parent.Type(), described)
	if value := parent.FieldByIndex(f.Index); fallback == "" && (!value.IsZero() || f.Type.Kind() == reflect.Bool) {
		fallback = settingsform.Text(plain(value))
	}
	out := settingsform.Field{
		List: list, Name: name, Type: g.typeName(f.Type), Secret: content.Secret, PEM: content.PEM,
		Default: strings.ReplaceAll(fallback, "`", ""), Variants: g.variantsOf(parent.Type(), f),
	}
	if m := pageLink.FindStringSubmatch(help); m != nil {
		out.Manual = m[1] + m[2]
	}
	out.Help = strings.ReplaceAll(aboutFile.ReplaceAllString(pageLink.ReplaceAllString(help, ""), ""), "`", "")
	out.Help = strings.ToUpper(out.Help[:1]) + out.Help[1:]
	if selects, ok := enumerations[path]; ok {
		first, _, _ := strings.Cut(help, ". ")
		for _, m := range quotedWord.FindAllStringSubmatch(first[strings.Index(first, ": ")+1:], -1) {
			if m[1] != sinkFile { // a path on a host
				out.Choices = append(out.Choices, m[1])
			}
		}
		if out.Selects = selects; selects {
			g.variants = out.Choices
		}
	}
	switch out.Type {
	case settingsform.Boolean:
		out.Choices = []string{"true", "false"}
	case settingsform.Entries:
		if list != "" {
			g.t.Errorf("%s: the console cannot edit a list within a list", path)
		}
		g.variants = nil
		defer g.addAll(name, "", f.Type.Elem())
	case settingsform.String, settingsform.Duration, settingsform.Integer, settingsform.Strings, settingsform.Mapping:
	default:
		g.t.Errorf("%s: the console has no field for a %s", path, out.Type)
	}
	line, err := json.Marshal(out)
	if err != nil {
		g.t.Fatal(err)
	}
	g.lines = append(g.lines, string(line))
}

// addAll declares the fields of an entry that the cluster can store.
func (g *formFields) addAll(list, prefix string, entry reflect.Type) {
	for _, f := range settings(entry) {
		name := prefix + keyName(f)
		probe := map[string]any{}
		setPath(probe, strings.Split(name, "."), "x")
		if _, err := clustersettings.Parse(map[string]any{list: []any{probe}}); err == nil {
			g.add(list, name, reflect.Zero(entry), f.Name)
		}
	}
}

// variantsOf returns the presets or kinds for which validation accepts a field, or nil if it does so for all.
func (g *formFields) variantsOf(entry reflect.Type, f reflect.StructField) []string {
	var rejects func(variant string) bool
	switch entry {
	case reflect.TypeFor[SinkConfig]():
		rejects = func(kind string) bool {
			all := new(SinkConfig).kindSettings()
			return slices.ContainsFunc(all, func(s struct{ name, value, kinds string }) bool {
				return s.name == keyName(f) && !slices.Contains(strings.Fields(s.kinds), kind)
			})
		}
	case reflect.TypeFor[ProviderConfig]():
		rejects = func(preset string) bool {
			p := ProviderConfig{Preset: preset}
			switch v := reflect.ValueOf(&p).Elem().FieldByIndex(f.Index); v.Kind() {
			case reflect.String:
				v.SetString("x")
			case reflect.Slice:
				v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			case reflect.Int64:
				v.SetInt(1)
			default:
			}
			return len(p.misplacedKeys()) > 0
		}
	}
	if rejects == nil || !slices.ContainsFunc(g.variants, rejects) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(g.variants), rejects)
}
