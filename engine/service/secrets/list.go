package secrets

import (
	"context"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Entry is a secret or a subdirectory in a directory of a store.
type Entry struct {
	// Name is relative to the directory. The name of a subdirectory ends in a slash, and its other fields are zero.
	Name      string
	Current   uint32
	UpdatedAt int64
	Removed   bool
	Deleted   bool // the current version is soft-deleted or has expired
	// CurrentVersion is set only for a user, and only if the secret has a version.
	CurrentVersion *Version
	Copy           Copy
}

// Copy describes an imported secret to a user. It is zero for an application, and for any other secret.
type Copy struct {
	Imported bool
	Source   entity.ImportSource
	// WrittenHere and Unreadable refer to the current version.
	WrittenHere, Unreadable bool
}

// ListSecrets lists a directory of a store by name; dir is empty for the top level. An application sees only the
// secrets for which it has a grant, and the subdirectories that contain one.
func (s *Service) ListSecrets(
	ctx context.Context, c *usecase.Call, store, dir string, r usecase.Range,
) (usecase.List[Entry], error) {
	return s.list(ctx, c, store, dir, r, false)
}

// ListSecretTree is like ListSecrets, but lists the secrets of all subdirectories in place of the subdirectories.
func (s *Service) ListSecretTree(
	ctx context.Context, c *usecase.Call, store, dir string, r usecase.Range,
) (usecase.List[Entry], error) {
	return s.list(ctx, c, store, dir, r, true)
}

func (s *Service) list(
	ctx context.Context, c *usecase.Call, store, dir string, r usecase.Range, recursive bool,
) (usecase.List[Entry], error) {
	if dir = strings.TrimSuffix(dir, "/"); dir != "" {
		dir += "/"
	}
	return read(ctx, s, c, rbac.ListSecrets, Ref{store, dir}, func(a access) (usecase.List[Entry], error) {
		if err := entity.CheckSecretPath(store, strings.TrimSuffix(dir, "/")); dir != "" && err != nil {
			return nil, fault.BadField("path", err.Error())
		}
		if _, err := findStore(a, store); err != nil {
			return nil, err
		}
		caller := &usecase.Call{Subject: c.Subject} // the list may outlive c
		return s.entries(a, caller, Ref{store, dir}, r, recursive), nil
	})
}

// entries lists the visible entries of a directory. Unless recursive is set, it seeks past each subdirectory.
func (s *Service) entries(a access, c *usecase.Call, dir Ref, r usecase.Range, recursive bool) usecase.List[Entry] {
	return func(yield func(string, Entry) bool) {
		for after, seek := r.After, true; seek; {
			seek = false
			for record := range a.SecretsIn(dir.Store, spanIn(dir.Path, r.Prefix, after)) {
				if !visible(c, a, record) || a.lacksValue(record) ||
					a.app != nil && !rbac.ApplicationMaySecret(c.Subject, a.app, rbac.ListSecrets, dir.Store, record.Path) {
					continue
				}
				name := record.Path[len(dir.Path):]
				if end := strings.IndexByte(name, '/'); end >= 0 && !recursive {
					after = name[:end+1]
					seek = yield(after, Entry{Name: after})
					break
				}
				e := Entry{Name: name, Current: record.Current(), UpdatedAt: record.UpdatedAt, Removed: record.Removed}
				current := s.versionOf(e.Current, a.SecretVersion(dir.Store, record.Path, e.Current))
				e.Deleted = current.DeletedAt != 0
				if a.app == nil && e.Current != 0 {
					e.CurrentVersion = &current
				}
				e.Copy = s.copyOf(a, record)
				if !yield(name, e) {
					return
				}
			}
		}
	}
}

func (s *Service) copyOf(a access, record *entity.Secret) Copy {
	setAside := record.FirstPath != ""
	if a.app != nil || !record.Imported || setAside {
		return Copy{}
	}

	current := a.SecretVersion(record.Store, record.Path, record.Current())
	out := Copy{
		Imported: true, WrittenHere: writtenHere(a, current), Unreadable: !s.versionOf(record.Current(), current).Readable(),
	}
	if record.Origin != nil {
		out.Source = record.Origin.Source
	}
	return out
}

// spanIn selects the paths in a directory that have the prefix and sort after the given entry.
func spanIn(dir, prefix, after string) entity.Span {
	span := entity.Span{Prefix: dir + prefix}
	if after != "" {
		span.After = dir + after
	}
	if strings.HasSuffix(after, "/") {
		span.After += "\xff" // skips the subdirectory: this byte never occurs in UTF-8
	}
	return span
}
