package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/engine/sys/yamlfile"
)

// Source is the content of one file.
type Source struct {
	Name     string // for error messages
	Data     []byte
	Optional bool // the file may be empty, provided that another one is not
}

// File is a parsed manifest with the position of each field. It may contain errors, which NewPlan reports together with
// those that depend on the tenant's state.
type File struct {
	Manifest

	// origins holds the place of each object and setting, by its path in Manifest.
	origins  map[string]place
	problems []placedProblem
	// undecoded holds the fields whose value could not be read. Further errors in them would only be consequences.
	undecoded map[place]bool
}

// place is a field of one YAML document.
type place struct {
	file     string
	document *yamlfile.Document // nil for a setting that no document has
	path     string
}

func (p place) line() int {
	if p.document == nil {
		return 0
	}
	return p.document.Line(p.path)
}

// relativeTo describes p in an error about another place.
func (p place) relativeTo(other place) string {
	if p.file == other.file {
		return fmt.Sprintf("line %d", p.line())
	}
	return fmt.Sprintf("line %d of %s", p.line(), p.file)
}

type placedProblem struct {
	Problem

	at place
}

// Parse reads files in YAML or JSON, and combines all their documents into one manifest. It returns an error, of type
// Problems, only if a file cannot be read at all: its syntax is invalid or its format version is unknown.
func Parse(sources ...Source) (*File, error) {
	f := &File{origins: map[string]place{}, undecoded: map[place]bool{}}
	var unreadable, empty Problems
	var total size
	for _, source := range sources {
		documents, err := yamlfile.ParseAll(source.Data)
		if source.Optional && errors.Is(err, yamlfile.ErrEmpty) {
			empty = append(empty, problemOf(source.Name, err))
		} else if err != nil {
			unreadable = append(unreadable, problemOf(source.Name, err))
		}
		for _, document := range documents {
			if err := total.add(document); err != nil {
				return nil, Problems{problemOf(source.Name, err)}
			}
			if err := f.read(source.Name, document); err != nil {
				unreadable = append(unreadable, problemOf(source.Name, err))
			}
			if len(f.problems) > maxProblems {
				f.problems = f.problems[:maxProblems]
				return nil, f.err()
			}
		}
	}
	switch {
	case len(unreadable) > 0:
		return nil, unreadable
	case len(empty) == len(sources):
		return nil, empty
	}
	for _, p := range f.problems {
		f.undecoded[p.at] = true
	}
	return f, nil
}

// Planning takes kilobytes of memory for each list item, even an invalid one. The limits admit a tenant at its
// default quotas: 100,000 contexts, and 100,000 applications with three grants each.
const (
	maxItems    = 1 << 19
	maxValues   = 4 * yamlfile.MaxValues
	maxProblems = 1000 // in decoding; the files are then not planned
)

// size is the size of the documents of one run.
type size struct{ values, items int }

func (s *size) add(document *yamlfile.Document) error {
	for _, key := range document.Keys() {
		if s.values++; strings.HasSuffix(key, "]") {
			s.items++
		}
	}
	if s.values > maxValues || s.items > maxItems {
		return fmt.Errorf("the manifest has more than %d values or %d list items; apply it in parts",
			maxValues, maxItems)
	}
	return nil
}

// read adds one document to the manifest.
func (f *File) read(name string, document *yamlfile.Document) error {
	document.NullIsText = func(string) bool { return false }
	at := func(path string) place { return place{name, document, path} }
	var m Manifest
	for _, err := range yamlfile.Errors(document.Decode(&m)) {
		p := problemOf(name, err)
		f.problems = append(f.problems, placedProblem{p, at(p.Field)})
	}
	if document.Has("version") && m.Version != Version {
		return document.Errorf("version", "must be %d; a newer format requires a newer version of cryptoserve", Version)
	}
	for _, key := range document.Keys() {
		// "grants:" could mean no grants or unchanged grants. An empty top-level section has only one meaning.
		if !document.Has(key) && strings.ContainsAny(key, ".[") && !strings.Contains(key, ".jwks.") {
			f.rejectAt(at(key), `has no value; remove it to keep the current value, or write [], {} or "" to clear it`)
		}
	}
	f.combine(m, at)
	return nil
}

// combine appends the objects of m and takes over its settings. Nothing overrides an earlier declaration, because the
// order of files must not decide which grants an application loses. The planner rejects duplicate objects.
func (f *File) combine(m Manifest, at func(path string) place) {
	f.Version = Version
	for field, all := range reflect.ValueOf(&f.Manifest).Elem().Fields() {
		if all.Kind() != reflect.Slice {
			continue
		}
		section, _ := fieldName(field)
		added := reflect.ValueOf(m).FieldByIndex(field.Index)
		for i := range added.Len() {
			f.origins[item(section, all.Len()+i)] = at(item(section, i))
		}
		all.Set(reflect.AppendSlice(all, added))
	}
	for field, value := range reflect.ValueOf(&f.Settings).Elem().Fields() {
		name, _ := fieldName(field)
		here := at("settings." + name)
		switch first, repeated := f.origins[here.path]; {
		case !here.document.Has(here.path):
		case repeated:
			f.rejectAt(here, "is already set on "+first.relativeTo(here)+"; remove one")
		default:
			f.origins[here.path] = here
			value.Set(reflect.ValueOf(m.Settings).FieldByIndex(field.Index))
		}
	}
}

func problemOf(file string, err error) Problem {
	if e, ok := errors.AsType[*yamlfile.Error](err); ok {
		return Problem{File: file, Line: e.Line, Field: e.Key, Message: e.Err.Error()}
	}
	return Problem{File: file, Message: err.Error()}
}

func parent(path string) string { return path[:max(strings.LastIndexAny(path, ".["), 0)] }

// locate returns the place of a field of the combined manifest, given by a path such as contexts[0].algorithm.
func (f *File) locate(path string) place {
	for object := path; object != ""; object = parent(object) {
		if at, ok := f.origins[object]; ok {
			at.path += path[len(object):]
			return at
		}
	}
	return place{path: path}
}

// has reports whether the manifest sets a field.
func (f *File) has(path string) bool {
	at := f.locate(path)
	return at.document != nil && at.document.Has(at.path)
}

func (f *File) reject(path, format string, args ...any) {
	f.rejectAt(f.locate(path), fmt.Sprintf(format, args...))
}

func (f *File) rejectAt(at place, message string) {
	f.problems = append(f.problems, placedProblem{Problem{File: at.file, Line: at.line(), Field: at.path, Message: message}, at})
}

// err returns the first problem of each field, or nil if there is none.
func (f *File) err() error {
	var list Problems
	seen := map[place]bool{}
	for _, p := range f.problems {
		if !seen[p.at] && !f.insideUndecoded(p.at) {
			list = append(list, p.Problem)
		}
		seen[p.at] = true
	}
	if len(list) == 0 {
		return nil
	}
	slices.SortStableFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Field, b.Field))
	})
	return list
}

func (f *File) insideUndecoded(at place) bool {
	for at.path = parent(at.path); at.path != ""; at.path = parent(at.path) {
		if f.undecoded[at] {
			return true
		}
	}
	return false
}
