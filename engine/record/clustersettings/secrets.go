package clustersettings

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
)

// Redacted stands for a secret that is set.
const Redacted = "REDACTED"

// Public returns v with each secret replaced by Redacted.
func (v Values) Public() Values {
	public := v.clone()
	public.walk(func(f field) {
		if contents[f.path].Secret && f.value() != "" {
			f.parent[f.name] = Redacted
		}
	})
	return public
}

// sinkURL is the field whose path can hold a credential, as that of a webhook does.
const sinkURL = "audit.sinks.url"

// standardPaths lists the paths that the collectors' protocols define.
var standardPaths = []string{"", "/", "/_bulk", "/services/collector/event", "/loki/api/v1/push"}

// withoutPath returns a sink's URL with Redacted in place of any other path.
func withoutPath(value any) string {
	u, err := url.Parse(fmt.Sprint(value))
	if err != nil || u.Host == "" {
		return Redacted
	}
	if !slices.Contains(standardPaths, u.Path) {
		u.Path = "/" + Redacted
	}
	return u.Scheme + "://" + u.Host + u.Path
}

// Displayed is like Public, but also redacts the paths of sink URLs.
func (v Values) Displayed() Values {
	public := v.Public()
	public.walk(func(f field) {
		if f.path == sinkURL && f.value() != "" {
			f.parent[f.name] = withoutPath(f.value())
		}
	})
	return public
}

// keepPaths restores each sink URL that v gives as Displayed returns it.
func (v Values) keepPaths(previous Values) (problem error) {
	known := previous.leaves()
	v.walk(func(f field) {
		text, _ := f.value().(string)
		if f.path != sinkURL || !strings.HasSuffix(text, "/"+Redacted) {
			return
		}
		if old, ok := known[f.id]; ok && withoutPath(old.value()) == text {
			f.parent[f.name] = old.value()
		} else {
			problem = fault.BadField(f.key, "has no stored path for this server to keep; give the whole URL")
		}
	})
	return problem
}

// keepSecrets replaces each Redacted in v with the secret in previous. Whoever may change the settings must not be able
// to read a secret by sending it to a server of their own, so a changed destination requires the secret again.
func (v Values) keepSecrets(previous Values) (problem error) {
	known := map[string]field{}
	previous.walk(func(f field) { known[f.id] = f })
	v.walk(func(f field) {
		if problem != nil || !contents[f.path].Secret || f.value() != Redacted {
			return
		}
		old, ok := known[f.id]
		if !ok {
			problem = fault.BadField(f.key, "has no stored value to keep; give the secret")
			return
		}
		moved := func(name string) bool { return !bytes.Equal(encode(f.parent[name]), encode(old.parent[name])) }
		if i := slices.IndexFunc(destinations, moved); i >= 0 {
			problem = fault.BadField(f.key, "must be given again, because "+destinations[i]+" changes")
			return
		}
		f.parent[f.name] = old.value()
	})
	return problem
}

// InlineFiles replaces each field of a document that refers to a file, such as bind_password_file, with the field that
// holds the content. The document has the form that Parse accepts, and is changed in place.
func InlineFiles(document map[string]any, read func(path string, kind Content) (string, error)) (problem error) {
	Values(document).walk(func(f field) {
		kind, ok := contents[strings.TrimSuffix(f.path, fileSuffix)]
		name, isFile := strings.CutSuffix(f.name, fileSuffix)
		if problem != nil || !ok || !isFile {
			return
		}
		path, isText := f.value().(string)
		_, both := f.parent[name]
		switch {
		case !isText:
			problem = fault.BadField(f.key, "must be the path of a file")
		case path == "":
		case both:
			problem = fault.BadField(f.key, "conflicts with "+name+"; remove one")
		default:
			content, err := read(path, kind)
			if err != nil {
				problem = fault.BadField(f.key, err.Error())
			}
			f.parent[name] = content
		}
		delete(f.parent, f.name)
	})
	return problem
}

// FieldChange is a change of one value, for approvers and the audit log. Before and After are JSON, or "" if the value
// is unset. A secret appears as Redacted, and certificates as a digest.
type FieldChange struct {
	Field         string // such as sign_in.providers[corp].urls
	Before, After string
}

// Diff lists the fields that differ between v and next, sorted. If both contain their secrets, it includes a changed
// secret without revealing it.
func (v Values) Diff(next Values) (changes []FieldChange) {
	before, after := v.leaves(), next.leaves()
	for id, f := range before {
		if other, ok := after[id]; !ok {
			changes = append(changes, FieldChange{id, f.text(), ""})
		} else if !bytes.Equal(encode(f.value()), encode(other.value())) {
			changes = append(changes, FieldChange{id, f.text(), other.text()})
		}
	}
	for id, f := range after {
		if _, ok := before[id]; !ok {
			changes = append(changes, FieldChange{id, "", f.text()})
		}
	}
	slices.SortFunc(changes, func(a, b FieldChange) int { return strings.Compare(a.Field, b.Field) })
	return changes
}

// leaves returns the fields that contain no other field, by ID.
func (v Values) leaves() map[string]field {
	fields := map[string]field{}
	isMap := func(value any) bool { _, ok := value.(map[string]any); return ok }
	v.walk(func(f field) {
		if list, _ := f.value().([]any); !isMap(f.value()) && !slices.ContainsFunc(list, isMap) {
			fields[f.id] = f
		}
	})
	return fields
}

func (f field) text() string {
	switch content := contents[f.path]; {
	case content.Secret:
		return Redacted
	case f.path == sinkURL && f.value() != "":
		return string(encode(withoutPath(f.value())))
	case content.PEM:
		return fmt.Sprintf("PEM with SHA-256 %x", sha256.Sum256(fmt.Append(nil, f.value())))
	}
	return string(encode(f.value()))
}
