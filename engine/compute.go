package engine

import (
	"context"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/hash"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// These operations use no key of the appliance, only the data in the request.

// ComputeResult is a value that was computed.
type ComputeResult struct {
	Value     []byte
	Algorithm string
	Warnings  []string
}

// Hash returns the digest of data. The algorithm may be empty for SHA-256, the output 0 for the usual length.
func (e *Engine) Hash(ctx context.Context, c *usecase.Call, algorithm string, data []byte, outputBytes int) (ComputeResult, error) {
	r := c.Begin(rbac.Hash)
	r.In = len(data)
	if algorithm == "" {
		algorithm = string(algs.SHA256)
	}
	return e.compute(ctx, c, &r, rbac.Hash, algorithm, func(row algs.Row) ([]byte, error) {
		return hash.Sum(row.Name, data, outputBytes)
	}, algs.ClassHash)
}

// DeriveKey derives a key from a secret or a password of the request.
func (e *Engine) DeriveKey(ctx context.Context, c *usecase.Call, algorithm string, params *kdf.Params) (ComputeResult, error) {
	r := c.Begin(rbac.DeriveKey)
	r.In = len(params.Secret)
	return e.compute(ctx, c, &r, rbac.DeriveKey, algorithm, func(row algs.Row) ([]byte, error) {
		if e.fips == algs.Enabled && !kdf.Approved(row.Name, params) {
			if err := kdf.Check(row.Name, params); err != nil {
				return nil, err
			}
			return nil, fault.New(fault.AlgorithmNotApproved, "engine.kdf",
				"the parameters are not approved, and FIPS mode is enabled: SP 800-131A asks for 14 bytes of secret and output, SP 800-132 for 16 of salt")
		}
		return kdf.Derive(quota.WithCaller(ctx, c.Caller()), row.Name, params)
	}, algs.ClassKDF, algs.ClassPassword)
}

// compute authorizes, runs and records an operation that uses no key.
func (e *Engine) compute(
	ctx context.Context, c *usecase.Call, r *audit.Record, action rbac.Action, algorithm string, work func(algs.Row) ([]byte, error), classes ...algs.Class,
) (ComputeResult, error) {
	out, err := func() (ComputeResult, error) {
		if err := e.base.AuthorizeKeyless(ctx, c, action); err != nil {
			return ComputeResult{}, err
		}
		row, err := e.lookupAlgorithm(algorithm, classes...)
		if err != nil {
			return ComputeResult{}, err
		}
		r.Algorithm = string(row.Name)
		value, err := work(row)
		if err == nil {
			err = e.base.RecheckKeyless(ctx, c, action)
		}
		return ComputeResult{Value: value, Algorithm: string(row.Name), Warnings: e.fipsWarnings(row)}, err
	}()
	r.Out = len(out.Value)
	if err := e.base.Finish(c, r, err); err != nil {
		clear(out.Value)
		return ComputeResult{}, err
	}
	return out, nil
}

// PasswordResult holds the string to store.
type PasswordResult struct {
	Hash      string
	Algorithm string
	Warnings  []string
}

// HashPassword returns the string to store for a password. The algorithm may be empty: Argon2id, or PBKDF2 where only
// approved algorithms are wanted.
func (e *Engine) HashPassword(ctx context.Context, c *usecase.Call, algorithm string, pass []byte) (PasswordResult, error) {
	r := c.Begin(rbac.HashPassword)
	if algorithm == "" {
		algorithm = string(e.fips.Choose(algs.Argon2id))
	}
	encoded := ""
	out, err := e.compute(ctx, c, &r, rbac.HashPassword, algorithm, func(row algs.Row) (_ []byte, err error) {
		encoded, err = password.Hash(quota.WithCaller(ctx, c.Caller()), row.Name, pass, nil)
		return nil, err
	}, algs.ClassPassword)
	if err != nil {
		return PasswordResult{}, err
	}
	return PasswordResult{Hash: encoded, Algorithm: out.Algorithm, Warnings: out.Warnings}, nil
}

// PasswordCheck is the result of checking a password against a stored string.
type PasswordCheck struct {
	Valid       bool
	NeedsRehash bool // the string should be replaced: its algorithm or cost is outdated
	Algorithm   string
	Warnings    []string
}

// VerifyPassword checks a password against a stored string. A wrong password is a result, not an error.
func (e *Engine) VerifyPassword(ctx context.Context, c *usecase.Call, encoded string, pass []byte) (PasswordCheck, error) {
	r := c.Begin(rbac.VerifyPassword)
	out, err := func() (PasswordCheck, error) {
		if err := e.base.AuthorizeKeyless(ctx, c, rbac.VerifyPassword); err != nil {
			return PasswordCheck{}, err
		}
		name, err := password.Identify(encoded)
		if err != nil {
			return PasswordCheck{}, err
		}
		r.Algorithm = string(name)
		row := password.Row(name)
		if err := e.checkFIPS(row, algs.Process); err != nil {
			return PasswordCheck{}, err
		}
		got, err := password.Verify(quota.WithCaller(ctx, c.Caller()), encoded, pass)
		if err != nil {
			return PasswordCheck{}, err
		}
		if !got.Valid {
			r.Cause = causeInvalid
		}
		if err := e.base.RecheckKeyless(ctx, c, rbac.VerifyPassword); err != nil {
			return PasswordCheck{}, err
		}
		return PasswordCheck{
			Valid: got.Valid, NeedsRehash: got.Valid && (got.NeedsRehash || e.fips.Choose(name) != name), Algorithm: string(name),
			Warnings: e.fipsWarnings(row),
		}, nil
	}()
	if err := e.base.Finish(c, &r, err); err != nil {
		return PasswordCheck{}, err
	}
	return out, nil
}
