package secrets

import (
	"context"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// Entry is a secret or a subdirectory in a directory of a store.
type Entry struct {
	// Name is relative to the directory. The name of a subdirectory ends in a slash, and its other fields are zero.
	Name      string
	Current   uint32
	UpdatedAt int64
	Removed   bool
}

// ListSecrets lists a directory of a store by name; dir is empty for the top level. An application sees only the
// secrets for which it has a grant, and the subdirectories that contain one.
func (s *Service) ListSecrets(
	ctx context.Context, c *usecase.Call, store, dir string, r usecase.Range,
) (usecase.List[Entry], error) {
	if dir = strings.TrimSuffix(dir, "/"); dir != "" {
		dir += "/"
	}
	return read(ctx, s, c, rbac.ListSecrets, Ref{store, dir}, func(a access) (usecase.List[Entry], error) {
		if err := directory.CheckSecretPath(store, strings.TrimSuffix(dir, "/")); dir != "" && err != nil {
			return nil, fault.BadField("path", err.Error())
		}
		if _, err := findStore(a, store); err != nil {
			return nil, err
		}
		caller := &usecase.Call{Subject: c.Subject} // the list may outlive c
		return func(yield func(string, Entry) bool) {
			for after := r.After; ; {
				e, found := a.nextEntry(caller, Ref{store, dir}, r.Prefix, after)
				if !found || !yield(e.Name, e) {
					return
				}
				after = e.Name
			}
		}, nil
	})
}

// nextEntry returns the first entry of a directory that has the prefix and sorts after the given name.
func (a access) nextEntry(c *usecase.Call, dir Ref, prefix, after string) (Entry, bool) {
	span := directory.Span{Prefix: dir.Path + prefix}
	if after != "" {
		span.After = dir.Path + after
	}
	if strings.HasSuffix(after, "/") {
		span.After += "\xff" // skips the subdirectory: this byte never occurs in UTF-8
	}
	for record := range a.SecretsIn(dir.Store, span) {
		if !visible(c, a, record) || a.lacksValue(record) ||
			a.app != nil && !rbac.ApplicationMaySecret(c.Subject, a.app, rbac.ListSecrets, dir.Store, record.Path) {
			continue
		}
		name, _, nested := strings.Cut(record.Path[len(dir.Path):], "/")
		if nested {
			return Entry{Name: name + "/"}, true
		}
		return Entry{Name: name, Current: record.Current(), UpdatedAt: record.UpdatedAt, Removed: record.Removed}, true
	}
	return Entry{}, false
}
