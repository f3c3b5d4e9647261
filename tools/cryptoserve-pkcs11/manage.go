package main

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
)

var (
	createCodes = statusCodes{
		http.StatusBadRequest: ckrAttributeValueInvalid, http.StatusRequestEntityTooLarge: ckrAttributeValueInvalid,
	}
	changeCodes = statusCodes{
		http.StatusBadRequest: ckrAttributeValueInvalid, http.StatusForbidden: ckrActionProhibited,
		http.StatusNotFound: ckrObjectHandleInvalid,
	}
)

func (r *request) generate(ctx context.Context) ([]byte, error) {
	generator, nonce, public, private := r.args.number(), r.args.bytes(), r.args.template(), r.args.template()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	if err := private.requireSigning(); err != nil {
		return nil, err
	}

	a, err := requestedAlgorithm(generator, public, private)
	if err != nil {
		return nil, err
	}
	in := wire.CreateSigningKeyRequest{Algorithm: string(a.name), Protection: r.Protection, Nonce: nonce}
	if in.PublicKey, err = keyLabel(public, classPublic, a); err != nil {
		return nil, err
	}
	if in.PrivateKey, err = keyLabel(private, classPrivate, a); err != nil {
		return nil, err
	}
	if err := private.requireToken(); err != nil {
		return nil, err
	}
	// Generation may take minutes. An unreachable cluster or a dropped connection must not.
	limited, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if err := r.probe(limited); err != nil {
		return nil, statusCodes{}.of(err)
	}
	pair, err := r.api.CreateSigningKey(ctx, r.context, in)
	if err = createCodes.of(err); err == nil {
		return encodeObjects(&pair.PublicKey, &pair.PrivateKey)
	}
	if code := returnCode(err); a.name == algs.Ed25519 && r.Protection == "hsm" && code != ckrDeviceError {
		return nil, failf(code, "%w; if the HSM lacks Ed25519, set 'protection: host' in the configuration file", err)
	}
	return nil, err
}

func (r *request) create(ctx context.Context) ([]byte, error) {
	t := r.args.template()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	_, hasClass := t.get(ckaClass)
	der, hasValue := t.get(ckaValue)
	switch {
	case t.has(ulongs(ckaClass, ckoPrivateKey)):
		return nil, failf(ckrAttributeValueInvalid,
			"the module cannot import private keys; see 'cryptoserve key import --help'")
	case hasClass && !t.has(ulongs(ckaClass, ckoCertificate)):
		return nil, failf(ckrAttributeValueInvalid, "only certificates can be stored")
	case !hasClass || !hasValue:
		return nil, failf(ckrTemplateIncomplete, "a certificate needs CKA_CLASS and CKA_VALUE")
	}
	label, id, err := t.label()
	if err != nil {
		return nil, err
	}
	planned := &wire.SigningObject{Class: classCertificate, Certificate: der, Modifiable: true}
	certificate, err := certificateAttributes(planned)
	if err != nil {
		return nil, failf(ckrAttributeValueInvalid, "CKA_VALUE is not an X.509 certificate in DER")
	}
	if err := t.requireToken(); err != nil {
		return nil, err
	}
	// Consumers set CKA_PRIVATE by default. The certificate reports that it is public.
	if err := t.check(certificate, ckrAttributeValueInvalid, ckaPrivate); err != nil {
		return nil, err
	}
	in := wire.StoreCertificateRequest{Certificate: der, Label: label, ID: id}
	stored, err := r.api.StoreCertificate(ctx, r.context, in)
	if err != nil {
		return nil, createCodes.of(err)
	}
	return encodeObjects(&stored)
}

func (r *request) set(ctx context.Context) ([]byte, error) {
	objectID, current, t := r.args.text(), r.args.template(), r.args.template()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	label, id, err := t.label()
	if err != nil {
		return nil, err
	}

	if !current.has(ulongs(ckaClass, ckoCertificate)) {
		t = t.without(unstoredKeyAttributes...)
	}
	if err := t.check(current, ckrAttributeReadOnly, ckaWrapWithTrusted); err != nil {
		return nil, err
	}
	var in wire.LabelSigningObjectRequest
	if _, found := t.get(ckaLabel); found {
		in.Label = &label
	}
	if _, found := t.get(ckaID); found {
		in.ID = &id
	}
	if in.Label == nil && in.ID == nil {
		return nil, nil
	}
	changed, err := r.api.LabelSigningObject(ctx, objectID, in)
	if err != nil {
		return nil, changeCodes.of(err)
	}
	return encodeObjects(&changed)
}

func (r *request) destroy(ctx context.Context) ([]byte, error) {
	objectID := r.args.text()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	// The client does not retry a deletion whose outcome is unknown, so find a working connection first.
	probing, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if err := r.probe(probing); err != nil {
		return nil, statusCodes{}.of(err)
	}

	api := r.api.WithTimeout(r.attemptTimeout() + revocationWait)
	return nil, changeCodes.of(api.DeleteSigningObject(ctx, objectID))
}
