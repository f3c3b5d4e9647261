package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"cryptoserve/api/client"
	"cryptoserve/engine/sys/userfile"
)

const (
	maxTokenBytes = 4096 // MAX_PIN
	// forbiddenTokenMode lets the group read the token file, like a node's PIN file.
	forbiddenTokenMode = 0o027
)

// listingToken is the result of reading token_file. It is empty without that setting. Only findPublic may use it.
type listingToken struct {
	Token   string
	Problem string // why there is no token
}

// listingFailed is set while searches before login fail, so that a series of them logs one warning.
var listingFailed atomic.Bool

// readListingToken does not fail, because users who cannot read the token file share the configuration, and log in.
func readListingToken(ctx context.Context, path string) listingToken {
	if path == "" {
		return listingToken{}
	}

	token, err := readTokenFile(ctx, path)
	if err != nil {
		return listingToken{Problem: err.Error()}
	}
	return listingToken{Token: token}
}

// readTokenFile omits the path from its errors, in case the setting holds the token itself.
func readTokenFile(ctx context.Context, path string) (string, error) {
	file, err := userfile.Open(ctx, path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // read-only file

	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	if mode := info.Mode().Perm(); mode&forbiddenTokenMode != 0 {
		return "", fmt.Errorf("the file is accessible to other users (mode %04o); set its mode to 0600 or 0640", mode)
	}

	data, err := userfile.ReadAll(ctx, file, maxTokenBytes)
	if err != nil {
		return "", err
	}
	defer clear(data)

	return userfile.Token(data)
}

// findPublic is a search before login. Without a usable token, it finds nothing: after an error, consumers would not
// continue with a login.
func (r *request) findPublic(ctx context.Context) ([]byte, error) {
	wanted := r.args.template()
	if err := r.args.end(); err != nil {
		return nil, err
	}

	if r.TokenFile == "" || wanted.has(ulongs(ckaClass, ckoPrivateKey)) {
		return nil, nil
	}
	if r.Listing.Token == "" {
		r.warnOfListing(r.Listing.Problem)
		return nil, nil
	}

	r.api = r.api.WithToken(client.StaticToken(r.Listing.Token))
	found, err := r.search(ctx, append(wanted, flag(ckaPrivate, false)))
	if isDenial(err) || errors.Is(err, client.ErrNoToken) {
		// The node's own message is about an HTTP header.
		r.warnOfListing(fmt.Sprintf("the token is invalid, has expired or was revoked, or has no grant for the context %q; "+
			"replace it and restart the program", r.context))
		return nil, nil
	}

	if err == nil {
		r.checkListingExpiry(ctx)
	}
	if len(found) > 0 {
		listingFailed.Store(false)
	}
	return found, err
}

func isDenial(err error) bool {
	problem, ok := errors.AsType[*client.Error](err)
	denials := []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}
	return ok && slices.Contains(denials, problem.Status)
}

func (r *request) warnOfListing(problem string) {
	if !listingFailed.Swap(true) {
		r.warning.Store(new("searches find nothing before login, because token_file cannot be used: " + problem))
	}
}
