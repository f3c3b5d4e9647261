package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

func (s *Server) importTransitKey(x *exchange, in *wire.TransitImportRequest) error {
	request := transit.Import{
		Import: x.params.ByName("import"), Name: in.Name, Type: entity.TransitType(in.Type), Derived: in.Derived,
		Convergent: in.ConvergentEncryption, DeletionAllowed: in.DeletionAllowed, Minimum: in.MinDecryptionVersion,
		DryRun: in.DryRun, KeepDeleted: in.KeepDeleted, MinEncryption: in.MinEncryptionVersion,
		Migration: usecase.Migration{
			Source: importSource(in.Source, in.SourceName, in.Name), Update: in.Update, Adopt: in.Adopt,
		},
	}
	for _, v := range in.Versions {
		version := transit.ImportVersion{Number: v.Version, WrappedKey: v.WrappedKey, WrappedHMACKey: v.WrappedHMACKey}
		if v.CreatedAt != "" {
			var err error
			if version.CreatedAt, err = parseTime("created_at", v.CreatedAt); err != nil {
				return err
			}
		}
		request.Versions = append(request.Versions, version)
	}

	x.call.Force = in.Force
	res, err := s.config.Engine.Transit.ImportKey(x.r.Context(), &x.call, &request)
	if conflict := wireImportConflict(err); conflict != nil && in.Source != "" {
		return x.respond(wire.TransitImportResponse{Conflict: conflict})
	}
	if err != nil {
		return err
	}
	return x.respond(wire.TransitImportResponse{
		Created: res.Created, Added: res.Added, Unchanged: res.Unchanged, Skipped: res.Skipped,
		MinDecryptionVersion: res.Minimum, Warning: res.Warning,
		MinEncryptionVersion: res.MinEncryption, LatestVersion: res.Latest, Changed: res.Changed,
		Updated: res.Changed && !res.Created, MetadataConflict: wireImportConflict(res.MetadataConflict),
	})
}
