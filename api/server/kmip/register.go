package kmip

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipserver"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/record/entity"
)

// objectTypes lists the types that Register accepts.
var objectTypes = []kmip.ObjectType{
	kmip.ObjectTypeCertificate, kmip.ObjectTypeSymmetricKey, kmip.ObjectTypePublicKey, kmip.ObjectTypePrivateKey,
	templateType, kmip.ObjectTypeSecretData, kmip.ObjectTypeOpaqueObject,
}

var errWrapping = unsupported("key wrapping is not supported; transfer the key unwrapped, protected by TLS")

func register(ctx context.Context, r *request, p *payloads.RegisterRequestPayload) (any, error) {
	o, err := r.draft(ctx, p.ObjectType, &p.TemplateAttribute)
	// The material is extracted even after an error, so that it is zeroized.
	material, materialErr := r.materialOf(&o, p.Object)
	if err := cmp.Or(err, materialErr); err != nil {
		return nil, err
	}
	registered, err := r.engine.KMIP.RegisterObject(ctx, r.call, o, material)
	if err != nil {
		return nil, err
	}
	kmipserver.SetIdPlaceholder(ctx, registered.ID)
	return &payloads.RegisterResponsePayload{UniqueIdentifier: registered.ID}, nil
}

// materialOf returns the material of a managed object, and adds its description to o.
func (r *request) materialOf(o *entity.KMIPObject, object kmip.Object) ([]byte, error) {
	switch v := object.(type) {
	case *kmip.SymmetricKey:
		return r.keyMaterial(o, &v.KeyBlock)
	case *kmip.PublicKey:
		return r.keyMaterial(o, &v.KeyBlock)
	case *kmip.PrivateKey:
		return r.keyMaterial(o, &v.KeyBlock)
	case *kmip.SecretData:
		o.Subtype = uint32(v.SecretDataType)
		return r.keyMaterial(o, &v.KeyBlock)
	case *kmip.OpaqueObject:
		o.Subtype = uint32(v.OpaqueDataType)
		return r.secret(v.OpaqueDataValue), nil
	case *kmip.Certificate:
		o.Subtype = uint32(v.CertificateType)
		describeCertificate(o, v.CertificateValue)
		return v.CertificateValue, nil
	case *kmip.Template: //nolint:staticcheck // deprecated in KMIP 1.3
		return r.prepareTemplate(o, v.Attribute)
	default:
		return nil, invalidField("the object type %s is not supported; Query lists the supported types", enumName(object.ObjectType()))
	}
}

func (r *request) keyMaterial(o *entity.KMIPObject, block *kmip.KeyBlock) ([]byte, error) {
	if block.KeyValue == nil {
		return nil, invalidField("the Key Block has no Key Value; objects without key material are not supported")
	}
	plain := block.KeyValue.Plain
	if block.KeyWrappingData != nil || plain == nil {
		return nil, errWrapping
	}
	var material []byte
	switch m := plain.KeyMaterial; {
	case m.Bytes != nil:
		material = r.secret(*m.Bytes)
	case m.TransparentSymmetricKey != nil:
		material = r.secret(m.TransparentSymmetricKey.Key)
	}
	if !slices.Contains(keyFormats[o.Type], block.KeyFormatType) {
		return nil, errFormat(block.KeyFormatType, keyFormats[o.Type])
	}
	if err := apply(o, plain.Attribute, r.version); err != nil {
		return nil, err
	}
	algorithm, length := entity.ObjectAlgorithm(block.CryptographicAlgorithm), unsigned(block.CryptographicLength)
	if differ(o.Algorithm, algorithm) || differ(o.Length, length) || block.CryptographicLength < 0 {
		return nil, invalidField("the algorithm and length in the Key Block must be valid and match the attributes")
	}
	o.Algorithm, o.Length, o.Format = cmp.Or(algorithm, o.Algorithm), cmp.Or(length, o.Length), uint32(block.KeyFormatType)
	return material, nil
}

// differ reports whether two optional values are both set and not equal.
func differ[V ~uint32](a, b V) bool { return a != 0 && b != 0 && a != b }

// describeCertificate sets the attributes that the server derives from a certificate. It does not validate it.
func describeCertificate(o *entity.KMIPObject, der []byte) {
	store(o, kmip.AttributeNameCertificateLength, instance{value: int32(len(der))}) // #nosec G115 -- bounded by the request size
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return
	}
	store(o, kmip.AttributeNameX509CertificateIdentifier, instance{value: kmip.X_509CertificateIdentifier{
		IssuerDistinguishedName: c.RawIssuer, CertificateSerialNumber: c.SerialNumber.Bytes(),
	}})
	store(o, kmip.AttributeNameX509CertificateSubject, instance{value: kmip.X_509CertificateSubject{SubjectDistinguishedName: c.RawSubject}})
	store(o, kmip.AttributeNameX509CertificateIssuer, instance{value: kmip.X_509CertificateIssuer{IssuerDistinguishedName: c.RawIssuer}})
}
