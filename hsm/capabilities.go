package hsm

import (
	"errors"
	"strings"

	"cryptoserve/engine/crypto/algs"
)

// Result is the outcome of testing a Capability.
type Result string

const (
	// Verified means that the feature worked with test keys.
	Verified Result = "yes"
	// Unsupported means that the test failed, or that the profile or the mechanism list rules the feature out.
	Unsupported Result = "no"
	// NotTested means that the probe could not decide, or that the profile disables the algorithm.
	NotTested Result = "not tested"
)

// Capability reports whether an HSM supports one feature of the appliance.
type Capability struct {
	Feature string
	Result  Result
	Detail  string // the reason, unless the result is Verified
}

// Features other than the algorithms of HSM-protected keys, whose Capability.Feature is the algorithm's name.
const (
	// FeatureExistingKeys is reported only if the HSM holds a cluster's keys, which the probe then loads.
	FeatureExistingKeys      = "existing keys"
	FeatureSetup             = "setup"
	FeatureRestart           = "restart"
	FeatureDerivation        = "key derivation"
	FeatureRotation          = "master key rotation"
	FeatureSharedJoin        = "shared join"
	FeatureKeyTransfer       = "key transfer"
	FeatureCustodians        = "custodians"
	FeatureRecovery          = "custodian recovery"
	FeatureCustodianRotation = "rotation with custodians"
	FeatureDistribution      = "rotation across HSMs"
	FeatureMigration         = "import for migration"
	FeatureKeyImport         = "key import"
	FeatureWrappedKeys       = "wrapped keys"
	FeatureResidentKeys      = "resident keys"
	FeatureNonExtractable    = "non-extractable keys cannot be wrapped"
	// FeatureCrossCheck has its result in Report.CrossCheck.
	FeatureCrossCheck = "crypto11 cross-check"
)

// probedAlgorithms has one algorithm from each family of HSM-protected keys.
var probedAlgorithms = []algs.Name{
	algs.ECDSAP256, algs.RSAPSS2048, algs.RSAPKCS12048, algs.RSA2048, algs.RSAOAEP2048, algs.ECDHP256,
	algs.AES256GCM, algs.HMACSHA256, algs.AES256CMAC, algs.Ed25519, algs.MLDSA65, algs.MLKEM768,
}

// Capability returns the result for a feature, which is NotTested if the report has none.
func (r *Report) Capability(feature string) Capability {
	for _, c := range r.Capabilities {
		if c.Feature == feature {
			return c
		}
	}
	return Capability{feature, NotTested, "the probe did not reach this feature"}
}

// untestedError is the reason why a procedure has no result.
type untestedError string

func (e untestedError) Error() string { return string(e) }

// resultOf classifies the outcome of a procedure. A full HSM or a timeout says nothing about the feature.
func resultOf(err error) Result {
	switch _, untested := errors.AsType[untestedError](err); {
	case err == nil:
		return Verified
	case untested, outOfResources(err), errors.Is(err, ErrFull), helperLost(err) && !moduleCrashed(err):
		return NotTested
	default:
		return Unsupported
	}
}

func capabilityOf(feature string, err error) Capability {
	c := Capability{Feature: feature, Result: resultOf(err)}
	if err != nil {
		c.Detail = finding(err)
	}
	return c
}

// finding returns the reason for a failure without the advice that follows it, which the probe has already tried.
func finding(err error) string {
	if untested, ok := errors.AsType[untestedError](err); ok {
		return string(untested)
	}
	text := reason(err)
	if errors.Is(err, ErrNotProvisioned) || resultOf(err) == NotTested {
		return text
	}
	text, _, _ = strings.Cut(text, "; ")
	if call := failedCall(err); !strings.Contains(text, call) {
		text += ": " + call
	}
	return text
}
