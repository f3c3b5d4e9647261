package keys

import (
	"fmt"
	"slices"
)

// Names returns the label and the ID in readable form, unless they are empty. A client can find an object by either.
func (l ObjectLabel) Names() (names []string) {
	if l.Label != "" {
		names = append(names, fmt.Sprintf("label %q", l.Label))
	}
	if len(l.ID) > 0 {
		names = append(names, fmt.Sprintf("ID %x", l.ID))
	}
	return names
}

// ClaimsLabels reports whether the labels and IDs of one of the key's versions are in use. That includes a stopped
// active version, which passes its labels on at the next rotation.
func (o *NamedKey) ClaimsLabels(v *Version) bool {
	if v.ID != o.ActiveKey {
		return o.HasObjects(v)
	}
	return Certifiable(v.Algorithm) && v.State != Destroyed && v.DestroyAt == 0
}

// LabelStem shortens a label so that the suffix of any version fits after it.
func LabelStem(label string) string {
	const most = ObjectLabelMax - len(".v4294967295")
	if len(label) <= most {
		return label
	}

	runes := []rune(label)
	return string(runes[:min(len(runes), most)])
}

// Is reports whether two records are of the same version. Their pointers can differ even within one view.
func (v *Version) Is(other *Version) bool { return v.ID == other.ID }

// DisplayedLabel adds the suffix .vN unless v holds the plain label: it is the newest certified version with that
// label or, if there is none, the active one. Clients pick any match, so two versions must not share a label.
// "listed" has the versions of v's key that have objects, newest first.
func DisplayedLabel(v *Version, class ObjectClass, listed []*Version) ObjectLabel {
	l := v.ObjectLabel(class)
	holder := slices.IndexFunc(listed, func(other *Version) bool {
		return other.KeepsSigning() && other.ObjectLabel(class).Label == l.Label
	})
	if holder < 0 {
		holder = slices.IndexFunc(listed, v.Is)
	}

	isHolder := holder >= 0 && listed[holder].Is(v)
	if l.Label != "" && !isHolder {
		l.Label = fmt.Sprintf("%s.v%d", LabelStem(l.Label), v.Number)
	}
	return l
}
