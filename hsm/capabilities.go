package hsm

import (
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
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
	FeatureDerivation     = "key derivation"
	FeatureWrappedKeys    = "wrapped keys"
	FeatureResidentKeys   = "resident keys"
	FeatureKeyTransfer    = "key transfer"
	FeatureCustodians     = "custodians"
	FeatureMigration      = "import for migration"
	FeatureNonExtractable = "non-extractable keys cannot be wrapped"
)

// probedAlgorithms has one algorithm from each family of HSM-protected keys.
var probedAlgorithms = []algs.Name{
	algs.ECDSAP256, algs.RSAPSS2048, algs.RSAPKCS12048, algs.RSAOAEP2048, algs.ECDHP256, algs.AES256GCM,
	algs.HMACSHA256, algs.AES256CMAC,
}

// ProbeCapabilities is like Probe, but also fills in Report.Capabilities by using each feature with test keys, which it
// deletes. It generates several RSA key pairs, so it takes longer.
func ProbeCapabilities(ctx context.Context, c Config) (Report, error) { return probe(ctx, c, true) }

// untestedError is the reason why a capability test has no result.
type untestedError string

func (e untestedError) Error() string { return string(e) }

const needsOfficer untestedError = "trusted wrapping requires a security officer login, which the probe does not attempt"

// capabilities tests each feature with the profile that prober.run found.
func (x *prober) capabilities() (list []Capability) {
	test := func(feature string, f func() error) {
		var err error = untestedError("the HSM stopped responding during an earlier test")
		if _, lost := x.t.module.GetTokenInfo(x.t.slot); lost == nil {
			if err = f(); err != nil {
				x.renewSession()
			}
		}
		list = append(list, capabilityOf(feature, err))
	}
	specs := x.t.cfg.specs(x.profile)
	test(FeatureDerivation, func() error { return x.try(&specs[0]) })
	test(FeatureWrappedKeys, func() error {
		if !x.profile.Wraps() {
			return errors.New("the profile is derive-only")
		}
		return x.tryAlgorithm(algs.ECDSAP256)
	})
	test(FeatureResidentKeys, func() error {
		if x.profile.Wraps() {
			return untestedError("this HSM uses wrapped keys instead")
		}
		return x.tryAlgorithm(algs.ECDSAP256)
	})
	for _, name := range probedAlgorithms {
		test(string(name), func() error { return x.tryAlgorithm(name) })
	}
	test(FeatureKeyTransfer, func() error {
		if !x.profile.SupportsTransfer() {
			return errors.New("the profile has no trusted wrapping; join with --method shared or preloaded")
		}
		return needsOfficer
	})
	test(FeatureCustodians, func() error {
		if x.profile.SupportsTransfer() {
			return needsOfficer
		}
		return x.t.probeEscrow(x.s)
	})
	test(FeatureMigration, func() error { return x.t.probeMigration(x.s) })
	test(FeatureNonExtractable, x.tryExtraction)
	return list
}

func capabilityOf(feature string, err error) Capability {
	if err == nil {
		return Capability{Feature: feature, Result: Verified}
	}
	c := Capability{feature, Unsupported, err.Error()}
	code, row, isCKR := lookUpCKR(err)
	if f, ok := errors.AsType[*fault.Error](err); ok {
		c.Detail = f.Detail
	} else if isCKR {
		c.Detail = "the HSM returned " + row.name
	}
	// A full or disconnected HSM says nothing about the feature.
	if _, untested := errors.AsType[untestedError](err); untested || connectionLost(err) ||
		code == pkcs11.CKR_DEVICE_MEMORY {
		c.Result = NotTested
	}
	return c
}

// tryAlgorithm generates and uses an HSM-protected key, either wrapped or resident, as a node would.
func (x *prober) tryAlgorithm(name algs.Name) error {
	if !x.profile.Supports(name) {
		return untestedError("the profile disables this algorithm")
	}
	k := keyKindsByName[name]
	if err := x.t.checkSupported("hsm.Probe", k); err != nil {
		return err
	}
	if !x.profile.Wraps() {
		return x.t.tryResident(x.s, k, true)
	}
	return x.tryWrapped(k)
}

