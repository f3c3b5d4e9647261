package keyuse

import (
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Suite is the algorithm of an encryption, with the warnings for the caller.
type Suite struct {
	Row      algs.Row
	Warnings []string
}

// Values of EncryptRequest.Usage, which says how the encrypted data will be used. Upstream CryptoServe calls them usage
// contexts.
const (
	usageAtRest    = "at_rest"
	usageInTransit = "in_transit"
	usageInUse     = "in_use"
	usageStreaming = "streaming"
	usageDisk      = "disk" // whole-volume encryption in upstream CryptoServe
)

// Usages lists the valid values of EncryptRequest.Usage.
var Usages = []string{usageAtRest, usageInTransit, usageInUse, usageStreaming}

// usageSuites maps a value of EncryptRequest.Usage to the algorithm that overrides the context's default. Data in use
// needs a nonce-misuse-resistant mode, because applications encrypt such data many times under one key without counting
// messages.
var usageSuites = map[string]algs.Name{
	usageInTransit: algs.AES256GCM,
	usageInUse:     algs.AES256GCMSIV,
	usageStreaming: algs.AES256GCM,
}

// DefaultSuite returns the context's default algorithm, or its replacement in FIPS mode.
func (s *Service) DefaultSuite(c *entity.Context) (Suite, error) {
	row, ok := algs.Of(c.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	if !ok {
		return Suite{}, fault.New(fault.AlgorithmDisallowed, "engine.suite", "this node does not support the context's algorithm")
	}
	if err := s.fips.Check(row, algs.Protect); err != nil {
		return Suite{}, err
	}
	if instead := s.fips.Policy.Choose(row.Name); instead != row.Name && allowsOtherAlgorithms(c) {
		other, _ := algs.Lookup(instead)
		return Suite{other, []string{string(row.Name) + " is not a FIPS-approved algorithm; " + string(instead) + " was used"}}, nil
	}
	return Suite{row, s.fips.Warnings(row)}, nil
}

// allowsOtherAlgorithms reports whether a context can encrypt with algorithms other than its default. Only a format 4
// context with an AEAD algorithm can, because format 4 derives a separate message key for each algorithm. Format 3 uses
// the data key directly, and a hybrid key pair belongs to one algorithm.
func allowsOtherAlgorithms(c *entity.Context) bool {
	row, _ := algs.Lookup(c.Algorithm)
	return c.Format == 4 && row.Class == algs.ClassAEAD
}

// ChooseSuite selects the algorithm for an encryption. An explicitly requested algorithm must be allowed by the
// context's policy and the FIPS mode. If the request gives only a usage, such as "in_transit", ChooseSuite uses the
// algorithm that usageSuites lists for it, provided that the algorithm is allowed. Otherwise it uses the context's
// default.
func (s *Service) ChooseSuite(plan *Plan, algorithm, usage string) (Suite, error) {
	if algorithm != "" {
		return s.namedSuite(plan, algorithm)
	}

	if usage == "" || usage == usageAtRest {
		return plan.DefaultSuite, plan.DefaultSuiteErr
	}
	if usage == usageDisk {
		return Suite{plan.DefaultSuite.Row, append(slices.Clone(plan.DefaultSuite.Warnings),
			"usage 'disk' is treated as 'at_rest'; sector-based encryption is not supported")}, plan.DefaultSuiteErr
	}
	if !slices.Contains(Usages, usage) {
		return Suite{}, &fault.Error{
			Kind: fault.Malformed, Op: "engine.suite", Detail: "unknown usage",
			Fields: []fault.Field{{Name: "usage", Detail: "must be at_rest, in_transit, in_use or streaming"}},
		}
	}

	if plan.DefaultSuiteErr != nil || !allowsOtherAlgorithms(plan.Context) {
		return plan.DefaultSuite, plan.DefaultSuiteErr
	}

	row, _ := algs.Lookup(s.fips.Policy.Choose(usageSuites[usage]))
	if row.Name == plan.DefaultSuite.Row.Name {
		return plan.DefaultSuite, nil
	}

	warning, allowed := rbac.CheckAlgorithm(plan.Context, row)
	if !allowed || !s.fips.Policy.Allows(row, algs.Protect) {
		return Suite{plan.DefaultSuite.Row, append(slices.Clone(plan.DefaultSuite.Warnings),
			"the context does not allow "+string(row.Name)+" for usage "+usage+"; "+string(plan.DefaultSuite.Row.Name)+" was used")}, nil
	}
	return Suite{row, nonEmpty(warning, s.fips.Policy.Warning(row))}, nil
}

func (s *Service) namedSuite(p *Plan, name string) (Suite, error) {
	row, err := s.fips.LookupAlgorithm(name, algs.ClassAEAD, algs.ClassHybrid)
	switch {
	case err != nil:
		return Suite{}, err
	case row.Name == p.Context.Algorithm:
		return Suite{row, s.fips.Warnings(row)}, nil
	case row.Class == algs.ClassHybrid:
		return Suite{}, keyref.AlgorithmDisallowed("a hybrid algorithm requires its own key pair; use a context whose " +
			"algorithm is " + name)
	case !allowsOtherAlgorithms(p.Context):
		return Suite{}, keyref.AlgorithmDisallowed("this context does not support choosing an algorithm; it always uses " + string(p.Context.Algorithm))
	}
	warning, allowed := rbac.CheckAlgorithm(p.Context, row)
	if !allowed {
		return Suite{}, keyref.AlgorithmDisallowed("the context's algorithm policy does not allow the requested algorithm")
	}
	return Suite{row, nonEmpty(warning, s.fips.Policy.Warning(row))}, nil
}

// CheckPlaintextSize rejects a message that exceeds the algorithm's limit.
func CheckPlaintextSize(row algs.Row, plaintext uint64) error {
	if row.MaxPlaintext != 0 && plaintext > row.MaxPlaintext {
		return fault.New(fault.TooLarge, "engine.suite", "the message exceeds the "+string(row.Name)+" size limit")
	}
	return nil
}

// CanDecrypt reports whether key version v could have produced a ciphertext with f's format and algorithm.
func CanDecrypt(v *keys.Version, f *envelope.Frame) bool {
	row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	switch {
	case !ok || row.ReadOnly || f.Format < 3 || v.TransitFormat:
		return false
	case f.Algorithm == v.Algorithm:
		return f.Format == 4 || v.Bits == row.KeyBits
	default:
		// In format 4, the algorithm is an input to the derivation of each message key, so one data key can safely
		// serve all AEAD algorithms.
		isDataKey := v.Derived() || v.Resealed // also when destroyed, for a policy replay
		return f.Format == 4 && row.Class == algs.ClassAEAD && isDataKey && v.Bits == keys.DEKBits
	}
}

const warnStreamAlgorithm = "streams are encrypted with AES-256-GCM"

// StreamSuite returns the algorithm for encrypting a stream, if the FIPS policy allows streams.
func (s *Service) StreamSuite(p *Plan) (Suite, error) {
	if err := s.fips.Check(algs.Streams, algs.Protect); err != nil {
		return Suite{}, err
	}
	chosen, err := s.streamAlgorithm(p)
	chosen.Warnings = usecase.MergeWarnings(chosen.Warnings, s.fips.Warnings(algs.Streams))
	return chosen, err
}

func (s *Service) streamAlgorithm(p *Plan) (Suite, error) {
	if p.DefaultSuiteErr != nil {
		return Suite{}, p.DefaultSuiteErr
	}
	if p.Context.Format != 4 {
		return Suite{}, keyref.AlgorithmDisallowed("streaming requires ciphertext format 4, but this context uses another format")
	}
	if p.DefaultSuite.Row.Class == algs.ClassHybrid {
		return p.DefaultSuite, nil
	}
	row, _ := algs.Lookup(algs.AES256GCM)
	if p.Context.Algorithm == algs.AES256GCM {
		return Suite{row, p.DefaultSuite.Warnings}, nil
	}
	// A policy that names no algorithms, ciphers or modes allows only the context's own algorithm. Streams have one key
	// size, so accept the longer key if that is the only difference.
	c := p.Context
	if (c.Algorithm == algs.AES128GCM || c.Algorithm == algs.AES192GCM) && len(c.Allowed)+len(c.Ciphers)+len(c.Modes) == 0 {
		return Suite{row, []string{warnStreamAlgorithm}}, nil
	}
	warning, allowed := rbac.CheckAlgorithm(c, row)
	if !allowed {
		return Suite{}, keyref.AlgorithmDisallowed("streaming uses AES-256-GCM, which the context's algorithm policy " +
			"does not allow")
	}
	return Suite{row, nonEmpty(warning, warnStreamAlgorithm)}, nil
}

// nonEmpty returns texts without its empty strings.
func nonEmpty(texts ...string) []string {
	return slices.DeleteFunc(texts, func(s string) bool { return s == "" })
}
