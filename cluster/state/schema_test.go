package state

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

var writeSchema = flag.String("write-schema", "", "write the schema of releasedVersion to this `file`, to freeze it")

// addedTables gives the protocol version of each table that was added after version 4. An older node
// cannot read a snapshot or backup with such a record, so rules must leave a table empty until its version is finalized.
var addedTables = map[string]uint32{
	tableHistory: 5, tableDeletedUsers: 5, tableClusterSettings: 5, tableSettingsRequests: 5, tableCertificates: 6,
}

// TestReleasedSchemaIsFrozen requires that the commands and records, less the parts that are declared as newer, are
// encoded exactly as in each release.
func TestReleasedSchemaIsFrozen(t *testing.T) {
	testenv.Convention(t)
	if *writeSchema != "" {
		text := strings.Join(slices.Sorted(maps.Keys(describeSchema(t, releasedVersion))), "\n") + "\n"
		if err := os.WriteFile(*writeSchema, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for version := uint32(firstSchemaVersion); version <= releasedVersion; version++ {
		t.Run(fmt.Sprint("v", version), func(t *testing.T) { checkSchema(t, version) })
	}
}

func checkSchema(t *testing.T, version uint32) {
	current := describeSchema(t, version)
	for _, line := range frozenLines(t, schemaFile(version)) {
		if current[line] == "" {
			t.Errorf("a released encoding was changed or removed; restore it: %s", line)
		}
		delete(current, line)
	}
	for _, line := range slices.Sorted(maps.Keys(current)) {
		t.Errorf(`%[1]s (%[2]s) is not in protocol version %[3]d; give a command the version %[4]d in kinds.go, tag a field `+
			`since:"%[4]d", or add a table to addedTables`, current[line], line, version, command.LatestVersion())
	}
}

// schema describes encodings by type numbers and CBOR keys, so that renaming a Go identifier changes nothing.
type schema struct {
	t       *testing.T
	version uint32
	lines   map[string]string // each line, such as "table 5.3 string", with the Go name of its field
}

// describeSchema describes the commands and tables of a protocol version.
func describeSchema(t *testing.T, version uint32) map[string]string {
	s := schema{t, version, map[string]string{}}
	for i, kind := range command.Kinds() {
		if since := command.KindVersion(kind); since <= version {
			s.describe(fmt.Sprint("command ", i+1), kind.String(), kind, fmt.Sprint(" since ", since))
		}
	}
	for _, table := range tables {
		if addedTables[table.name] <= version {
			record := table.empty()
			s.describe(fmt.Sprint("table ", table.number), table.name, reflect.TypeOf(record).Elem(), "")
		}
	}
	return s.lines
}

func (s schema) describe(path, name string, of reflect.Type, note string) {
	shape, element := shapeOf(of)
	s.lines[path+" "+shape+note] = name
	if element.Kind() != reflect.Struct {
		return
	}
	for f := range element.Fields() {
		tag, name := f.Tag.Get("cbor"), element.String()+"."+f.Name
		key, options, _ := strings.Cut(tag, ",")
		switch since := command.FieldVersion(f); {
		case tag == "-" || !f.IsExported() && !f.Anonymous && f.Name != "_": // not encoded
		case since > command.LatestVersion():
			s.t.Errorf("%s is declared for protocol version %d, which is not open", name, since)
		case since > s.version:
			if !omittedWhenZero(f.Type, options) {
				s.t.Errorf("%s is encoded even if it is not set, which older nodes reject; use omitempty, or omitzero "+
					"for an array or struct", name)
			}
		default:
			if key == "" {
				key = f.Name
			}
			s.describe(path+"."+key, name, f.Type, strings.TrimRight(" "+strings.TrimLeft(strings.TrimPrefix(options, "keyasint"), ","), " "))
		}
	}
}

// shapeOf returns the underlying form of a type, such as "[]*struct", and its innermost element type.
func shapeOf(t reflect.Type) (shape string, element reflect.Type) {
	switch kind := t.Kind(); kind {
	case reflect.Pointer:
		shape = "*"
	case reflect.Slice:
		shape = "[]"
	case reflect.Array:
		shape = fmt.Sprintf("[%d]", t.Len())
	case reflect.Map:
		shape = fmt.Sprintf("map[%s]", t.Key().Kind())
	default:
		return kind.String(), t
	}
	rest, element := shapeOf(t.Elem())
	return shape + rest, element
}

func omittedWhenZero(t reflect.Type, options string) bool {
	// omitempty never omits an array or a struct, and omitzero encodes a list that is empty but not nil.
	if t.Kind() == reflect.Array || t.Kind() == reflect.Struct {
		return strings.Contains(options, "omitzero")
	}
	return strings.Contains(options, "omitempty")
}
