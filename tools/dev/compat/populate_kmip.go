package compat

import (
	"encoding/binary"
	"net/http"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// kmipPath is the path of the HTTPS profile on the KMIP port.
const kmipPath = "/kmip"

// kmipItems returns the batch items of a KMIP response. The header before them has a timestamp.
func kmipItems(message []byte) []byte {
	const prefix = 8 // tag, type and length
	if len(message) < 2*prefix {
		return message
	}
	header := int(binary.BigEndian.Uint32(message[2*prefix-4:]))
	return message[min(2*prefix+header, len(message)):]
}

// callKMIP sends an operation that must succeed. It returns the response, and a request that expects the same one.
func (m *populator) callKMIP(client string, operation kmip.OperationPayload) (kmip.OperationPayload, Request) {
	message := kmip.NewRequestMessage(kmip.V1_4, operation)
	message.Header.TimeStamp = nil
	q := Request{
		Kind: "KMIP object", Certificate: client, Method: http.MethodPost, Path: kmipPath,
		Header: map[string]string{"Content-Type": "application/octet-stream"}, Body: ttlv.MarshalTTLV(&message),
	}
	if m.err != nil {
		return nil, q
	}
	var item kmip.ResponseBatchItem
	if _, q.Bytes, m.err = m.manifest.Send(m.ctx, m.node.client, m.node.url, &q); m.err == nil {
		decoder, err := ttlv.NewTTLVDecoder(q.Bytes)
		if m.check(err); err == nil {
			m.check(decoder.TagAny(kmip.TagBatchItem, &item))
			m.check(item.Err())
		}
	}
	return item.ResponsePayload, q
}

func (m *populator) recordKMIP(name, client string, operation kmip.OperationPayload) {
	_, q := m.callKMIP(client, operation)
	q.Name = name + " as " + client
	m.manifest.Requests = append(m.manifest.Requests, q)
}

// kmipResponse sends an operation as the client "db-1". After a failure it returns an empty response.
func kmipResponse[R any](m *populator, operation kmip.OperationPayload) *R {
	response, _ := m.callKMIP("db-1", operation)
	if r, ok := any(response).(*R); ok {
		return r
	}
	m.fail("KMIP responded with %T to %T", response, operation)
	return new(R)
}

// kmipObjects enrolls two clients in one store, and creates objects of several types and states.
func (m *populator) kmipObjects() {
	m.command("kmip", "enroll", "db-1")
	m.command("kmip", "enroll", "db-2", "--store", "db-1", "--read-only")
	for _, client := range []string{"db-1", "db-2"} {
		m.manifest.Certificates[client] = m.read(m.Work, client+".pem") + m.read(m.Work, client+".key")
	}
	ids := m.createKMIPObjects()
	m.callKMIP("db-1", &payloads.ActivateRequestPayload{UniqueIdentifier: ids["active"]})
	m.callKMIP("db-1", &payloads.AddAttributeRequestPayload{
		UniqueIdentifier: ids["active"], Attribute: kmip.Attribute{AttributeName: "x-volume", AttributeValue: "orders"},
	})
	m.callKMIP("db-1", &payloads.RevokeRequestPayload{
		UniqueIdentifier: ids["compromised"],
		RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeKeyCompromise},
	})
	m.do("owner", http.MethodPost, "/api/v1/kmip/objects/"+ids["destroyed"]+"/destroy", object{"reason": "of a release", "wait_days": 30})

	for name, id := range ids {
		m.record("KMIP object", name, "owner", http.MethodGet, "/api/v1/kmip/objects/"+id, nil, object{"id": id})
		if name == "destroyed" {
			continue
		}
		m.recordKMIP("Get "+name, "db-1", &payloads.GetRequestPayload{UniqueIdentifier: id})
		m.recordKMIP("Get Attributes "+name, "db-1", &payloads.GetAttributesRequestPayload{
			UniqueIdentifier: id, AttributeName: []kmip.AttributeName{
				kmip.AttributeNameName, kmip.AttributeNameState, kmip.AttributeNameInitialDate, kmip.AttributeNameLink,
				kmip.AttributeNameDigest, kmip.AttributeNameCryptographicUsageMask, "x-volume",
			},
		})
	}
	m.recordKMIP("Get active", "db-2", &payloads.GetRequestPayload{UniqueIdentifier: ids["active"]})
	m.recordKMIP("Locate active", "db-2", &payloads.LocateRequestPayload{Attribute: kmipTemplate("active").Attribute})
}

// importedKMIPObject imports a key under the ID that another server gave it.
func (m *populator) importedKMIPObject() {
	const id = "other-server:17"
	m.do("owner", http.MethodPost, "/api/v1/kmip/objects/"+id+"/import",
		object{"store": "db-1", "algorithm": "AES", "bits": 128, "material": b64("0123456789abcdef")})
	m.record("KMIP object", "imported", "owner", http.MethodGet, "/api/v1/kmip/objects/"+id, nil, object{"id": id})
	m.recordKMIP("Get imported", "db-1", &payloads.GetRequestPayload{UniqueIdentifier: id})
}

