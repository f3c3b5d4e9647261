package keyops

import (
	"cmp"
	"context"
	"slices"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/hash"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

// The operations in this file use only the data in the request, and no stored key.

// ComputeResult is the result of Hash or DeriveKey.
type ComputeResult struct {
	Value     []byte
	Algorithm string
	Warnings  []string
}

// Hash returns the digest of data. An empty algorithm selects SHA-256, and zero outputBytes selects the algorithm's
// default length.
func (s *Service) Hash(ctx context.Context, c *usecase.Call, algorithm string, data []byte, outputBytes int) (ComputeResult, error) {
	r := c.Begin(rbac.Hash)
	r.In = len(data)
	if algorithm == "" {
		algorithm = string(algs.SHA256)
	}
	return s.compute(ctx, c, &r, rbac.Hash, algorithm, func(row algs.Row) ([]byte, error) {
		return hash.Sum(row.Name, data, outputBytes)
	}, algs.ClassHash)
}

// DeriveKey derives a key from a secret or password supplied by the caller. If params has no cost, it stores the
// algorithm's default there.
func (s *Service) DeriveKey(ctx context.Context, c *usecase.Call, algorithm string, params *kdf.Params) (ComputeResult, error) {
	r := c.Begin(rbac.DeriveKey)
	r.In = len(params.Secret)
	var weakness string
	out, err := s.compute(ctx, c, &r, rbac.DeriveKey, algorithm, func(row algs.Row) ([]byte, error) {
		params.Cost = cmp.Or(params.Cost, kdf.DefaultCost(row.Name))
		weakness = kdf.Weakness(row.Name, params)
		restricted := s.fips.Policy.Mode == algs.Enabled || s.fips.Policy.Enforced
		if restricted && weakness != "" {
			if err := kdf.Check(row.Name, params); err != nil {
				return nil, err
			}
			return nil, fault.New(fault.AlgorithmNotApproved, "engine.kdf",
				"the KDF parameters are not approved in FIPS mode; use an output of at least 14 "+
					"bytes (SP 800-131A) and, for passwords, a salt of at least 16 bytes (SP 800-132)")
		}
		return kdf.Derive(quota.WithCaller(ctx, c.Caller()), row.Name, params)
	}, algs.ClassKDF, algs.ClassPassword)
	if err != nil {
		return ComputeResult{}, err
	}

	out.Warnings = slices.Concat(out.Warnings, s.fips.WeaknessWarnings("the derivation", weakness), certfile.RawKeyWarnings(params.Secret))
	return out, nil
}

// compute authorizes, runs and audits an operation that uses no stored key.
func (s *Service) compute(
	ctx context.Context, c *usecase.Call, r *audit.Record, action rbac.Action, algorithm string, work func(algs.Row) ([]byte, error), classes ...algs.Class,
) (ComputeResult, error) {
	out, err := func() (ComputeResult, error) {
		if err := s.base.AuthorizeKeyless(ctx, c, action); err != nil {
			return ComputeResult{}, err
		}
		row, err := s.fips.LookupAlgorithm(algorithm, classes...)
		if err != nil {
			return ComputeResult{}, err
		}
		r.Algorithm = string(row.Name)
		value, err := work(row)
		if err == nil {
			err = s.base.RecheckKeyless(ctx, c, action)
		}
		return ComputeResult{Value: value, Algorithm: string(row.Name), Warnings: s.fips.Warnings(row)}, err
	}()
	r.Out = len(out.Value)
	if err := s.base.Finish(c, r, err); err != nil {
		clear(out.Value)
		return ComputeResult{}, err
	}
	return out, nil
}

// PasswordResult holds an encoded password hash.
type PasswordResult struct {
	Hash      string
	Algorithm string
	Warnings  []string
}

// HashPassword returns an encoded password hash. An empty algorithm selects Argon2id, or PBKDF2 if the FIPS mode calls
// for an approved algorithm.
func (s *Service) HashPassword(ctx context.Context, c *usecase.Call, algorithm string, pass []byte) (PasswordResult, error) {
	r := c.Begin(rbac.HashPassword)
	if algorithm == "" {
		algorithm = string(s.fips.Policy.Choose(algs.Argon2id))
	}
	encoded := ""
	out, err := s.compute(ctx, c, &r, rbac.HashPassword, algorithm, func(row algs.Row) (_ []byte, err error) {
		encoded, err = password.Hash(quota.WithCaller(ctx, c.Caller()), row.Name, pass, nil)
		return nil, err
	}, algs.ClassPassword)
	if err != nil {
		return PasswordResult{}, err
	}
	return PasswordResult{Hash: encoded, Algorithm: out.Algorithm, Warnings: out.Warnings}, nil
}

// PasswordCheck is the result of VerifyPassword.
type PasswordCheck struct {
	Valid       bool
	NeedsRehash bool // the hash uses an outdated algorithm or cost
	Algorithm   string
	Warnings    []string
}

// VerifyPassword checks a password against an encoded hash. A wrong password is reported in the result, not as an error.
func (s *Service) VerifyPassword(ctx context.Context, c *usecase.Call, encoded string, pass []byte) (PasswordCheck, error) {
	r := c.Begin(rbac.VerifyPassword)
	out, err := func() (PasswordCheck, error) {
		if err := s.base.AuthorizeKeyless(ctx, c, rbac.VerifyPassword); err != nil {
			return PasswordCheck{}, err
		}
		name, err := password.Identify(encoded)
		if err != nil {
			return PasswordCheck{}, err
		}
		r.Algorithm = string(name)
		row := password.Row(name)
		if err := s.fips.Check(row, algs.Process); err != nil {
			return PasswordCheck{}, err
		}
		got, err := password.Verify(quota.WithCaller(ctx, c.Caller()), encoded, pass)
		if err != nil {
			return PasswordCheck{}, err
		}
		if !got.Valid {
			r.Cause = audit.CauseInvalid
		}
		if err := s.base.RecheckKeyless(ctx, c, rbac.VerifyPassword); err != nil {
			return PasswordCheck{}, err
		}
		return PasswordCheck{
			Valid: got.Valid, NeedsRehash: got.Valid && (got.NeedsRehash || s.fips.Policy.Choose(name) != name), Algorithm: string(name),
			Warnings: slices.Concat(s.fips.Warnings(row), s.fips.WeaknessWarnings("the password hash", password.Weakness(encoded))),
		}, nil
	}()
	if err := s.base.Finish(c, &r, err); err != nil {
		return PasswordCheck{}, err
	}
	return out, nil
}
