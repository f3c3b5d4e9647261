package kmip

import (
	"bytes"
	"context"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipserver"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

func rekey(ctx context.Context, r *request, p *payloads.RekeyRequestPayload) (any, error) {
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	// Load and validate the attributes first, because the engine may edit the draft repeatedly.
	var lists [][]kmip.Attribute
	given := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{Type: entity.ObjectSymmetricKey}}
	err = r.eachList(ctx, p.TemplateAttribute, func(list []kmip.Attribute, version kmip.ProtocolVersion) error {
		lists = append(lists, list)
		return apply(&given, list, version)
	})
	if err != nil {
		return nil, err
	}
	if p.Offset != nil && max(given.ActivationAt, given.ProcessStartAt, given.ProtectStopAt, given.DeactivationAt) != 0 {
		return nil, invalidMessage("the request has both an Offset and a date that the Offset determines; omit one of them")
	}
	id, err = r.engine.KMIP.RekeyObject(ctx, r.call, id, kmipobjects.Rekey{
		Offset: p.Offset, Edit: func(o *entity.KMIPObject) error { return applyToInherited(o, lists) },
	})
	if err != nil {
		return nil, err
	}
	kmipserver.SetIdPlaceholder(ctx, id)
	return &payloads.RekeyResponsePayload{UniqueIdentifier: id}, nil
}

// originAttributes describe a key's material, so its replacement does not inherit them.
var originAttributes = []kmip.AttributeName{
	kmip.AttributeNameOriginalCreationDate, kmip.AttributeNameRandomNumberGenerator, kmip.AttributeNameKeyValueLocation,
}

// applyToInherited sets the attributes of a replacement key. It does not repeat an instance that the key has inherited.
func applyToInherited(o *entity.KMIPObject, lists [][]kmip.Attribute) error {
	o.Attributes = slices.DeleteFunc(o.Attributes, func(a entity.ObjectAttribute) bool {
		return slices.Contains(originAttributes, kmip.AttributeName(a.Name))
	})
	inherited := func(given kmip.Attribute) bool {
		a, _ := attributeNamed(given.AttributeName, latestVersion)
		encoded := encodeValue(given.AttributeValue)
		return a.multiple && a.anyInstance(func(v any) bool { return bytes.Equal(encodeValue(v), encoded) })(kmipobjects.Object{KMIPObject: o})
	}
	for _, list := range lists {
		if err := apply(o, slices.DeleteFunc(slices.Clone(list), inherited), latestVersion); err != nil {
			return err
		}
	}
	return nil
}
