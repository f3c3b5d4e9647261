package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
)

// firstPage is the number of objects that a search requests before it requests all others.
const firstPage = 500

// login verifies that the PIN is a token with access to the context.
func (r *request) login(ctx context.Context) ([]byte, error) {
	if err := r.args.end(); err != nil {
		return nil, err
	}
	err := r.verifyPIN(ctx)
	if errors.Is(err, client.ErrNoToken) {
		return nil, failf(ckrPINIncorrect, "the PIN has characters that no token has; use an application token")
	}
	// The node's own message is about an HTTP header.
	if problem, ok := errors.AsType[*client.Error](err); ok && problem.Status == http.StatusUnauthorized {
		return nil, failf(ckrPINIncorrect, "the PIN is not a valid application token, has expired or was revoked, "+
			"or the application is disabled; use a token from 'cryptoserve app token create APPLICATION', "+
			"with --short if the program truncates long PINs (request %s)", problem.RequestID)
	}
	return nil, statusCodes{http.StatusForbidden: ckrPINIncorrect, http.StatusNotFound: ckrPINIncorrect}.of(err)
}

// probe makes the cheapest request that needs access to the context.
func (r *request) probe(ctx context.Context) error {
	for _, err := range r.api.AllSigningObjects(ctx, r.context, client.ObjectFilter{}, &client.Page{Limit: 1}) {
		return err
	}
	return nil
}

func (r *request) find(ctx context.Context) ([]byte, error) {
	wanted := r.args.template()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	return r.search(ctx, wanted)
}

// search returns the objects that have all the wanted attributes.
func (r *request) search(ctx context.Context, wanted template) ([]byte, error) {
	filter, possible := wanted.filter()
	if !possible {
		return nil, nil
	}
	listed, err := r.list(ctx, filter)
	if err != nil {
		return nil, statusCodes{}.of(err)
	}
	if len(wanted) == 1 && filter.Class == classPrivate {
		r.warnOfMixedKeys(listed)
	}
	// With an ID, the appliance also matches the label from before a rotation, by which libp11 reloads a key.
	if filter.Label != "" {
		wanted = wanted.without(ckaLabel)
	}

	orderCertificates(listed, time.Now())

	var out encoder
	for i := range listed {
		o, err := newObject(&listed[i]) // a newer appliance may have objects that this module cannot use
		if err == nil && !slices.ContainsFunc(wanted, func(a attribute) bool { return !o.attributes.has(a) }) {
			out = out.object(o)
		}
	}
	return out, nil
}

// warnOfMixedKeys explains a failure for which libp11 reports no cause. Its version 0.4.12 lists all private keys to
// load one, and gives up at an Ed25519 key.
func (r *request) warnOfMixedKeys(keys []wire.SigningObject) {
	isEd25519 := func(k wire.SigningObject) bool { return k.Algorithm == string(algs.Ed25519) }
	isOther := func(k wire.SigningObject) bool { return !isEd25519(k) }
	if i := slices.IndexFunc(keys, isEd25519); i >= 0 && slices.ContainsFunc(keys, isOther) {
		r.warning.Store(new(fmt.Sprintf("the Ed25519 key %q can keep OpenSSL's pkcs11 engine from loading any key in "+
			"the context %q; keep Ed25519 keys in a separate context", keys[i].Label, r.context)))
	}
}

// list normally needs at most two requests. It requests a page first, because a caller can have only one request for a
// whole list in progress. If that request fails, it continues with pages.
func (r *request) list(ctx context.Context, filter client.ObjectFilter) (objects []wire.SigningObject, _ error) {
	page := &client.Page{Limit: firstPage}
	for {
		for o, err := range r.api.AllSigningObjects(ctx, r.context, filter, page) {
			if err != nil {
				return nil, err
			}
			objects = append(objects, o)
		}
		if page.After == "" {
			return objects, nil
		}
		limited, cancel := context.WithTimeout(ctx, r.attemptTimeout())
		rest, err := r.api.SigningObjectsAfter(limited, r.context, filter, page.After)
		cancel()
		if err == nil {
			return append(objects, rest...), nil
		}
		page.Limit = 0
	}
}

// filter returns the part of a search that the appliance applies, and whether any object can match.
func (t template) filter() (f client.ObjectFilter, possible bool) {
	var err error
	if f.Label, f.ID, err = t.label(); err != nil {
		return f, false
	}
	if subject, _ := t.get(ckaSubject); len(subject) > 0 {
		sum := sha256.Sum256(subject)
		f.Subject = sum[:]
	}
	for name, class := range classes {
		if t.has(ulongs(ckaClass, class)) {
			f.Class = name
		}
	}
	_, hasClass := t.get(ckaClass)
	return f, (f.Class != "" || !hasClass) && !t.has(flag(ckaToken, false))
}