// tryWrapped generates a key, wraps it under a temporary wrapping key, and tests the unwrapped copy.
func (x *prober) tryWrapped(k *keyKind) (err error) {
	label := LabelWrapSecret
	if k.isKeyPair() {
		label = LabelWrapPrivate
	}
	specs := x.t.cfg.specs(x.profile)
	made, err := x.generate(&specs[slices.Index(labels(specs), label)])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, x.destroy(made)) }()
	wrapping := made[0]
	original, public, err := x.t.generateSessionKey(x.s, k)
	if err != nil {
		return err
	}
	made = append(made, original)
	var pub crypto.PublicKey
	if k.isKeyPair() {
		made = append(made, public)
		if pub, err = x.t.readPublic(x.s, k, public); err != nil {
			return err
		}
	}
	blob, err := x.t.module.WrapKey(x.s.handle, keyWrap(), wrapping, original)
	if err != nil {
		return err
	}
	unwrapped, err := x.t.module.UnwrapKey(x.s.handle, keyWrap(), wrapping, blob, k.unwrapTemplate())
	if err != nil {
		return err
	}
	made = append(made, unwrapped)
	return x.t.testCopy(x.s, k, pub, original, unwrapped)
}

// extractionDenials are the CKR codes with which an HSM refuses to wrap the key itself. Other codes may mean only that
// it rejected the wrapping key or the mechanism.
var extractionDenials = []pkcs11.Error{
	pkcs11.CKR_KEY_UNEXTRACTABLE, pkcs11.CKR_KEY_NOT_WRAPPABLE, pkcs11.CKR_FUNCTION_NOT_SUPPORTED,
}

// tryExtraction generates a non-extractable test key with the attributes of a master key, and tries to wrap it under an
// RSA key and an AES key. It fails if the HSM allows that.
func (x *prober) tryExtraction() (err error) {
	if !x.profile.CanGenerate(LabelMaster) {
		return untestedError("the module cannot generate a test key")
	}
	target := keySpecs[0]
	target.private.attributes = withoutTransfer(target.private.attributes, false)
	made, err := x.generate(&target)
	if err != nil {
		return untestedError("failed to generate a test key: " + err.Error())
	}
	defer func() { err = errors.Join(err, x.destroy(made)) }()
	denied := false
	for _, method := range []struct {
		name       string
		create     func() ([]pkcs11.ObjectHandle, error)
		mechanisms []p11.Mechanism
	}{
		{"an RSA", x.createRSAWrappingKey, []p11.Mechanism{{Type: pkcs11.CKM_RSA_PKCS}}},
		{"an AES", x.generateAESWrappingKey, []p11.Mechanism{{Type: pkcs11.CKM_AES_KEY_WRAP}, keyWrap()}},
	} {
		wrapping, err := method.create()
		if err != nil {
			continue
		}
		made = append(made, wrapping...)
		for _, mechanism := range method.mechanisms {
			_, err := x.t.module.WrapKey(x.s.handle, mechanism, wrapping[0], made[0])
			if err == nil {
				return fmt.Errorf("the HSM wrapped a non-extractable test key under %s key, so anyone with the user "+
					"PIN can export the master key", method.name)
			}
			code, _, _ := lookUpCKR(err)
			denied = denied || slices.Contains(extractionDenials, code)
		}
	}
	if !denied {
		return untestedError("the HSM rejected the wrapping keys or mechanisms that the probe tried")
	}
	return nil
}

// createRSAWrappingKey imports an RSA public key as a session object. Nothing is decrypted, so a random odd modulus
// suffices.
func (x *prober) createRSAWrappingKey() ([]pkcs11.ObjectHandle, error) {
	modulus := make([]byte, trialKeyBits/8)
	_, _ = rand.Read(modulus) // never fails
	modulus[0] |= 0x80
	modulus[len(modulus)-1] |= 1
	o := sessionObject(*publicKey(pkcs11.CKK_RSA, []attribute{
		{"CKA_MODULUS", pkcs11.CKA_MODULUS, modulus},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(rsaExponent).Bytes()},
	}, pkcs11.CKA_WRAP))
	h, err := x.t.module.CreateObject(x.s.handle, o.template(labelProbe))
	return []pkcs11.ObjectHandle{h}, err
}

func (x *prober) generateAESWrappingKey() ([]pkcs11.ObjectHandle, error) {
	o := secretKey(pkcs11.CKK_AES, keyWrapKWP, nil, pkcs11.CKA_WRAP)
	o.attributes = slices.DeleteFunc(withoutTransfer(o.attributes, false),
		func(a attribute) bool { return a.typ == pkcs11.CKA_ALLOWED_MECHANISMS })
	return x.generate(&keySpec{mechanism: pkcs11.CKM_AES_KEY_GEN, private: o})
}
