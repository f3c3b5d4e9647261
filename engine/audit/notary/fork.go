package notary

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/witness"
)

// isForkError reports whether a witness rejected a checkpoint because the log was rolled back or forked.
func isForkError(err error) bool {
	if _, ahead := errors.AsType[*witness.AheadError](err); ahead {
		return true
	}
	rejection, ok := errors.AsType[*witness.RejectionError](err)
	return ok && rejection.Status == http.StatusUnprocessableEntity
}

// verifyForkClaim reports whether to believe a witness's claim that this node's log has forked. Cluster nodes are
// trusted. An external witness must present a conflicting checkpoint that this log signed. Its rejection alone is
// unsigned, so a faulty witness or an attacker impersonating it could otherwise raise a false alarm.
func (n *Notary) verifyForkClaim(ctx context.Context, w Witness, s *Signed, claim error) (bool, error) {
	if w.Latest == nil {
		return true, claim
	}
	signed, err := w.Latest(ctx, s.Origin)
	if err == nil {
		err = n.verifyFork(signed, s)
	}
	if err != nil {
		return false, fmt.Errorf("%w; ignoring this claim because the witness provided no proof: %w", claim, err)
	}
	return true, claim
}

// verifyFork checks a witness's evidence of a fork. It returns nil if the evidence is a checkpoint that this log signed
// and that contradicts the current checkpoint s. It returns an error if the two checkpoints are consistent.
func (n *Notary) verifyFork(signed []byte, s *Signed) error {
	var keys []note.Verifier
	for _, name := range s.Keys {
		key, err := checkpoint.NewVerifier(name)
		if err != nil {
			return err
		}
		keys = append(keys, key)
	}
	c, err := checkpoint.Open(signed, keys...)
	if err != nil {
		return err
	}
	if c.N > s.N {
		return nil
	}
	root, err := tlog.TreeHash(c.N, n.tree)
	if err != nil {
		return err
	}
	if root != c.Hash {
		return nil
	}
	return fmt.Errorf("the witness's checkpoint of %d records is consistent with the log", c.N)
}
