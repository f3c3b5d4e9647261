package server

import (
	"math"
	"reflect"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
)

const contextsPath = "/api/v1/contexts"

func (s *Server) listContexts(x *exchange) error {
	return respondList(x, "contexts", s.config.Engine.Contexts.Contexts, loading[*entity.Context](wireContext), "prefix")
}

func wireContextRecord(c *entity.Context) wire.Context {
	return wireContext(contexts.ContextInfo{Record: c})
}

func wireContext(info contexts.ContextInfo) wire.Context {
	c := info.Record
	out := wire.Context{
		Name: c.Name, Description: c.Description, Algorithm: string(c.Algorithm), Format: int(c.Format),
		Derivation: c.Derivation.String(), Status: c.Status.String(), KeyID: c.ActiveKey, Version: c.Versions,
		CreatedAt: formatUnixMilli(c.CreatedAt),
		AlgorithmPolicy: wire.AlgorithmPolicy{
			Enforcement: c.Enforcement.String(), AllowedAlgorithms: make([]string, 0, len(c.Allowed)),
			MinimumBits: int(c.MinimumBits), RequireQuantumSafe: c.QuantumSafe, AllowedCiphers: c.Ciphers,
			AllowedModes: c.Modes,
		},
		Layers: wireLayers(c.Layers), RotationDays: int(c.RotationDays), RotateAfter: c.RotateAfter,
		SelfService: c.SelfService, MinimumVersion: c.MinimumVersion, Revision: c.Revision,
		Consistency: c.Consistency.String(), ClientKeySeconds: int(c.ClientKeySeconds), Blocked: info.Blocked,
		LookupVersion: info.LookupVersion, DisabledByManifest: c.DisabledByManifest,
	}
	for _, name := range c.Allowed {
		out.AlgorithmPolicy.AllowedAlgorithms = append(out.AlgorithmPolicy.AllowedAlgorithms, string(name))
	}
	if t := c.Transit; t != nil {
		out.Transit = &wire.TransitProperties{
			Type: string(t.Type), Derived: t.Derived, Convergent: t.Convergent, DeletionAllowed: t.DeletionAllowed, Deleted: t.Deleted,
		}
		if source := info.Source; source != nil {
			out.Transit.Imported = true
			out.Transit.Source = source.Mount
			out.Transit.SourceName = source.Name
		}
	}
	if v := info.Version; v != nil {
		out.KeyID, out.Version = v.ID, v.Number
		out.Usability = wireUsability(info.Usability)
	}
	return out
}

func (s *Server) createContext(x *exchange, in *wire.CreateContextRequest) error {
	spec, err := parseContextSpec(in)
	if err != nil {
		return err
	}
	record, err := s.config.Engine.Contexts.CreateContext(x.r.Context(), &x.call, spec)
	if err != nil {
		return err
	}
	x.setCreated(contextsPath + "/" + record.Name)
	resp := wireContext(contexts.ContextInfo{Record: record})
	resp.Warnings = append(contexts.ContextAdvice(record), contexts.ApprovalWarnings(record.Algorithm)...)
	return x.respond(resp)
}

// parseContextSpec converts a request to create a context. The engine validates the combination of values.
func parseContextSpec(in *wire.CreateContextRequest) (contexts.ContextSpec, error) {
	spec := contexts.ContextSpec{
		Name: in.Name, Description: in.Description, Algorithm: algs.Canonical(in.Algorithm),
		Layers: parseLayers(in.Layers), RotateAfter: uint64(in.RotateAfter), SelfService: in.SelfService,
	}
	if err := parseFormatAndRotation(&spec, in.Format, in.RotationDays); err != nil {
		return spec, err
	}
	switch in.Derivation {
	case "", entity.Salted.String():
		spec.Derivation = entity.Salted
	case entity.Deterministic.String():
		spec.Derivation = entity.Deterministic
	default:
		return spec, codec.InvalidField("derivation", "must be 'salted' or 'deterministic'")
	}
	if err := parseConsistency(&spec, in.Consistency); err != nil {
		return spec, err
	}
	if err := parseClientKeySeconds(&spec, in.ClientKeySeconds); err != nil {
		return spec, err
	}
	return spec, parseAlgorithmPolicy(&spec, in.AlgorithmPolicy)
}

func parseConsistency(spec *contexts.ContextSpec, name string) error {
	var known bool
	if spec.Consistency, known = entity.ParseConsistency(name); !known {
		return codec.InvalidField("consistency", "must be 'lease' or 'strict'")
	}
	return nil
}

func parseClientKeySeconds(spec *contexts.ContextSpec, seconds int) error {
	if seconds < 0 || seconds > entity.ClientKeySecondsMax {
		return codec.InvalidField("client_key_seconds", "must be between 0 and 3600")
	}
	spec.ClientKeySeconds = uint16(seconds)
	return nil
}

func (s *Server) rotateContext(x *exchange, in *wire.RotateRequest) error {
	x.call.Force = in.Force
	res, err := s.config.Engine.Contexts.RotateContext(x.r.Context(), &x.call, x.params.ByName("context"))
	if err != nil {
		return err
	}
	return x.respond(wire.RotateResponse{
		Context: res.Context, KeyID: res.Version.ID, Version: res.Version.Number, Previous: res.Previous,
		MessageKeysExpireAt: formatOptionalTime(res.MessageKeysExpire),
	})
}

