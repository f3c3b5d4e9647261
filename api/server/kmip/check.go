package kmip

import (
	"context"
	"errors"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/service/kmipobjects"
)

// checkError is the denial of an intended use.
type checkError struct {
	error

	denied kmipobjects.Intent
}

func (e checkError) Unwrap() error { return e.error }

// check allows any Usage Limits Count, because no object has usage limits. The executor clears the ID placeholder after
// an error.
func check(ctx context.Context, r *request, p *payloads.CheckRequestPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	if p.UsageLimitsCount != nil && *p.UsageLimitsCount < 0 {
		return nil, invalidField("the Usage Limits Count must not be negative")
	}

	intent := kmipobjects.Intent{UsageMask: unsigned(p.CryptographicUsageMask)}
	if p.LeaseTime != nil {
		intent.Lease = *p.LeaseTime
	}

	denied, err := r.engine.KMIP.CheckObject(ctx, r.call, id, intent)
	if errors.Is(err, kmipobjects.ErrUsage) || errors.Is(err, kmipobjects.ErrState) {
		err = checkError{err, denied}
	}
	return &payloads.CheckResponsePayload{UniqueIdentifier: id}, err
}

// failedCheckPayload returns the fields of the request that were denied. After any other error the payload is empty,
// because PyKMIP cannot report a failed Check without one.
func failedCheckPayload(version kmip.ProtocolVersion, err error) []byte {
	e, _ := errors.AsType[checkError](err)
	denied := &payloads.CheckResponsePayload{CryptographicUsageMask: kmip.CryptographicUsageMask(signed(e.denied.UsageMask))}
	if e.denied.Lease != 0 {
		denied.LeaseTime = &e.denied.Lease
	}
	return encode(version, kmip.TagResponsePayload, denied, 0)
}
