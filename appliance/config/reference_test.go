package config

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

const referencePage = "../docs/reference/configuration.md"

const referenceIntro = `# Configuration reference

<!-- Generated from the field comments in appliance/config by 'make generate'. Do not edit. -->

A node reads one YAML file, given with ´--config FILE´. Unknown keys are errors. Validate a file with
´cryptoserved config check FILE´.

- **Precedence:** the file overrides the [cluster settings](../operate/settings.md), which override the settings saved
  by initial setup, which override the defaults below.
  ´cryptoserved config show FILE´ prints each effective value and its source. Set a key to ´""´ or ´[]´ to clear a saved
  value; a key without a value overrides nothing.
- **Strings** keep their literal text, even ´0012´ or ´yes´. An unquoted ´null´ or ´~´ leaves an optional setting unset.
- **Syntax:** the file is one YAML document, and a comment needs a space before its ´#´. A node does not start with a
  file that it cannot read completely; the error gives the line.
- **Reload:** ´systemctl reload cryptoserve´ (SIGHUP) applies a changed file. If a key that needs a restart has changed,
  the reload applies nothing.
- **Integers** are decimal, even ´030´, unless they start with ´0x´; ´8.5´ and ´1.000´ are errors.
- **Durations** have the unit ´d´, ´h´, ´m´ (minutes) or ´s´, such as ´400d´ or ´1h30m´.
- A **secret file** contains a single line and may be [readable by its owner and group](../operate/tls.md#secret-files) only.
- A key in parentheses holds the file's content instead of its path, and is allowed only in the cluster settings.
- ´[]´ in a key stands for each entry of a list.
`

// TestConfigurationReference fails if the reference page is stale or a key has no description.
func TestConfigurationReference(t *testing.T) {
	testenv.Generator(t)
	r := &reference{t: t, docs: fieldDocs(t)}
	r.WriteString(strings.ReplaceAll(referenceIntro, "´", "`"))
	defaults := reflect.ValueOf(Default())
	var sections []reflect.StructField
	for _, f := range settings(defaults.Type()) {
		if f.Type.Kind() == reflect.Struct {
			sections = append(sections, f)
			continue
		}
		r.addKey("", defaults, f)
		r.addReload(keyName(f), f.Index)
	}
	r.writeSection("Top-level keys", "")

	for _, section := range sections {
		prefix := keyName(section) + "."
		for _, f := range settings(section.Type) {
			r.addKey(prefix, defaults.FieldByIndex(section.Index), f)
			r.addReload(prefix+keyName(f), []int{section.Index[0], f.Index[0]})
		}

		text, _ := r.describe(defaults.Type(), section)
		r.writeSection(keyName(section), text)
	}

	if testenv.Generating() && !t.Failed() {
		if err := os.WriteFile(referencePage, []byte(r.String()), 0o644); err != nil { // #nosec G306 -- a page of the manual
			t.Fatal(err)
		}
	}
	if page, err := os.ReadFile(referencePage); err != nil || string(page) != r.String() {
		t.Errorf("%s is stale; run 'make generate' (read error: %v)", referencePage, err)
	}
}

const tableHeader = "| Key | Type | Default | Description |\n|---|---|---|---|\n"

// reference builds the reference page.
type reference struct {
	strings.Builder
	t    *testing.T
	docs map[string]string // by Type.Field

	// The keys that were added since the last section was written.
	rows       string
	restarting []string
	reloadable bool // at least one needs no restart
}

// writeSection writes the keys that were added, after the section's text and the keys that need a restart.
func (r *reference) writeSection(title, text string) {
	restart := "No key needs a restart."
	if !r.reloadable {
		restart = "Every key needs a restart."
	} else if len(r.restarting) > 0 {
		restart = "These keys need a restart: `" + strings.Join(r.restarting, "`, `") + "`."
	}

	_, _ = fmt.Fprintf(r, "\n## %s\n\n%s\n\n%s%s", title, strings.TrimSpace(text+" "+restart), tableHeader, r.rows)
	r.rows, r.restarting, r.reloadable = "", nil, false
}

// addReload records whether a change of the key at the given field index needs a restart.
func (r *reference) addReload(key string, index []int) {
	if reloads(index) {
		r.reloadable = true
	} else {
		r.restarting = append(r.restarting, key)
	}
}

