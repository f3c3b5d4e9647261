package kmip

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/ovh/kmip-go"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/kmipobjects"
)

const (
	faultOp       = "kmip"
	maxResultText = 512
)

// reasonError is a fault with a specific result reason. The fault's kind appears in the audit log and the metrics.
type reasonError struct {
	error

	reason kmip.ResultReason
}

func (e reasonError) Unwrap() error { return e.error }

func failure(kind fault.Kind, reason kmip.ResultReason, format string, args ...any) error {
	return reasonError{fault.New(kind, faultOp, fmt.Sprintf(format, args...)), reason}
}

func invalidMessage(format string, args ...any) error {
	return failure(fault.Malformed, kmip.ResultReasonInvalidMessage, format, args...)
}

func invalidField(format string, args ...any) error {
	return failure(fault.Malformed, kmip.ResultReasonInvalidField, format, args...)
}

func unsupported(format string, args ...any) error {
	return failure(fault.Malformed, kmip.ResultReasonFeatureNotSupported, format, args...)
}

// kindReasons maps error kinds to result reasons. The others, such as an unavailable node, are a general failure.
var kindReasons = map[fault.Kind]kmip.ResultReason{
	fault.Malformed:            kmip.ResultReasonInvalidField,
	fault.TooLarge:             kmip.ResultReasonInvalidField,
	fault.Unauthenticated:      kmip.ResultReasonAuthenticationNotSuccessful,
	fault.Forbidden:            kmip.ResultReasonPermissionDenied,
	fault.KeyState:             kmip.ResultReasonPermissionDenied,
	fault.AlgorithmDisallowed:  kmip.ResultReasonPermissionDenied,
	fault.AlgorithmNotApproved: kmip.ResultReasonPermissionDenied,
	fault.NotFound:             kmip.ResultReasonItemNotFound,
	fault.DecryptFailed:        kmip.ResultReasonCryptographicFailure,
}

// reasonOf returns the result reason for an error. Only KMIP 1.4 has reasons for restricted keys.
func reasonOf(err error, version kmip.ProtocolVersion) kmip.ResultReason {
	switch e, specific := errors.AsType[reasonError](err); {
	case specific:
		return e.reason
	case errors.Is(err, kmipobjects.ErrDestroyed):
		return kmip.ResultReasonItemNotFound
	case errors.Is(err, kmipobjects.ErrNameTaken):
		return kmip.ResultReasonInvalidField
	case errors.Is(err, kmipobjects.ErrSensitive) && atLeast(version, kmip.V1_4):
		return kmip.ResultReasonSensitive
	case errors.Is(err, kmipobjects.ErrNotExtractable) && atLeast(version, kmip.V1_4):
		return kmip.ResultReasonNotExtractable
	default:
		return cmp.Or(kindReasons[fault.Of(err)], kmip.ResultReasonGeneralFailure)
	}
}

// textOf returns the result message for an error. It is printable ASCII, because PyKMIP cannot decode anything else.
func textOf(err error) string {
	p := problem.Of(err)
	text := cmp.Or(p.Detail, p.Title)
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Kind == fault.Unauthenticated {
		text = cmp.Or(e.Detail, p.Title) // the client holds the certificate's key, so it may learn the cause
	}
	for _, f := range p.Errors {
		text += ": " + f.Field + " " + f.Detail
	}
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
	return text[:min(len(text), maxResultText)]
}
