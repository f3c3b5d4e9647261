package engine

import (
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// suite is the algorithm of an encryption, with the warnings for the caller.
type suite struct {
	row      algs.Row
	warnings []string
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

// defaultSuite returns the context's default algorithm, or its replacement in FIPS mode.
func (e *Engine) defaultSuite(c *entity.Context) (suite, error) {
	row, ok := algs.Of(c.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	if !ok {
		return suite{}, fault.New(fault.AlgorithmDisallowed, "engine.suite", "this node does not support the context's algorithm")
	}
	if err := e.checkFIPS(row, algs.Protect); err != nil {
		return suite{}, err
	}
	if instead := e.fips.Choose(row.Name); instead != row.Name && allowsOtherAlgorithms(c) {
		other, _ := algs.Lookup(instead)
		return suite{other, []string{string(row.Name) + " is not a FIPS-approved algorithm; " + string(instead) + " was used"}}, nil
	}
	return suite{row, e.fipsWarnings(row)}, nil
}

// allowsOtherAlgorithms reports whether a context can encrypt with algorithms other than its default. Only a format 4
// context with an AEAD algorithm can, because format 4 derives a separate message key for each algorithm. Format 3 uses
// the data key directly, and a hybrid key pair belongs to one algorithm.
func allowsOtherAlgorithms(c *entity.Context) bool {
	row, _ := algs.Lookup(c.Algorithm)
	return c.Format == 4 && row.Class == algs.ClassAEAD
}

// chooseSuite selects the algorithm for an encryption. An explicitly requested algorithm must be allowed by the
// context's policy and the FIPS mode. If the request gives only a usage, such as "in_transit", chooseSuite uses the
// algorithm that usageSuites lists for it, provided that the algorithm is allowed. Otherwise it uses the context's
// default.
func (e *Engine) chooseSuite(p *plan, algorithm, usage string) (suite, error) {
	if algorithm != "" {
		return e.namedSuite(p, algorithm)
	}
	if usage == "" || usage == usageAtRest {
		return p.defaultSuite, p.defaultSuiteErr
	}
	if usage == usageDisk {
		return suite{p.defaultSuite.row, append(slices.Clone(p.defaultSuite.warnings),
			"usage 'disk' is treated as 'at_rest'; sector-based encryption is not supported")}, p.defaultSuiteErr
	}
	if !slices.Contains(Usages, usage) {
		return suite{}, &fault.Error{
			Kind: fault.Malformed, Op: "engine.suite", Detail: "unknown usage",
			Fields: []fault.Field{{Name: "usage", Detail: "must be at_rest, in_transit, in_use or streaming"}},
		}
	}
	if p.defaultSuiteErr != nil || !allowsOtherAlgorithms(p.context) {
		return p.defaultSuite, p.defaultSuiteErr
	}
	row, _ := algs.Lookup(e.fips.Choose(usageSuites[usage]))
	if row.Name == p.defaultSuite.row.Name {
		return p.defaultSuite, nil
	}
	warning, allowed := rbac.CheckAlgorithm(p.context, row)
	if !allowed || !e.fips.Allows(row, algs.Protect) {
		return suite{p.defaultSuite.row, append(slices.Clone(p.defaultSuite.warnings),
			"the context does not allow "+string(row.Name)+" for usage "+usage+"; "+string(p.defaultSuite.row.Name)+" was used")}, nil
	}
	return suite{row, nonEmpty(warning, e.fips.Warning(row))}, nil
}

func (e *Engine) namedSuite(p *plan, name string) (suite, error) {
	row, err := e.lookupAlgorithm(name, algs.ClassAEAD, algs.ClassHybrid)
	switch {
	case err != nil:
		return suite{}, err
	case row.Name == p.context.Algorithm:
		return suite{row, e.fipsWarnings(row)}, nil
	case row.Class == algs.ClassHybrid:
		return suite{}, algorithmDisallowed("a hybrid algorithm requires its own key pair; use a context whose " +
			"algorithm is " + name)
	case !allowsOtherAlgorithms(p.context):
		return suite{}, algorithmDisallowed("this context does not support choosing an algorithm; it always uses " + string(p.context.Algorithm))
	}
	warning, allowed := rbac.CheckAlgorithm(p.context, row)
	if !allowed {
		return suite{}, algorithmDisallowed("the context's algorithm policy does not allow the requested algorithm")
	}
	return suite{row, nonEmpty(warning, e.fips.Warning(row))}, nil
}

func algorithmDisallowed(detail string) error {
	return fault.New(fault.AlgorithmDisallowed, "engine.suite", detail)
}

// checkPlaintextSize rejects a message that exceeds the algorithm's limit.
func checkPlaintextSize(row algs.Row, plaintext uint64) error {
	if row.MaxPlaintext != 0 && plaintext > row.MaxPlaintext {
		return fault.New(fault.TooLarge, "engine.suite", "the message exceeds the "+string(row.Name)+" size limit")
	}
	return nil
}
