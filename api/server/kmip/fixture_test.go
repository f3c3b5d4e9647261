package kmip_test

import (
	"context"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	adapter "cryptoserve/api/server/kmip"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/usecase"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// client is an application with its own KMIP store. It sends encoded messages to a handler with a real engine.
type client struct {
	*enginetest.Node

	tb      testing.TB
	handler *adapter.Handler
	subject *rbac.Subject
	version kmip.ProtocolVersion
	ran     []string // the operation of each call to Run
	reject  error    // if set, Run returns it

	itemTime time.Duration // by which Run advances the clock
	memory   int           // the most that Reserve grants
}

func newClient(tb testing.TB, version kmip.ProtocolVersion) *client {
	return addClient(tb, enginetest.New(tb), "client", version)
}

func addClient(tb testing.TB, n *enginetest.Node, name string, version kmip.ProtocolVersion) *client {
	n.Apply(command.CreateSecretStore{Store: entity.SecretStore{
		Tenant: enginetest.TenantID, Name: name, ID: name, CreatedAt: enginetest.Start, KMIP: true,
	}})
	app, err := n.Engine.Applications.CreateApplication(tb.Context(), n.Call(), applications.ApplicationSpec{
		Name: name, SecretGrants: []entity.SecretGrant{{Store: name, Path: "*", Read: true, Write: true}},
	})
	n.Check(err)
	return &client{
		Node: n, tb: tb, version: version, memory: 64 << 20,
		handler: adapter.New(adapter.Config{Engine: n.Engine, Now: n.Clock.Now, Version: "1.0"}),
		subject: &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID},
	}
}

// Run implements Runner. An internal error or a panic, which the executor would hide, fails the test.
func (c *client) Run(ctx context.Context, item adapter.Item, do func(context.Context, *usecase.Call) error) error {
	operation := item.Operation
	defer func() {
		if v := recover(); v != nil {
			c.tb.Errorf("%s: panic: %v\n%s", operation, v, debug.Stack())
		}
	}()
	c.ran = append(c.ran, operation)
	if c.reject != nil {
		return c.reject
	}
	if err := c.Reserve(item.Memory); err != nil {
		return err
	}
	err := do(ctx, &usecase.Call{Subject: c.subject})
	if fault.Of(err) == fault.Internal {
		c.tb.Errorf("%s: got %v, want no internal error", operation, err)
	}
	c.Clock.Advance(c.itemTime)
	return err
}

// Reserve implements Runner.
func (c *client) Reserve(bytes int) error {
	if bytes > max(c.memory, quota.RequestBytes) {
		return fault.New(fault.RateLimited, "test", "out of memory")
	}
	return nil
}

// lastTags holds the highest tag of each minor version.
var lastTags = []int{0x4200A1, 0x4200B7, 0x4200D3, 0x4200F7, 0x420124}

// serve returns the response to an encoded request.
func (c *client) serve(request []byte) []byte {
	return c.handler.Serve(c.tb.Context(), c, request, nil)
}

// send returns the results of a message. It checks that the response has no tag that its version lacks.
func (c *client) send(request any) []kmip.ResponseBatchItem {
	c.tb.Helper()
	encoded := c.serve(ttlv.MarshalTTLV(request))
	walk(tree(c.tb, encoded), func(v ttlv.Value) {
		if v.Tag > lastTags[c.version.Minor()] && v.Tag < 0x540000 { // extensions start there
			c.tb.Errorf("a KMIP %s response has the tag %s", c.version, ttlv.TagString(v.Tag))
		}
	})
	return decodeResponse(c.tb, encoded).BatchItem
}

func decodeResponse(tb testing.TB, encoded []byte) (response kmip.ResponseMessage) {
	tb.Helper()
	if err := ttlv.UnmarshalTTLV(encoded, &response); err != nil || int(response.Header.BatchCount) != len(response.BatchItem) {
		tb.Fatalf("response %x: %v", encoded, err)
	}
	return response
}

func (c *client) message(requests ...kmip.OperationPayload) *kmip.RequestMessage {
	return new(kmip.NewRequestMessage(c.version, requests...))
}

// do runs an operation that must succeed.
func do[Response any](c *client, request kmip.OperationPayload) *Response {
	c.tb.Helper()
	result := c.send(c.message(request))[0]
	if err := result.Err(); err != nil {
		c.tb.Fatalf("%T: %v", request, err)
	}
	return any(result.ResponsePayload).(*Response)
}

// succeeds runs a batch in which every operation must succeed.
func (c *client) succeeds(requests ...kmip.OperationPayload) []kmip.ResponseBatchItem {
	c.tb.Helper()
	results := c.send(c.message(requests...))
	for i, result := range results {
		if err := result.Err(); err != nil {
			c.tb.Fatalf("%T: %v", requests[i], err)
		}
	}
	return results
}

