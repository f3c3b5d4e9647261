package kmip

import (
	"context"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/service/kmipobjects"
)

func activate(ctx context.Context, r *request, p *payloads.ActivateRequestPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	return &payloads.ActivateResponsePayload{UniqueIdentifier: id}, r.engine.KMIP.ActivateObject(ctx, r.call, id)
}

func revoke(ctx context.Context, r *request, p *payloads.RevokeRequestPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	code := p.RevocationReason.RevocationReasonCode
	if code == 0 {
		return nil, invalidField("the Revocation Reason has no Revocation Reason Code")
	}
	revocation := kmipobjects.Revocation{
		Code: uint32(code), Message: p.RevocationReason.RevocationMessage,
		Compromised: code == kmip.RevocationReasonCodeKeyCompromise || code == kmip.RevocationReasonCodeCACompromise,
	}
	if revocation.Compromised && p.CompromiseOccurrenceDate != nil {
		if revocation.OccurredAt, err = storedDate(*p.CompromiseOccurrenceDate); err != nil {
			return nil, err
		}
	}
	return &payloads.RevokeResponsePayload{UniqueIdentifier: id}, r.engine.KMIP.RevokeObject(ctx, r.call, id, revocation)
}

func destroy(ctx context.Context, r *request, p *payloads.DestroyRequestPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	return &payloads.DestroyResponsePayload{UniqueIdentifier: id}, r.engine.KMIP.DestroyObject(ctx, r.call, id)
}
