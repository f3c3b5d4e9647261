package entity

import (
	"strings"
	"time"
)

// The state machine uses these paths, so they must not change.
const (
	asideMark = ".deleted-"
	asideTime = "20060102T150405"
)

// WithSuffix appends to a secret's path, which it shortens if the result would be too long.
func (r SecretRef) WithSuffix(suffix string) SecretRef {
	room := MaxSecretName - len(r.Store) - 1 - len(suffix)
	r.Path = strings.ToValidUTF8(r.Path[:min(len(r.Path), room)], "") + suffix
	return r
}

// Aside returns where a secret that was removed at the given time moves if its path is taken. The unique part has eight bytes.
func (r SecretRef) Aside(removedAt int64, unique string) SecretRef {
	return r.WithSuffix(asideMark + time.UnixMilli(removedAt).UTC().Format(asideTime) + "-" + unique)
}

// AsidePrefix returns what the paths from Aside have in common.
func (r SecretRef) AsidePrefix() string {
	const variable = asideTime + "-01234567"
	return strings.TrimSuffix(r.WithSuffix(asideMark+variable).Path, variable)
}