// kmipLocks replaces a key with ReKey, and makes changes to another that an owner can undo.
func (m *populator) kmipLocks() {
	create := func(name string, more ...kmip.Attribute) string {
		more = append(more, kmipAlgorithm(kmip.CryptographicAlgorithmAES, 256)...)
		return kmipResponse[payloads.CreateResponsePayload](m, &payloads.CreateRequestPayload{
			ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: *kmipTemplate(name, more...),
		}).UniqueIdentifier
	}
	replaced := create("rekeyed")
	replacement := kmipResponse[payloads.RekeyResponsePayload](m, &payloads.RekeyRequestPayload{UniqueIdentifier: replaced}).UniqueIdentifier
	m.recordKMIP("Get replacement", "db-1", &payloads.GetRequestPayload{UniqueIdentifier: replacement})
	m.recordKMIP("Locate replacement", "db-1", &payloads.LocateRequestPayload{Attribute: kmipTemplate("rekeyed").Attribute})

	attributes := func(link string, years int) []kmip.Attribute {
		return []kmip.Attribute{
			{AttributeName: "x-volume", AttributeValue: link},
			{AttributeName: kmip.AttributeNameLink, AttributeValue: kmip.Link{LinkType: kmip.LinkTypeParentLink, LinkedObjectIdentifier: link}},
			{AttributeName: kmip.AttributeNameProcessStartDate, AttributeValue: time.Now().AddDate(years, 0, 0)},
		}
	}
	locked := create("locked", attributes(replaced, 1)...)
	for _, a := range kmipTemplate("renamed", attributes(replacement, 2)...).Attribute {
		m.callKMIP("db-1", &payloads.ModifyAttributeRequestPayload{UniqueIdentifier: locked, Attribute: a})
	}
	path := "/api/v1/kmip/objects/" + locked
	m.do("owner", http.MethodPost, path+"/destroy", object{"reason": "of a release", "wait_days": 30})
	m.command("kmip", "object", "recover", locked, "--yes")
	m.record("KMIP object", "locked", "owner", http.MethodGet, path, nil, object{"locks": []object{{}}})
	m.record("KMIP object", "unlocked", "owner", http.MethodPost, path+"/unlock", object{}, nil)
	m.last().partial = true
	m.recordOnly("KMIP object", "owner", path, object{"names": []string{"locked"}})
}

func kmipAlgorithm(a kmip.CryptographicAlgorithm, bits int32) []kmip.Attribute {
	return []kmip.Attribute{
		{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: a},
		{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: bits},
	}
}

// createKMIPObjects returns the identifiers of the new objects by name.
func (m *populator) createKMIPObjects() map[string]string {
	ids := map[string]string{}
	for _, name := range []string{"pre-active", "active", "compromised", "destroyed"} {
		ids[name] = kmipResponse[payloads.CreateResponsePayload](m, &payloads.CreateRequestPayload{
			ObjectType:        kmip.ObjectTypeSymmetricKey,
			TemplateAttribute: *kmipTemplate(name, kmipAlgorithm(kmip.CryptographicAlgorithmAES, 256)...),
		}).UniqueIdentifier
	}
	pair := kmipResponse[payloads.CreateKeyPairResponsePayload](m, &payloads.CreateKeyPairRequestPayload{
		CommonTemplateAttribute:     &kmip.TemplateAttribute{Attribute: kmipAlgorithm(kmip.CryptographicAlgorithmRSA, 2048)},
		PrivateKeyTemplateAttribute: kmipTemplate("private"), PublicKeyTemplateAttribute: kmipTemplate("public"),
	})
	ids["private"], ids["public"] = pair.PrivateKeyUniqueIdentifier, pair.PublicKeyUniqueIdentifier
	value := []byte(password)
	for name, o := range map[string]kmip.Object{
		"opaque": &kmip.OpaqueObject{OpaqueDataType: 0x80000001, OpaqueDataValue: value}, // a vendor extension
		"password": &kmip.SecretData{SecretDataType: kmip.SecretDataTypePassword, KeyBlock: kmip.KeyBlock{
			KeyFormatType: kmip.KeyFormatTypeOpaque,
			KeyValue:      &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: &value}}},
		}},
	} {
		ids[name] = kmipResponse[payloads.RegisterResponsePayload](m, &payloads.RegisterRequestPayload{
			ObjectType: o.ObjectType(), TemplateAttribute: *kmipTemplate(name), Object: o,
		}).UniqueIdentifier
	}
	return ids
}

func kmipTemplate(name string, more ...kmip.Attribute) *kmip.TemplateAttribute {
	value := kmip.Name{NameValue: name, NameType: kmip.NameTypeUninterpretedTextString}
	return &kmip.TemplateAttribute{Attribute: append(more, kmip.Attribute{AttributeName: kmip.AttributeNameName, AttributeValue: value})}
}
