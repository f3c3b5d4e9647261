package kmip

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"github.com/ovh/kmip-go"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// keyFormats lists the key format types of each object type that has a Key Block.
var keyFormats = map[entity.ObjectType][]kmip.KeyFormatType{
	entity.ObjectSymmetricKey: {kmip.KeyFormatTypeRaw, kmip.KeyFormatTypeOpaque, kmip.KeyFormatTypeTransparentSymmetricKey},
	entity.ObjectSecretData:   {kmip.KeyFormatTypeRaw, kmip.KeyFormatTypeOpaque},
	entity.ObjectPublicKey:    {kmip.KeyFormatTypeRaw, kmip.KeyFormatTypeOpaque, kmip.KeyFormatTypePKCS_1, kmip.KeyFormatTypeX_509},
	entity.ObjectPrivateKey: {
		kmip.KeyFormatTypeRaw, kmip.KeyFormatTypeOpaque, kmip.KeyFormatTypePKCS_1, kmip.KeyFormatTypePKCS_8,
		kmip.KeyFormatTypeECPrivateKey,
	},
}

var errNoConversion = errors.New("no conversion")

func errFormat(format kmip.KeyFormatType, supported []kmip.KeyFormatType) error {
	names := make([]string, len(supported))
	for i, f := range supported {
		names[i] = enumName(f)
	}
	return failure(fault.Malformed, kmip.ResultReasonKeyFormatTypeNotSupported,
		"the Key Format Type %s is not supported for this object; use %s", enumName(format), strings.Join(names, " or "))
}

// convert returns the material of a key in the given format.
func (r *request) convert(o kmipobjects.Object, material []byte, format kmip.KeyFormatType) ([]byte, error) {
	stored := kmip.KeyFormatType(o.Format)
	switch {
	case format == stored:
		return material, nil
	case o.Type == entity.ObjectSymmetricKey || o.Type == entity.ObjectSecretData:
		if !slices.Contains(keyFormats[o.Type], format) {
			return nil, errFormat(format, keyFormats[o.Type])
		}
		return material, nil // the same bytes in every format
	}
	material, err := marshalKey(o.Type, format, kmipobjects.ParseKey(o.Type, material))
	if err != nil {
		return nil, errFormat(format, []kmip.KeyFormatType{stored})
	}
	return r.secret(material), nil
}

// marshalKey fails if the key is nil or has no encoding in the format.
func marshalKey(t entity.ObjectType, format kmip.KeyFormatType, key any) ([]byte, error) {
	switch k := key.(type) {
	case *rsa.PublicKey:
		if format == kmip.KeyFormatTypePKCS_1 {
			return x509.MarshalPKCS1PublicKey(k), nil
		}
	case *rsa.PrivateKey:
		if format == kmip.KeyFormatTypePKCS_1 {
			return x509.MarshalPKCS1PrivateKey(k), nil
		}
	case *ecdsa.PrivateKey:
		if format == kmip.KeyFormatTypeECPrivateKey {
			return x509.MarshalECPrivateKey(k)
		}
	}
	switch {
	case format == kmip.KeyFormatTypeX_509 && t == entity.ObjectPublicKey:
		return x509.MarshalPKIXPublicKey(key)
	case format == kmip.KeyFormatTypePKCS_8 && t == entity.ObjectPrivateKey:
		return x509.MarshalPKCS8PrivateKey(key)
	default:
		return nil, errNoConversion
	}
}
