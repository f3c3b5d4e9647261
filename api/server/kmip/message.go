package kmip

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"
)

// Message limits. The transport limits the size of requests.
const (
	MaxBatchItems   = 256
	MaxResponseSize = 8 << 20

	maxEchoSize  = 256         // of a batch item ID or a correlation value
	maxBatchTime = time.Minute // after which no further item of a batch starts
)

// versions lists the supported protocol versions in order of preference.
var (
	versions      = []kmip.ProtocolVersion{kmip.V1_4, kmip.V1_3, kmip.V1_2, kmip.V1_1, kmip.V1_0}
	latestVersion = kmip.V1_4
)

func atLeast(version, first kmip.ProtocolVersion) bool {
	return ttlv.CompareVersions(version, first) >= 0
}

// message is a request message whose payloads are still encoded. Credentials in its header are never decoded, because
// the certificate identifies the client. The Asynchronous Indicator is ignored: it only permits an asynchronous response.
type message struct {
	version      kmip.ProtocolVersion
	correlation  []byte
	continuation kmip.BatchErrorContinuationOption
	responseSize int // limit
	started      time.Time
	items        []batchItem
}

// batchItem is one operation of a message and its result.
type batchItem struct {
	operation kmip.Operation
	id        []byte
	request   item
	critical  bool // it has a critical message extension

	response []byte            // encoded payload; may contain key material
	reason   kmip.ResultReason // 0 on success
	text     string
}

// parseMessage splits a request into its batch items. It accepts any input. Even if it returns an error, the message
// has everything that the response can echo, and at least one item.
func parseMessage(request []byte) (*message, error) {
	root, whole := firstItem(request)
	header := root.field(kmip.TagRequestHeader)
	version := header.field(kmip.TagProtocolVersion)
	m := &message{
		version: kmip.ProtocolVersion{
			ProtocolVersionMajor: int32(version.field(kmip.TagProtocolVersionMajor).number()), // #nosec G115 -- signed in TTLV
			ProtocolVersionMinor: int32(version.field(kmip.TagProtocolVersionMinor).number()), // #nosec G115 -- signed in TTLV
		},
		continuation: kmip.BatchErrorContinuationOption(header.field(kmip.TagBatchErrorContinuationOption).number()),
		responseSize: MaxResponseSize,
	}
	if limit := header.field(kmip.TagMaximumResponseSize).number(); limit > 0 {
		m.responseSize = int(min(limit, MaxResponseSize))
	}
	if m.continuation == 0 {
		m.continuation = kmip.BatchErrorContinuationOptionStop
	}
	longEcho := false
	echo := func(it item) []byte {
		if len(it.value) > maxEchoSize {
			longEcho = true
			return nil
		}
		return it.value
	}
	if atLeast(m.version, kmip.V1_4) {
		m.correlation = echo(header.field(kmip.TagClientCorrelationValue))
	}
	count := 0
	for it := range root.fields() {
		if it.tag != kmip.TagBatchItem {
			continue
		}
		if count++; count <= MaxBatchItems {
			m.items = append(m.items, batchItem{
				operation: kmip.Operation(it.field(kmip.TagOperation).number()),
				id:        echo(it.field(kmip.TagUniqueBatchItemID)),
				request:   it.field(kmip.TagRequestPayload),
				critical:  !it.field(kmip.TagMessageExtension).field(kmip.TagCriticalityIndicator).zero(),
			})
		}
	}

	var err error
	switch declared := header.field(kmip.TagBatchCount).number(); {
	case !whole || root.tag != kmip.TagRequestMessage || version.tag == 0 || count == 0:
		err = invalidMessage("the message is not a KMIP request; send a TTLV request message with a header and at " +
			"least one batch item")
	case !slices.Contains(versions, m.version):
		err = invalidMessage("KMIP %s is not supported; configure the client to use a version from 1.0 to 1.4", m.version)
	case count > MaxBatchItems:
		err = invalidMessage("the batch has %d items; send at most %d in one message", count, MaxBatchItems)
	case int64(declared) != int64(count):
		err = invalidMessage("the Batch Count is %d, but the message has %d batch items", declared, count)
	case longEcho:
		err = invalidMessage("a Unique Batch Item ID or Client Correlation Value is longer than %d bytes", maxEchoSize)
	case m.continuation != kmip.BatchErrorContinuationOptionStop && m.continuation != kmip.BatchErrorContinuationOptionContinue:
		err = unsupported("the Batch Error Continuation Option %s is not supported; use Stop or Continue",
			enumName(m.continuation))
	}
	if count == 0 {
		m.items = make([]batchItem, 1)
	}
	if m.version.ProtocolVersionMajor < 1 {
		m.version = kmip.V1_0
	}
	return m, err
}

