package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// noExpiryYear is the year that the API reports for a token that does not expire.
const noExpiryYear = 9999

// verifyPIN checks the PIN's access to the context, and warns if it will expire. That normally takes one request.
func (r *request) verifyPIN(ctx context.Context) error {
	token, err := r.api.VerifyToken(ctx, r.pin)
	code := returnCode(statusCodes{}.of(err))
	if code == ckrDeviceError || code == ckrUserNotLoggedIn { // the probe would fail in the same way
		return err
	}

	// The response omits a context in which the application only manages keys.
	if !slices.Contains(token.Contexts, r.context) {
		if err := r.probe(ctx); err != nil {
			return err
		}
	}

	r.warnOfExpiry("the PIN is", token.ExpiresAt)
	return nil
}

// listingVerified is set once the expiry of the token in token_file is known.
var listingVerified atomic.Bool

// checkListingExpiry warns once if the token in token_file will expire. After a failure, the next search tries again.
func (r *request) checkListingExpiry(ctx context.Context) {
	if listingVerified.Load() {
		return
	}

	token, err := r.api.VerifyToken(ctx, r.Listing.Token)
	if err == nil && !listingVerified.Swap(true) {
		r.warnOfExpiry("token_file holds", token.ExpiresAt)
	}
}

func (r *request) warnOfExpiry(subject, expiresAt string) {
	expiry, err := time.Parse(time.RFC3339, expiresAt)
	if err == nil && expiry.Year() < noExpiryYear {
		r.warning.Store(new(fmt.Sprintf("%s a token that expires at %s, and the module does not renew it; "+
			"replace it before then, or use a token that was created without --ttl and --expires-in", subject, expiresAt)))
	}
}
