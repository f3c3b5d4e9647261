package kmip

import (
	"context"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// operation is a supported KMIP operation.
type operation struct {
	code   kmip.Operation
	action rbac.Action
	since  int32 // the minor version from which Query lists it
	// responseSize is the minimum size of the response payload of a write, or 0 for a read.
	responseSize int
	serve        func(context.Context, *request) (any, error)
}

// Sizes of a response payload and its fields.
const (
	idSize         = itemHeaderSize + 40
	idResponseSize = itemHeaderSize + idSize
)

var operations []operation

func init() { // query refers to the table
	operations = []operation{
		{kmip.OperationCreate, rbac.KMIPCreate, 0, idResponseSize + 16, decoding(create)},
		{kmip.OperationCreateKeyPair, rbac.KMIPCreate, 0, idResponseSize + idSize, decoding(createKeyPair)},
		{kmip.OperationRegister, rbac.KMIPRegister, 0, idResponseSize, decoding(register)},
		{kmip.OperationReKey, rbac.KMIPRekey, 0, idResponseSize, decoding(rekey)},
		{kmip.OperationLocate, rbac.KMIPLocate, 0, 0, unwrapAndLocate},
		{kmip.OperationCheck, rbac.KMIPDescribe, 0, 0, decoding(check)},
		{kmip.OperationGet, rbac.KMIPGet, 0, 0, decoding(get)},
		{kmip.OperationGetAttributes, rbac.KMIPDescribe, 0, 0, decoding(getAttributes)},
		{kmip.OperationGetAttributeList, rbac.KMIPDescribe, 0, 0, decoding(getAttributeList)},
		{kmip.OperationAddAttribute, rbac.KMIPUpdate, 0, idResponseSize, decoding(addAttribute)},
		{kmip.OperationModifyAttribute, rbac.KMIPUpdate, 0, idResponseSize, decoding(modifyAttribute)},
		{kmip.OperationDeleteAttribute, rbac.KMIPUpdate, 0, idResponseSize, decoding(deleteAttribute)},
		{kmip.OperationActivate, rbac.KMIPActivate, 0, idResponseSize, decoding(activate)},
		{kmip.OperationRevoke, rbac.KMIPRevoke, 0, idResponseSize, decoding(revoke)},
		{kmip.OperationDestroy, rbac.KMIPDestroy, 0, idResponseSize, decoding(destroy)},
		{kmip.OperationQuery, rbac.Request, 0, 0, decoding(query)},
		{kmip.OperationDiscoverVersions, rbac.Request, 1, 0, decoding(discoverVersions)},
		{kmip.OperationEncrypt, rbac.KMIPEncrypt, 2, 0, decoding(encrypt)},
		{kmip.OperationDecrypt, rbac.KMIPDecrypt, 2, 0, decoding(decrypt)},
	}
}

// unsupportedOperation serves every operation that is not in the table.
var unsupportedOperation = operation{action: rbac.Request, serve: func(_ context.Context, r *request) (any, error) {
	return nil, failure(fault.Malformed, kmip.ResultReasonOperationNotSupported,
		"the operation %s is not supported; Query lists the supported operations", enumName(r.item.operation))
}}

// Operations returns the names of the supported operations.
func Operations() []string {
	names := make([]string, len(operations))
	for i := range operations {
		names[i] = operations[i].name()
	}
	return names
}

func (op *operation) name() string { return ttlv.EnumStr(op.code) }

func operationOf(code kmip.Operation) *operation {
	for i := range operations {
		if operations[i].code == code {
			return &operations[i]
		}
	}
	return &unsupportedOperation
}

// decoding returns a function that decodes the request payload and calls serve.
func decoding[P any](serve func(context.Context, *request, *P) (any, error)) func(context.Context, *request) (any, error) {
	return func(ctx context.Context, r *request) (any, error) {
		if r.item.request.kind != ttlv.TypeStructure {
			return nil, invalidMessage("the batch item has no Request Payload")
		}
		payload := new(P)
		if err := decode(r.item.request, payload); err != nil {
			return nil, invalidMessage("the %s request is malformed: %v", enumName(r.item.operation), err)
		}
		return serve(ctx, r, payload)
	}
}

func discoverVersions(_ context.Context, _ *request, p *payloads.DiscoverVersionsRequestPayload) (any, error) {
	common := slices.DeleteFunc(slices.Clone(versions), func(v kmip.ProtocolVersion) bool {
		return len(p.ProtocolVersion) > 0 && !slices.Contains(p.ProtocolVersion, v)
	})
	return &payloads.DiscoverVersionsResponsePayload{ProtocolVersion: common}, nil
}

// query returns nothing for the query functions that list features which the appliance lacks, such as extensions.
func query(_ context.Context, r *request, p *payloads.QueryRequestPayload) (any, error) {
	var response payloads.QueryResponsePayload
	if slices.Contains(p.QueryFunction, kmip.QueryFunctionOperations) {
		for _, op := range operations {
			if op.since <= r.version.ProtocolVersionMinor {
				response.Operations = append(response.Operations, op.code)
			}
		}
	}
	if slices.Contains(p.QueryFunction, kmip.QueryFunctionObjects) {
		response.ObjectType = objectTypes
	}
	if slices.Contains(p.QueryFunction, kmip.QueryFunctionServerInformation) {
		response.VendorIdentification = "CryptoServe " + r.config.Version
		response.ServerInformation = &ttlv.Value{Value: ttlv.Struct{}}
	}
	if slices.Contains(p.QueryFunction, kmip.QueryFunctionRNGs) {
		response.RNGParameters = []kmip.RNGParameters{generator}
	}
	if slices.Contains(p.QueryFunction, kmip.QueryFunctionCapabilities) {
		response.CapabilityInformation = []kmip.CapabilityInformation{{
			StreamingCapability: new(false), AsynchronousCapability: new(false), AttestationCapability: new(false),
			BatchUndoCapability: new(false), BatchContinueCapability: new(true),
		}}
	}
	return &response, nil
}