func (s *Server) getContext(x *exchange) error {
	detail, err := s.config.Engine.Contexts.Context(x.r.Context(), &x.call, x.params.ByName("context"))
	return x.respondContext(&detail, err)
}

func (s *Server) updateContext(x *exchange, in *wire.ChangeContextRequest) error {
	if in.Layers != nil && reflect.ValueOf(*in.Layers).IsZero() {
		in.Layers = nil // an empty object removes the classification
	}

	change := contexts.ContextChange{Revision: in.Revision}
	spec := &change.ContextSpec
	spec.Description, spec.Algorithm, spec.Layers = in.Description, algs.Canonical(in.Algorithm), parseLayers(in.Layers)
	spec.RotateAfter, spec.SelfService = uint64(in.RotateAfter), in.SelfService
	if err := parseFormatAndRotation(spec, in.Format, in.RotationDays); err != nil {
		return err
	}
	if err := parseConsistency(spec, in.Consistency); err != nil {
		return err
	}
	if err := parseClientKeySeconds(spec, in.ClientKeySeconds); err != nil {
		return err
	}
	if err := parseAlgorithmPolicy(spec, in.AlgorithmPolicy); err != nil {
		return err
	}

	x.call.Force = in.Force
	detail, err := s.config.Engine.Contexts.ChangeContext(x.r.Context(), &x.call, x.params.ByName("context"), change)
	return x.respondContext(&detail, err)
}

func (s *Server) deleteContext(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Contexts.DeleteContext(x.r.Context(), &x.call, x.params.ByName("context")))
}

func setContextDisabled(disabled bool) handler {
	return withoutBody(func(s *Server, x *exchange) error {
		detail, err := s.config.Engine.Contexts.SetContextDisabled(x.r.Context(), &x.call, x.params.ByName("context"), disabled)
		return x.respondContext(&detail, err)
	})
}

func (s *Server) explainContext(x *exchange, in *wire.ExplainRequest) error {
	res, err := s.config.Engine.Contexts.ExplainContext(x.r.Context(), &x.call, parseLayers(&in.Layers))
	if err != nil {
		return err
	}
	return x.respond(wire.ExplainResponse{Algorithm: string(res.Algorithm), Derived: wireDerived(&res.Derived)})
}

func (x *exchange) respondContext(detail *contexts.ContextDetail, err error) error {
	if err != nil {
		return err
	}
	out := wire.ContextDetail{
		Context: wireContext(detail.ContextInfo), Versions: make([]wire.ContextVersion, 0, len(detail.Versions)),
	}
	out.Warnings = detail.Warnings
	seconds := int(math.Ceil(detail.ReplacedKeysLifetime.Seconds()))
	out.MessageKeysExpireIn = &seconds

	if detail.Derived != nil {
		d := wireDerived(detail.Derived)
		out.Derived = &d
		out.RecommendedAlgorithm = string(detail.Recommended)
	}
	for _, v := range detail.Versions {
		out.Versions = append(out.Versions, wire.ContextVersion{
			KeyID: v.ID, Version: v.Number, State: v.State.String(), Algorithm: string(v.Algorithm),
			CreatedAt: formatUnixMilli(v.CreatedAt), Usability: wireUsability(detail.UsabilityOf[v.ID]),
		})
	}
	if detail.Grants >= 0 {
		out.Grants = &detail.Grants
	}
	return x.respond(out)
}

// parseFormatAndRotation validates and sets a context's ciphertext format and rotation period.
func parseFormatAndRotation(spec *contexts.ContextSpec, format int, days *int) error {
	switch format {
	case 0, 3, 4, entity.FormatTransit: // the engine accepts the transit format only if the context has it
		spec.Format = uint8(format)
	default:
		return codec.InvalidField("format", "must be 3 or 4")
	}
	if days == nil {
		return nil
	}
	if *days < 0 || *days > contexts.MaxRotationDays {
		return codec.InvalidField("rotation_days", "is out of range")
	}
	n := uint16(*days)
	spec.RotationDays = &n
	return nil
}

// parseAlgorithmPolicy converts a context's algorithm policy. The engine validates the combination of values.
func parseAlgorithmPolicy(spec *contexts.ContextSpec, p *wire.AlgorithmPolicy) error {
	if p == nil {
		return nil
	}
	var err error
	if spec.Enforcement, err = parseEnforcement("algorithm_policy.enforcement", p.Enforcement); err != nil {
		return err
	}
	if p.MinimumBits < 0 || p.MinimumBits > math.MaxUint16 {
		return codec.InvalidField("algorithm_policy.minimum_bits", "is out of range")
	}
	spec.MinimumBits, spec.QuantumSafe = uint16(p.MinimumBits), p.RequireQuantumSafe
	spec.Ciphers, spec.Modes = p.AllowedCiphers, p.AllowedModes
	for _, name := range p.AllowedAlgorithms {
		spec.Allowed = append(spec.Allowed, algs.Canonical(name))
	}
	return nil
}

func parseEnforcement(field, name string) (entity.Enforcement, error) {
	e, known := entity.ParseEnforcement(name)
	if !known {
		return e, codec.InvalidField(field, "must be 'none', 'warn' or 'enforce'")
	}
	return e, nil
}