// addKey adds the row for a field of parent, followed by the rows of any nested keys.
func (r *reference) addKey(prefix string, parent reflect.Value, f reflect.StructField) {
	key := prefix + keyName(f)
	text, fallback := r.describe(parent.Type(), f)
	if m := inlineContent.FindStringSubmatch(text); m != nil {
		fileKey := "| `" + prefix + m[1] + "` "
		if !strings.Contains(r.rows, fileKey) {
			r.t.Errorf("%s must follow %s", key, m[1])
		}
		r.rows = strings.Replace(r.rows, fileKey, fileKey+"(`"+keyName(f)+"`) ", 1)
		return
	}

	if value := parent.FieldByIndex(f.Index); !value.IsZero() || f.Type.Kind() == reflect.Bool {
		if fallback != "" {
			r.t.Errorf("%s: remove the default from the comment; it is taken from Default()", key)
		}
		fallback = "`" + strings.Replace(fmt.Sprint(reflect.Indirect(value)), "m0s", "m", 1) + "`"
	}
	r.rows += fmt.Sprintf("| `%s` | %s | %s | %s |\n", key, r.typeName(f.Type), fallback, text)

	nested := f.Type
	if nested.Kind() == reflect.Slice {
		key += "[]"
	}
	if nested.Kind() == reflect.Slice || nested.Kind() == reflect.Pointer {
		nested = nested.Elem()
	}
	if nested.Kind() == reflect.Struct {
		for _, inner := range settings(nested) {
			r.addKey(key+".", reflect.Zero(nested), inner)
		}
	}
}

// inlineContent matches the description of a key that replaces a file in the cluster settings.
var inlineContent = regexp.MustCompile("^The content of `(\\w+)`, in the cluster settings only\\.$")

var pagePath = regexp.MustCompile(`docs/(\w+/[\w-]+\.md)`)

// describe converts a field comment of the form "Name is TEXT. Default: VALUE." to a description and a default.
func (r *reference) describe(parent reflect.Type, f reflect.StructField) (text, fallback string) {
	text, ok := strings.CutPrefix(r.docs[parent.Name()+"."+f.Name], f.Name+" ")
	if !ok {
		r.t.Errorf("%s.%s needs a doc comment that starts with its name", parent.Name(), f.Name)
		return "", ""
	}
	text, fallback, _ = strings.Cut(strings.TrimPrefix(text, "is "), " Default: ")
	text = pagePath.ReplaceAllString(text, "[$1](../$1)")
	return strings.ToUpper(text[:1]) + text[1:], strings.TrimSuffix(fallback, ".")
}

func (r *reference) typeName(t reflect.Type) string {
	if t == reflect.TypeFor[time.Duration]() {
		return "duration"
	}
	switch t.Kind() {
	case reflect.Pointer:
		return r.typeName(t.Elem())
	case reflect.Slice:
		return "list of " + r.typeName(t.Elem()) + "s"
	case reflect.Map:
		return "map to " + r.typeName(t.Elem())
	case reflect.Struct:
		return "object"
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Int, reflect.Uint, reflect.Int64:
		return "integer"
	default:
		r.t.Errorf("no name for the type %s", t)
		return ""
	}
}

// reloads changes one field of a Config and reports whether RestartRequired accepts the change.
func reloads(index []int) bool {
	var before, after Config
	switch v := reflect.ValueOf(&after).Elem().FieldByIndex(index); v.Kind() {
	case reflect.String:
		v.SetString("changed")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		v.SetInt(1)
	}
	return len(before.RestartRequired(&after)) == 0
}

// settings returns the fields of a struct that the YAML decoder fills.
func settings(t reflect.Type) (fields []reflect.StructField) {
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() {
			fields = append(fields, f)
		}
	}
	return fields
}

func keyName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return name
}

// fieldDocs returns the doc comments of this package's struct fields, each on one line, by Type.Field.
func fieldDocs(t *testing.T) map[string]string {
	t.Helper()
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	docs := map[string]string{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if s, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range s.Fields.List {
					for _, name := range f.Names {
						docs[spec.Name.Name+"."+name.Name] = strings.Join(strings.Fields(f.Doc.Text()), " ")
					}
				}
			}
		}
	}
	return docs
}
