package kmip

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// get ignores the Key Wrap Type, because no stored key is wrapped.
func get(ctx context.Context, r *request, p *payloads.GetRequestPayload) (any, error) {
	if p.KeyWrappingSpecification != nil {
		return nil, errWrapping
	}
	if p.KeyCompressionType > kmip.KeyCompressionTypeECPublicKeyTypeUncompressed {
		return nil, failure(fault.Malformed, kmip.ResultReasonKeyCompressionTypeNotSupported,
			"key compression is not supported; omit the Key Compression Type")
	}
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	o, material, err := r.getObject(ctx, id)
	if err != nil {
		return nil, err
	}
	object, err := r.managedObject(o, material, p.KeyFormatType)
	return &payloads.GetResponsePayload{ObjectType: kmip.ObjectType(o.Type), UniqueIdentifier: o.ID, Object: object}, err
}

// getObject returns an object and its material, which is valid until the response is encoded.
func (r *request) getObject(ctx context.Context, id string) (kmipobjects.Object, []byte, error) {
	o, material, err := r.engine.KMIP.GetObject(ctx, r.call, id)
	if err != nil {
		return o, nil, err
	}
	defer material.Destroy()
	return o, r.secret(bytes.Clone(material.Reveal())), nil
}

// managedObject returns an object as it appears in a response. format is 0 for the format in which it is stored.
func (r *request) managedObject(o kmipobjects.Object, material []byte, format kmip.KeyFormatType) (kmip.Object, error) {
	switch kmip.ObjectType(o.Type) {
	case kmip.ObjectTypeCertificate:
		return &kmip.Certificate{CertificateType: kmip.CertificateType(o.Subtype), CertificateValue: material}, nil
	case kmip.ObjectTypeOpaqueObject:
		return &kmip.OpaqueObject{OpaqueDataType: kmip.OpaqueDataType(o.Subtype), OpaqueDataValue: material}, nil
	case templateType:
		t, err := decodeTemplate(material)
		known := slices.DeleteFunc(t.Attribute, func(a kmip.Attribute) bool {
			_, known := attributeNamed(a.AttributeName, r.version)
			return !known
		})
		return &kmip.Template{Attribute: known}, err //nolint:staticcheck // deprecated in KMIP 1.3
	default:
		return r.key(o, material, cmp.Or(format, kmip.KeyFormatType(o.Format)))
	}
}

// key returns an object that has a Key Block. Its Key Value has no attributes, because Veeam cannot decode them.
func (r *request) key(o kmipobjects.Object, material []byte, format kmip.KeyFormatType) (kmip.Object, error) {
	material, err := r.convert(o, material, format)
	if err != nil {
		return nil, err
	}
	value := kmip.KeyMaterial{Bytes: &material}
	if format == kmip.KeyFormatTypeTransparentSymmetricKey {
		value = kmip.KeyMaterial{TransparentSymmetricKey: &kmip.TransparentSymmetricKey{Key: material}}
	}
	block := kmip.KeyBlock{
		KeyFormatType: format, KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: value}},
		CryptographicAlgorithm: kmip.CryptographicAlgorithm(o.Algorithm), CryptographicLength: signed(o.Length),
	}
	switch o.Type {
	case entity.ObjectSymmetricKey:
		return &kmip.SymmetricKey{KeyBlock: block}, nil
	case entity.ObjectPublicKey:
		return &kmip.PublicKey{KeyBlock: block}, nil
	case entity.ObjectPrivateKey:
		return &kmip.PrivateKey{KeyBlock: block}, nil
	default:
		return &kmip.SecretData{SecretDataType: kmip.SecretDataType(o.Subtype), KeyBlock: block}, nil
	}
}