// fails runs an operation that must fail with a message that contains text.
func (c *client) fails(request kmip.OperationPayload, reason kmip.ResultReason, text string) {
	c.tb.Helper()
	checkFailure(c.tb, c.send(c.message(request))[0], request.Operation(), reason, text)
}

func checkFailure(tb testing.TB, got kmip.ResponseBatchItem, op kmip.Operation, reason kmip.ResultReason, text string) {
	tb.Helper()
	if got.Operation != op || got.ResultStatus != kmip.ResultStatusOperationFailed || got.ResultReason != reason ||
		got.ResponsePayload != nil || got.ResultMessage == "" || !strings.Contains(got.ResultMessage, text) {
		tb.Errorf("%s: got %v; want %s for %s with %q", ttlv.EnumStr(got.Operation), got.Err(), ttlv.EnumStr(reason), ttlv.EnumStr(op), text)
	}
}

func attr(name kmip.AttributeName, value any) kmip.Attribute {
	return kmip.Attribute{AttributeName: name, AttributeValue: value}
}

func named(name string) kmip.Attribute {
	return attr("Name", kmip.Name{NameValue: name, NameType: kmip.NameTypeUninterpretedTextString})
}

func with(attributes ...kmip.Attribute) *kmip.TemplateAttribute {
	return &kmip.TemplateAttribute{Attribute: attributes}
}

func aesAttributes(more ...kmip.Attribute) kmip.TemplateAttribute {
	return *with(append([]kmip.Attribute{
		attr("Cryptographic Algorithm", kmip.CryptographicAlgorithmAES), attr("Cryptographic Length", int32(256)),
		attr("Cryptographic Usage Mask", kmip.CryptographicUsageEncrypt|kmip.CryptographicUsageDecrypt),
	}, more...)...)
}

func createAES(more ...kmip.Attribute) *payloads.CreateRequestPayload {
	return &payloads.CreateRequestPayload{ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: aesAttributes(more...)}
}

func keyBlock(format kmip.KeyFormatType, material []byte) kmip.KeyBlock {
	return kmip.KeyBlock{
		KeyFormatType: format, KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: &material}}},
	}
}

func registration(object kmip.Object, attributes ...kmip.Attribute) *payloads.RegisterRequestPayload {
	return &payloads.RegisterRequestPayload{ObjectType: object.ObjectType(), TemplateAttribute: *with(attributes...), Object: object}
}

func password(text string) *kmip.SecretData {
	return &kmip.SecretData{SecretDataType: kmip.SecretDataTypePassword, KeyBlock: keyBlock(kmip.KeyFormatTypeOpaque, []byte(text))}
}

func (c *client) create(more ...kmip.Attribute) string {
	c.tb.Helper()
	return do[payloads.CreateResponsePayload](c, createAES(more...)).UniqueIdentifier
}

func (c *client) register(object kmip.Object, attributes ...kmip.Attribute) string {
	c.tb.Helper()
	return do[payloads.RegisterResponsePayload](c, registration(object, attributes...)).UniqueIdentifier
}

func (c *client) get(id string, format kmip.KeyFormatType) *payloads.GetResponsePayload {
	c.tb.Helper()
	return do[payloads.GetResponsePayload](c, &payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: format})
}

func (c *client) locate(attributes ...kmip.Attribute) []string {
	c.tb.Helper()
	return do[payloads.LocateResponsePayload](c, &payloads.LocateRequestPayload{Attribute: attributes}).UniqueIdentifier
}

func (c *client) attributes(id string, names ...kmip.AttributeName) []kmip.Attribute {
	c.tb.Helper()
	request := &payloads.GetAttributesRequestPayload{UniqueIdentifier: id, AttributeName: names}
	return do[payloads.GetAttributesResponsePayload](c, request).Attribute
}

// has checks that GetAttributes returns exactly the wanted instances for their names.
func (c *client) has(id string, want ...kmip.Attribute) {
	c.tb.Helper()
	var names []kmip.AttributeName
	for i, a := range want {
		if i == 0 || want[i-1].AttributeName != a.AttributeName {
			names = append(names, a.AttributeName)
		}
	}
	if got, want := ttlv.MarshalText(c.attributes(id, names...)), ttlv.MarshalText(want); string(got) != string(want) {
		c.tb.Errorf("got the attributes\n%s\nwant\n%s", got, want)
	}
}

func tree(tb testing.TB, encoded []byte) (v ttlv.Value) {
	tb.Helper()
	if err := ttlv.UnmarshalTTLV(slices.Clone(encoded), &v); err != nil {
		tb.Fatal(err)
	}
	return v
}

func walk(v ttlv.Value, visit func(ttlv.Value)) {
	visit(v)
	fields, _ := v.Value.(ttlv.Struct)
	for _, field := range fields {
		walk(field, visit)
	}
}

func structure(tag int, fields ...ttlv.Value) ttlv.Value {
	return ttlv.Value{Tag: tag, Value: ttlv.Struct(fields)}
}

func must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}
