package kmip

import (
	"context"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipserver"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/record/entity"
)

func create(ctx context.Context, r *request, p *payloads.CreateRequestPayload) (any, error) {
	if p.ObjectType != kmip.ObjectTypeSymmetricKey {
		return nil, invalidField("Create generates only symmetric keys; use CreateKeyPair or Register for the object type %s",
			enumName(p.ObjectType))
	}
	draft, err := r.draft(ctx, p.ObjectType, &p.TemplateAttribute)
	if err != nil {
		return nil, err
	}
	o, err := r.engine.KMIP.CreateObject(ctx, r.call, draft)
	if err != nil {
		return nil, err
	}
	kmipserver.SetIdPlaceholder(ctx, o.ID)
	return &payloads.CreateResponsePayload{ObjectType: p.ObjectType, UniqueIdentifier: o.ID}, nil
}

func createKeyPair(ctx context.Context, r *request, p *payloads.CreateKeyPairRequestPayload) (any, error) {
	privateDraft, err := r.keyPairDraft(ctx, kmip.ObjectTypePrivateKey, p.CommonTemplateAttribute, p.PrivateKeyTemplateAttribute)
	if err != nil {
		return nil, err
	}
	publicDraft, err := r.keyPairDraft(ctx, kmip.ObjectTypePublicKey, p.CommonTemplateAttribute, p.PublicKeyTemplateAttribute)
	if err != nil {
		return nil, err
	}
	private, public, err := r.engine.KMIP.CreateObjectPair(ctx, r.call, privateDraft, publicDraft)
	if err != nil {
		return nil, err
	}
	kmipserver.SetIdPlaceholder(ctx, private.ID)
	return &payloads.CreateKeyPairResponsePayload{PrivateKeyUniqueIdentifier: private.ID, PublicKeyUniqueIdentifier: public.ID}, nil
}

// curveLengths maps the supported curves to the key length by which the engine selects them.
var curveLengths = map[kmip.RecommendedCurve]uint32{
	kmip.RecommendedCurveP_256: 256, kmip.RecommendedCurveP_384: 384, kmip.RecommendedCurveP_521: 521,
}

func (r *request) keyPairDraft(ctx context.Context, t kmip.ObjectType, common, own *kmip.TemplateAttribute) (entity.KMIPObject, error) {
	o, err := r.draft(ctx, t, common, own)
	if err != nil {
		return o, err
	}
	domain, _ := firstStored(&o, kmip.AttributeNameCryptographicDomainParameters).(kmip.CryptographicDomainParameters)
	switch length, supported := curveLengths[domain.RecommendedCurve]; {
	case domain.RecommendedCurve == 0:
	case !supported:
		return o, invalidField("the curve %s is not supported; use P-256, P-384 or P-521", enumName(domain.RecommendedCurve))
	case o.Length != 0 && o.Length != length:
		return o, invalidField("the Cryptographic Length does not match the curve; omit it or use %d", length)
	default:
		o.Length = length
	}
	return o, nil
}
