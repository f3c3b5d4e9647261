package server

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"time"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

func (s *Server) importSecret(x *exchange, in *wire.SecretImportRequest) error {
	lifetime, err := time.ParseDuration(cmp.Or(in.DeleteVersionAfter, "0s"))
	if err != nil || lifetime < 0 || lifetime%time.Millisecond != 0 {
		return codec.InvalidField("delete_version_after", "must be a duration such as 24h")
	}
	request := secrets.Import{
		Ref: x.secretRef(in.Path), RequireCAS: in.RequireCAS, Current: in.CurrentVersion, DryRun: in.DryRun,
		Recreate: in.Recreate, Labels: map[string]string{},
		Migration: usecase.Migration{
			Source: importSource(in.Source, in.SourceName, in.Path), Update: in.Update, Adopt: in.Adopt,
		},
		Retention: entity.SecretRetention{
			MaxVersions: in.MaxVersions, MaxVersionsSet: in.MaxVersions != 0, DeleteAfter: lifetime.Milliseconds(),
		},
	}
	for _, label := range in.Labels {
		request.Labels[label.Name] = label.Value
	}
	if request.CreatedAt, err = parseUnixMilli("created_at", in.CreatedAt); err != nil {
		return err
	}
	if in.Version != nil {
		defer clear(in.Version.Value)
		if request.Version, err = parseImportVersion(in.Version); err != nil {
			return err
		}
	}
	res, err := s.config.Engine.Secrets.ImportSecret(x.r.Context(), &x.call, &request)
	if conflict := wireImportConflict(err); conflict != nil && in.Source != "" {
		return x.respond(wire.SecretImportResponse{Conflict: conflict})
	}
	if err != nil {
		return err
	}
	return x.respond(wire.SecretImportResponse{
		Changed: res.Changed, Differences: res.Differences, Updated: res.Updated, VersionOffset: res.Offset,
		ReplacedVersion: res.Replaced, MetadataConflict: wireImportConflict(res.MetadataConflict),
	})
}

func parseImportVersion(in *wire.SecretImportVersion) (*secrets.ImportVersion, error) {
	if in.Version == 0 {
		return nil, codec.MissingField("version.version")
	}
	if in.Value == nil {
		return nil, codec.MissingField("version.value")
	}
	// The Vault-compatible API copies a value into its responses. Format also undoes Vault's escaping of <, > and &.
	value := jsontext.Value(in.Value)
	if value.Kind() != '{' || value.Format() != nil {
		return nil, codec.InvalidField("version.value", "must be a JSON object")
	}
	createdAt, createdErr := parseUnixMilli("version.created_at", in.CreatedAt)
	expiresAt, expiresErr := parseUnixMilli("version.expires_at", in.ExpiresAt)
	return &secrets.ImportVersion{
		Number: in.Version, CreatedAt: createdAt, ExpiresAt: expiresAt, Value: value,
		Equals: func(stored []byte) bool { return sameJSON(stored, value) },
	}, cmp.Or(createdErr, expiresErr)
}

// sameJSON compares two JSON values, except for their escapes and the order of their members.
func sameJSON(a, b []byte) bool {
	first, second := jsontext.Value(bytes.Clone(a)), jsontext.Value(bytes.Clone(b))
	defer clear(first)
	defer clear(second)
	sorted := jsontext.ReorderRawObjects(true)
	return first.Format(sorted) == nil && second.Format(sorted) == nil && subtle.ConstantTimeCompare(first, second) == 1
}

// parseUnixMilli parses an optional time. It returns 0 only for an empty text.
func parseUnixMilli(field, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	at, err := parseTime(field, text)
	if err == nil && at.UnixMilli() <= 0 {
		err = codec.InvalidField(field, "must be after 1970")
	}
	return at.UnixMilli(), err
}