// fail sets the result of every item to err.
func (m *message) fail(err error) {
	reason, text := reasonOf(err, m.version), textOf(err)
	for i := range m.items {
		m.items[i].reason, m.items[i].text = reason, text
	}
}

// size returns the size of the response with the results so far.
func (m *message) size() int {
	const messageOverhead, itemOverhead = 88, 40
	optional := func(length int) int {
		if length == 0 {
			return 0
		}
		return itemHeaderSize + padded(length)
	}
	size := messageOverhead + optional(len(m.correlation))
	for i := range m.items {
		it := &m.items[i]
		size += itemOverhead + optional(len(it.id)) + len(it.response)
		if it.reason != 0 {
			size += optional(4) + optional(len(it.text))
		}
	}
	return size
}

// appendResponse appends the response message, and zeroizes the payloads that it has copied.
func (m *message) appendResponse(out []byte, now time.Time) []byte {
	return appendStructure(slices.Grow(out, m.size()), kmip.TagResponseMessage, func(out []byte) []byte {
		out = appendStructure(out, kmip.TagResponseHeader, func(out []byte) []byte {
			out = appendStructure(out, kmip.TagProtocolVersion, func(out []byte) []byte {
				out = appendNumber(out, kmip.TagProtocolVersionMajor, ttlv.TypeInteger, m.version.ProtocolVersionMajor)
				return appendNumber(out, kmip.TagProtocolVersionMinor, ttlv.TypeInteger, m.version.ProtocolVersionMinor)
			})
			out = appendHeader(out, kmip.TagTimeStamp, ttlv.TypeDateTime, 8)
			out = binary.BigEndian.AppendUint64(out, uint64(now.Unix())) // #nosec G115 -- signed in TTLV
			if len(m.correlation) > 0 {
				out = appendItem(out, kmip.TagClientCorrelationValue, ttlv.TypeTextString, m.correlation)
			}
			return appendNumber(out, kmip.TagBatchCount, ttlv.TypeInteger, len(m.items))
		})
		for i := range m.items {
			out = appendStructure(out, kmip.TagBatchItem, m.items[i].appendResult)
			clear(m.items[i].response)
		}
		return out
	})
}

func (it *batchItem) appendResult(out []byte) []byte {
	if it.operation != 0 { // clients cannot decode the operation 0
		out = appendNumber(out, kmip.TagOperation, ttlv.TypeEnumeration, it.operation)
	}
	if len(it.id) > 0 {
		out = appendItem(out, kmip.TagUniqueBatchItemID, ttlv.TypeByteString, it.id)
	}
	if it.reason == 0 {
		out = appendNumber(out, kmip.TagResultStatus, ttlv.TypeEnumeration, kmip.ResultStatusSuccess)
		return append(out, it.response...)
	}
	out = appendNumber(out, kmip.TagResultStatus, ttlv.TypeEnumeration, kmip.ResultStatusOperationFailed)
	out = appendNumber(out, kmip.TagResultReason, ttlv.TypeEnumeration, it.reason)
	return append(appendItem(out, kmip.TagResultMessage, ttlv.TypeTextString, it.text), it.response...)
}
