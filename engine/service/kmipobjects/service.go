// Package kmipobjects implements the use cases for KMIP objects. An object is a secret in a KMIP store, with a type, a
// lifecycle state and attributes. Applications create and use objects. Users list, recover and destroy them, and never
// see their material. The package knows the KMIP object model, but no wire encoding.
package kmipobjects

import (
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// Config connects a Service to the rest of the engine.
type Config struct {
	secrets.Config
	// Random returns bytes from the HSM's random number generator.
	Random func(ctx context.Context, n int) ([]byte, error)
	// SlowWork waits for a turn at CPU-intensive work, and returns the function that ends the turn.
	SlowWork func(ctx context.Context) (end func(), err error)
	// CheckFIPS rejects an algorithm that the node's FIPS policy does not allow.
	CheckFIPS func(algs.Row, algs.Use) error
}

// Service implements the use cases for KMIP objects. It is safe for concurrent use.
type Service struct {
	base   *usecase.Base
	config Config
}

// New returns the use cases for KMIP objects.
func New(base *usecase.Base, c Config) *Service {
	s := &Service{base: base, config: c}
	usecase.GuardLoss(base, s.objectRisks)
	usecase.GuardLoss(base, s.storeRisks)
	return s
}

// Object describes a KMIP object. Times are in Unix milliseconds.
type Object struct {
	Store, ID string
	// State is the effective state, which follows the activation and deactivation dates.
	State                entity.ObjectState
	CreatedAt, UpdatedAt int64
	CreatedBy            string
	// KMIPObject is the stored record, which must not be modified.
	*entity.KMIPObject
}

func describe(record *entity.Secret, now int64) Object {
	return Object{
		Store: record.Store, ID: record.Path, State: record.KMIP.StateAt(now), CreatedAt: record.CreatedAt,
		UpdatedAt: record.UpdatedAt, CreatedBy: record.CreatedBy, KMIPObject: record.KMIP,
	}
}

func (s *Service) now() int64 { return s.base.Now().UnixMilli() }

const op = "engine.objects"

// Errors that callers may need to tell apart with errors.Is. The returned error often has a more specific detail.
var (
	ErrNotFound = fault.New(fault.NotFound, op, "object not found; check the unique identifier and the client's grants")
	ErrState    = fault.Wrap(fault.KeyState, op, "the object's state does not allow this operation", fault.Cause("state"))
	ErrUsage    = fault.Wrap(fault.Forbidden, op, "the key may not be used for this operation", fault.Cause("usage"))
	ErrReadOnly = fault.Wrap(fault.Forbidden, op, "clients cannot change this attribute", fault.Cause("read-only"))

	ErrDestroyed = fault.Wrap(fault.KeyState, op, "the object was destroyed; during the waiting period, an owner can "+
		"recover it with 'cryptoserve kmip object recover ID'", fault.Cause("destroyed"))
	ErrUnsupported = fault.Wrap(fault.Malformed, op, "the algorithm or its parameters are not supported",
		fault.Cause("unsupported"))
	ErrNotExtractable = fault.Wrap(fault.Forbidden, op, "the object is not extractable; use it with Encrypt and Decrypt",
		fault.Cause("not-extractable"))
	ErrSensitive = fault.Wrap(fault.Forbidden, op, "the object is sensitive and cannot be returned in plaintext; use it "+
		"with Encrypt and Decrypt", fault.Cause("sensitive"))
)

// The state machine rejects writes with these causes. Both come wrapped in a fault.Conflict.
const (
	ErrNameTaken = command.CauseNameTaken
	ErrQuota     = command.CauseQuota
)

// detailed returns an error that matches the given one, with a more specific message.
func detailed(err *fault.Error, detail string) error { return fault.Wrap(err.Kind, op, detail, err) }

func malformed(detail string) error { return fault.New(fault.Malformed, op, detail) }

// checkRecord rejects metadata that the state machine would reject, with a message that names the limit.
func checkRecord(o *entity.KMIPObject) error {
	if err := o.Check(); err != nil {
		return malformed("the object " + err.Error())
	}
	return nil
}
