package kmip

import (
	"context"
	"errors"
	"time"

	"github.com/ovh/kmip-go"

	"cryptoserve/engine/service/kmipobjects"
)

// checkPayload is both the request and the response of Check (KMIP 1.4 section 4.10), which the library lacks.
type checkPayload struct {
	UniqueIdentifier       string                      `ttlv:",omitempty"`
	UsageLimitsCount       int64                       `ttlv:",omitempty"`
	CryptographicUsageMask kmip.CryptographicUsageMask `ttlv:",omitempty"`
	LeaseTime              time.Duration               `ttlv:",omitempty"`
}

// checkError is the denial of an intended use.
type checkError struct {
	error

	denied kmipobjects.Intent
}

func (e checkError) Unwrap() error { return e.error }

// check allows any Usage Limits Count, because no object has usage limits. The executor clears the ID placeholder after
// an error.
func check(ctx context.Context, r *request, p *checkPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	if p.UsageLimitsCount < 0 {
		return nil, invalidField("the Usage Limits Count must not be negative")
	}
	denied, err := r.engine.KMIP.CheckObject(ctx, r.call, id, kmipobjects.Intent{UsageMask: unsigned(p.CryptographicUsageMask), Lease: p.LeaseTime})
	if errors.Is(err, kmipobjects.ErrUsage) || errors.Is(err, kmipobjects.ErrState) {
		err = checkError{err, denied}
	}
	return &checkPayload{UniqueIdentifier: id}, err
}

// failedCheckPayload returns the fields of the request that were denied. After any other error the payload is empty,
// because PyKMIP cannot report a failed Check without one.
func failedCheckPayload(version kmip.ProtocolVersion, err error) []byte {
	e, _ := errors.AsType[checkError](err)
	return encode(version, kmip.TagResponsePayload, &checkPayload{
		CryptographicUsageMask: kmip.CryptographicUsageMask(signed(e.denied.UsageMask)), LeaseTime: e.denied.Lease,
	}, 0)
}
