package kmip

import (
	"context"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipserver"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// Config holds the dependencies of a Handler.
type Config struct {
	Engine  *engine.Engine
	Now     func() time.Time
	Version string // of the appliance, for Query
}

// Item describes a batch item whose payload is not decoded yet.
type Item struct {
	// Operation is one of Operations, or empty for an unsupported operation or a rejected message.
	Operation string
	Action    rbac.Action
	// Bytes is the size of the payload, and Memory the amount that the message must have reserved before the item runs.
	Bytes, Memory int
}

// Runner runs the batch items of one authenticated client.
type Runner interface {
	// Run admits one batch item, calls do with a new call, and records the outcome. It recovers a panic in do, and returns
	// the error for the client.
	Run(ctx context.Context, item Item, do func(context.Context, *usecase.Call) error) error
	// Reserve sets the amount of memory that counts against the client's quota until Serve returns.
	Reserve(bytes int) error
}

// Handler serves KMIP messages. It is safe for concurrent use.
type Handler struct {
	config   Config
	executor *kmipserver.BatchExecutor
}

// New returns a Handler.
func New(config Config) *Handler {
	h := &Handler{config: config, executor: kmipserver.NewBatchExecutor()}
	h.executor.Route(unsupportedOperation.code, kmipserver.HandleFunc(h.serveItem))
	for _, op := range operations {
		h.executor.Route(op.code, kmipserver.HandleFunc(h.serveItem))
	}
	return h
}

// Serve executes a TTLV request message and appends the response to out. It returns a response for any input. The
// caller zeroizes the request and the response.
func (h *Handler) Serve(ctx context.Context, run Runner, request, out []byte) []byte {
	m, err := parseMessage(request)
	if err != nil {
		m.fail(run.Run(ctx, Item{Action: rbac.Request}, func(context.Context, *usecase.Call) error { return err }))
		return m.appendResponse(out, h.config.Now())
	}
	m.started = h.config.Now()
	batch := kmip.RequestMessage{
		Header: kmip.RequestHeader{
			ProtocolVersion: m.version, BatchErrorContinuationOption: m.continuation,
			BatchCount: int32(len(m.items)), // #nosec G115 -- at most MaxBatchItems
		},
		BatchItem: make([]kmip.RequestBatchItem, len(m.items)),
	}
	for i := range m.items {
		t := &task{message: m, item: &m.items[i], operation: operationOf(m.items[i].operation), runner: run}
		batch.BatchItem[i] = kmip.RequestBatchItem{Operation: t.Operation(), RequestPayload: t}
	}
	for i, result := range h.executor.HandleRequest(ctx, &batch).BatchItem {
		if it := &m.items[i]; it.response == nil && it.reason == 0 { // the executor skipped it
			it.reason, it.text = result.ResultReason, "the operation was not run because an earlier one in the batch failed"
		}
	}
	return m.appendResponse(out, h.config.Now())
}

// AppendError appends the response for a message that is rejected as a whole. The request may be nil, truncated or
// malformed; the response echoes its version, operations and batch item IDs as far as they are readable.
func AppendError(out, request []byte, err error) []byte {
	if kind := fault.Of(err); kind == fault.Malformed || kind == fault.TooLarge {
		err = reasonError{err, kmip.ResultReasonInvalidMessage}
	}
	m, _ := parseMessage(request)
	m.fail(err)
	return m.appendResponse(out, time.Now())
}

// task is the payload that the executor passes to serveItem.
type task struct {
	message   *message
	item      *batchItem
	operation *operation
	runner    Runner
}

func (t *task) Operation() kmip.Operation { return t.operation.code }

// memory returns the bytes to charge for the results so far, which the response will copy. Without that charge, short
// requests on many connections could exhaust the node's memory before the transport sees their responses.
func (t *task) memory() int { return 2 * t.message.size() }

// serveItem runs one batch item and stores its result in the item.
func (h *Handler) serveItem(ctx context.Context, t *task) (*task, error) {
	var requestID string
	item := Item{Operation: t.operation.name(), Action: t.operation.action, Bytes: len(t.item.request.value), Memory: t.memory()}
	err := t.runner.Run(ctx, item, func(ctx context.Context, call *usecase.Call) error {
		requestID = call.RequestID
		return h.execute(ctx, call, t)
	})
	if err != nil {
		clear(t.item.response)
		t.item.response, t.item.reason, t.item.text = nil, reasonOf(err, t.message.version), textOf(err)
		if fault.Of(err) == fault.Internal && requestID != "" {
			t.item.text += " (request " + requestID + ")"
		}
		if t.operation.code == kmip.OperationCheck {
			t.item.response = failedCheckPayload(t.message.version, err)
		}
	}
	return t, err
}

func (h *Handler) execute(ctx context.Context, call *usecase.Call, t *task) error {
	r := &request{task: t, config: &h.config, engine: h.config.Engine, call: call, version: t.message.version}
	defer r.zeroize()
	if t.item.critical {
		return unsupported("message extensions are not supported; omit the extension or its Criticality Indicator")
	}
	if h.config.Now().Sub(t.message.started) > maxBatchTime {
		return failure(fault.TooLarge, kmip.ResultReasonGeneralFailure,
			"the operation was not run because the batch took more than %.0f seconds; send smaller batches", maxBatchTime.Seconds())
	}
	// Do not write if the client could not learn the result.
	if t.message.size()+t.operation.responseSize > t.message.responseSize {
		return t.message.errTooLarge()
	}
	payload, err := t.operation.serve(ctx, r)
	if err != nil {
		return err
	}
	if r.long {
		pacer := r.engine.Admission.NewListPacer(call)
		defer pacer.End()
		if err := pacer.Step(ctx); err != nil {
			return r.withhold(err)
		}
	}
	t.item.response = encode(r.version, kmip.TagResponsePayload, payload, r.responseSizeHint())
	if t.message.size() > t.message.responseSize {
		return t.message.errTooLarge()
	}
	return nil
}

func (m *message) errTooLarge() error {
	return failure(fault.TooLarge, kmip.ResultReasonResponseTooLarge, "the response would exceed %d bytes; request "+
		"fewer items, or raise the Maximum Response Size up to %d", m.responseSize, MaxResponseSize)
}

// request is the context of one operation.
type request struct {
	*task

	config  *Config
	engine  *engine.Engine
	call    *usecase.Call
	version kmip.ProtocolVersion
	secrets [][]byte
	long    bool // the response is a long list, which is encoded in a turn of the list queue
}

// withhold returns the quota error for a result that the engine has already audited, and has the rejection audited too.
func (r *request) withhold(err error) error {
	r.call.Receipt = audit.Receipt{}
	return err
}

// secret registers key material or plaintext, which is zeroized once the response is encoded.
func (r *request) secret(b []byte) []byte {
	r.secrets = append(r.secrets, b)
	return b
}

func (r *request) zeroize() {
	for _, b := range r.secrets {
		clear(b)
	}
}

// responseSizeHint returns a size that suffices for a response with the request's secrets.
func (r *request) responseSizeHint() int {
	size := 320
	for _, b := range r.secrets {
		size += len(b)
	}
	return size
}

// objectID returns id, or the ID placeholder if id is empty.
func objectID(ctx context.Context, id string) (string, error) {
	id, err := kmipserver.GetIdOrPlaceholder(ctx, id)
	if err != nil {
		return "", failure(fault.NotFound, kmip.ResultReasonItemNotFound, "the request has no Unique Identifier, and no "+
			"earlier operation in the batch created or located exactly one object")
	}
	return id, nil
}
