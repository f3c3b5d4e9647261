package hsm

import (
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/subprocess"
)

// errorClass groups CKR codes by the recovery that they require.
type errorClass uint8

const (
	classNone        errorClass = iota // not a PKCS#11 error
	classRequest                       // invalid or forbidden call; the HSM is healthy
	classSession                       // session lost or unusable: replace it and retry once
	classObject                        // invalid object handle: run a health check
	classUnspecific                    // unknown cause: run a health check
	classUnavailable                   // HSM, module or login lost: reconnect
	classPIN                           // PIN rejected: never retry it
)

// ckrInfo holds the name of a PKCS#11 return code (CKR code), its errorClass and the fault.Kind that is reported to
// callers.
type ckrInfo struct {
	name  string
	class errorClass
	kind  fault.Kind
}

const (
	unavailable = fault.HSMUnavailable
	internal    = fault.Internal
)

// ckrTable covers every PKCS#11 v3.2 code except CKR_OK. Vendor-defined codes are treated as classUnspecific.
var ckrTable = map[pkcs11.Error]ckrInfo{
	pkcs11.CKR_CANCEL:                           {"CKR_CANCEL", classRequest, unavailable},
	pkcs11.CKR_HOST_MEMORY:                      {"CKR_HOST_MEMORY", classUnspecific, unavailable},
	pkcs11.CKR_SLOT_ID_INVALID:                  {"CKR_SLOT_ID_INVALID", classUnavailable, unavailable},
	pkcs11.CKR_GENERAL_ERROR:                    {"CKR_GENERAL_ERROR", classUnspecific, unavailable},
	pkcs11.CKR_FUNCTION_FAILED:                  {"CKR_FUNCTION_FAILED", classUnspecific, unavailable},
	pkcs11.CKR_ARGUMENTS_BAD:                    {"CKR_ARGUMENTS_BAD", classRequest, internal},
	pkcs11.CKR_NO_EVENT:                         {"CKR_NO_EVENT", classRequest, internal},
	pkcs11.CKR_NEED_TO_CREATE_THREADS:           {"CKR_NEED_TO_CREATE_THREADS", classRequest, internal},
	pkcs11.CKR_CANT_LOCK:                        {"CKR_CANT_LOCK", classRequest, internal},
	pkcs11.CKR_ATTRIBUTE_READ_ONLY:              {"CKR_ATTRIBUTE_READ_ONLY", classRequest, fault.Forbidden},
	pkcs11.CKR_ATTRIBUTE_SENSITIVE:              {"CKR_ATTRIBUTE_SENSITIVE", classRequest, fault.Forbidden},
	pkcs11.CKR_ATTRIBUTE_TYPE_INVALID:           {"CKR_ATTRIBUTE_TYPE_INVALID", classRequest, internal},
	pkcs11.CKR_ATTRIBUTE_VALUE_INVALID:          {"CKR_ATTRIBUTE_VALUE_INVALID", classRequest, internal},
	pkcs11.CKR_ACTION_PROHIBITED:                {"CKR_ACTION_PROHIBITED", classRequest, fault.Forbidden},
	pkcs11.CKR_DATA_INVALID:                     {"CKR_DATA_INVALID", classRequest, internal},
	pkcs11.CKR_DATA_LEN_RANGE:                   {"CKR_DATA_LEN_RANGE", classRequest, internal},
	pkcs11.CKR_DEVICE_ERROR:                     {"CKR_DEVICE_ERROR", classUnspecific, unavailable},
	pkcs11.CKR_DEVICE_MEMORY:                    {"CKR_DEVICE_MEMORY", classUnspecific, unavailable},
	pkcs11.CKR_DEVICE_REMOVED:                   {"CKR_DEVICE_REMOVED", classUnavailable, unavailable},
	pkcs11.CKR_ENCRYPTED_DATA_INVALID:           {"CKR_ENCRYPTED_DATA_INVALID", classRequest, fault.DecryptFailed},
	pkcs11.CKR_ENCRYPTED_DATA_LEN_RANGE:         {"CKR_ENCRYPTED_DATA_LEN_RANGE", classRequest, fault.DecryptFailed},
	pkcs11.CKR_FUNCTION_CANCELED:                {"CKR_FUNCTION_CANCELED", classRequest, unavailable},
	pkcs11.CKR_FUNCTION_NOT_PARALLEL:            {"CKR_FUNCTION_NOT_PARALLEL", classRequest, internal},
	pkcs11.CKR_FUNCTION_NOT_SUPPORTED:           {"CKR_FUNCTION_NOT_SUPPORTED", classRequest, internal},
	pkcs11.CKR_KEY_HANDLE_INVALID:               {"CKR_KEY_HANDLE_INVALID", classObject, unavailable},
	pkcs11.CKR_KEY_SIZE_RANGE:                   {"CKR_KEY_SIZE_RANGE", classRequest, internal},
	pkcs11.CKR_KEY_TYPE_INCONSISTENT:            {"CKR_KEY_TYPE_INCONSISTENT", classRequest, internal},
	pkcs11.CKR_KEY_NOT_NEEDED:                   {"CKR_KEY_NOT_NEEDED", classRequest, internal},
	pkcs11.CKR_KEY_CHANGED:                      {"CKR_KEY_CHANGED", classRequest, internal},
	pkcs11.CKR_KEY_NEEDED:                       {"CKR_KEY_NEEDED", classRequest, internal},
	pkcs11.CKR_KEY_INDIGESTIBLE:                 {"CKR_KEY_INDIGESTIBLE", classRequest, internal},
	pkcs11.CKR_KEY_FUNCTION_NOT_PERMITTED:       {"CKR_KEY_FUNCTION_NOT_PERMITTED", classRequest, fault.Forbidden},
	pkcs11.CKR_KEY_NOT_WRAPPABLE:                {"CKR_KEY_NOT_WRAPPABLE", classRequest, fault.Forbidden},
	pkcs11.CKR_KEY_UNEXTRACTABLE:                {"CKR_KEY_UNEXTRACTABLE", classRequest, fault.Forbidden},
	pkcs11.CKR_MECHANISM_INVALID:                {"CKR_MECHANISM_INVALID", classRequest, internal},
	pkcs11.CKR_MECHANISM_PARAM_INVALID:          {"CKR_MECHANISM_PARAM_INVALID", classRequest, internal},
	pkcs11.CKR_OBJECT_HANDLE_INVALID:            {"CKR_OBJECT_HANDLE_INVALID", classObject, unavailable},
	pkcs11.CKR_OPERATION_ACTIVE:                 {"CKR_OPERATION_ACTIVE", classSession, unavailable},
	pkcs11.CKR_OPERATION_NOT_INITIALIZED:        {"CKR_OPERATION_NOT_INITIALIZED", classSession, unavailable},
	pkcs11.CKR_PIN_INCORRECT:                    {"CKR_PIN_INCORRECT", classPIN, unavailable},
	pkcs11.CKR_PIN_INVALID:                      {"CKR_PIN_INVALID", classPIN, unavailable},
	pkcs11.CKR_PIN_LEN_RANGE:                    {"CKR_PIN_LEN_RANGE", classPIN, unavailable},
	pkcs11.CKR_PIN_EXPIRED:                      {"CKR_PIN_EXPIRED", classPIN, unavailable},
	pkcs11.CKR_PIN_LOCKED:                       {"CKR_PIN_LOCKED", classPIN, unavailable},
	pkcs11.CKR_SESSION_CLOSED:                   {"CKR_SESSION_CLOSED", classSession, unavailable},
	pkcs11.CKR_SESSION_COUNT:                    {"CKR_SESSION_COUNT", classUnspecific, unavailable},
	pkcs11.CKR_SESSION_HANDLE_INVALID:           {"CKR_SESSION_HANDLE_INVALID", classSession, unavailable},
	pkcs11.CKR_SESSION_PARALLEL_NOT_SUPPORTED:   {"CKR_SESSION_PARALLEL_NOT_SUPPORTED", classRequest, internal},
	pkcs11.CKR_SESSION_READ_ONLY:                {"CKR_SESSION_READ_ONLY", classRequest, internal},
	pkcs11.CKR_SESSION_EXISTS:                   {"CKR_SESSION_EXISTS", classRequest, internal},
	pkcs11.CKR_SESSION_READ_ONLY_EXISTS:         {"CKR_SESSION_READ_ONLY_EXISTS", classRequest, internal},
	pkcs11.CKR_SESSION_READ_WRITE_SO_EXISTS:     {"CKR_SESSION_READ_WRITE_SO_EXISTS", classRequest, internal},
	pkcs11.CKR_SIGNATURE_INVALID:                {"CKR_SIGNATURE_INVALID", classRequest, fault.DecryptFailed},
	pkcs11.CKR_SIGNATURE_LEN_RANGE:              {"CKR_SIGNATURE_LEN_RANGE", classRequest, fault.DecryptFailed},
	pkcs11.CKR_TEMPLATE_INCOMPLETE:              {"CKR_TEMPLATE_INCOMPLETE", classRequest, internal},
	pkcs11.CKR_TEMPLATE_INCONSISTENT:            {"CKR_TEMPLATE_INCONSISTENT", classRequest, fault.Forbidden},
	pkcs11.CKR_TOKEN_NOT_PRESENT:                {"CKR_TOKEN_NOT_PRESENT", classUnavailable, unavailable},
	pkcs11.CKR_TOKEN_NOT_RECOGNIZED:             {"CKR_TOKEN_NOT_RECOGNIZED", classUnavailable, unavailable},
	pkcs11.CKR_TOKEN_WRITE_PROTECTED:            {"CKR_TOKEN_WRITE_PROTECTED", classRequest, internal},
	pkcs11.CKR_UNWRAPPING_KEY_HANDLE_INVALID:    {"CKR_UNWRAPPING_KEY_HANDLE_INVALID", classObject, unavailable},
	pkcs11.CKR_UNWRAPPING_KEY_SIZE_RANGE:        {"CKR_UNWRAPPING_KEY_SIZE_RANGE", classRequest, internal},
	pkcs11.CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT: {"CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT", classRequest, internal},
	pkcs11.CKR_USER_ALREADY_LOGGED_IN:           {"CKR_USER_ALREADY_LOGGED_IN", classRequest, internal},
	pkcs11.CKR_USER_NOT_LOGGED_IN:               {"CKR_USER_NOT_LOGGED_IN", classUnavailable, unavailable},
	pkcs11.CKR_USER_PIN_NOT_INITIALIZED:         {"CKR_USER_PIN_NOT_INITIALIZED", classPIN, unavailable},
	pkcs11.CKR_USER_TYPE_INVALID:                {"CKR_USER_TYPE_INVALID", classRequest, internal},
	pkcs11.CKR_USER_ANOTHER_ALREADY_LOGGED_IN:   {"CKR_USER_ANOTHER_ALREADY_LOGGED_IN", classRequest, internal},
	pkcs11.CKR_USER_TOO_MANY_TYPES:              {"CKR_USER_TOO_MANY_TYPES", classRequest, internal},
	pkcs11.CKR_WRAPPED_KEY_INVALID:              {"CKR_WRAPPED_KEY_INVALID", classRequest, fault.DecryptFailed},
	pkcs11.CKR_WRAPPED_KEY_LEN_RANGE:            {"CKR_WRAPPED_KEY_LEN_RANGE", classRequest, fault.DecryptFailed},
	pkcs11.CKR_WRAPPING_KEY_HANDLE_INVALID:      {"CKR_WRAPPING_KEY_HANDLE_INVALID", classObject, unavailable},
	pkcs11.CKR_WRAPPING_KEY_SIZE_RANGE:          {"CKR_WRAPPING_KEY_SIZE_RANGE", classRequest, internal},
	pkcs11.CKR_WRAPPING_KEY_TYPE_INCONSISTENT:   {"CKR_WRAPPING_KEY_TYPE_INCONSISTENT", classRequest, internal},
	pkcs11.CKR_RANDOM_SEED_NOT_SUPPORTED:        {"CKR_RANDOM_SEED_NOT_SUPPORTED", classRequest, internal},
	pkcs11.CKR_RANDOM_NO_RNG:                    {"CKR_RANDOM_NO_RNG", classRequest, internal},
	pkcs11.CKR_DOMAIN_PARAMS_INVALID:            {"CKR_DOMAIN_PARAMS_INVALID", classRequest, internal},
	pkcs11.CKR_CURVE_NOT_SUPPORTED:              {"CKR_CURVE_NOT_SUPPORTED", classRequest, internal},
	pkcs11.CKR_BUFFER_TOO_SMALL:                 {"CKR_BUFFER_TOO_SMALL", classRequest, internal},
	pkcs11.CKR_SAVED_STATE_INVALID:              {"CKR_SAVED_STATE_INVALID", classRequest, internal},
	pkcs11.CKR_INFORMATION_SENSITIVE:            {"CKR_INFORMATION_SENSITIVE", classRequest, fault.Forbidden},
	pkcs11.CKR_STATE_UNSAVEABLE:                 {"CKR_STATE_UNSAVEABLE", classRequest, internal},
	pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED:         {"CKR_CRYPTOKI_NOT_INITIALIZED", classUnavailable, unavailable},
	pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED:     {"CKR_CRYPTOKI_ALREADY_INITIALIZED", classRequest, fault.Conflict},
	pkcs11.CKR_MUTEX_BAD:                        {"CKR_MUTEX_BAD", classUnspecific, unavailable},
	pkcs11.CKR_MUTEX_NOT_LOCKED:                 {"CKR_MUTEX_NOT_LOCKED", classUnspecific, unavailable},
	pkcs11.CKR_NEW_PIN_MODE:                     {"CKR_NEW_PIN_MODE", classPIN, unavailable},
	pkcs11.CKR_NEXT_OTP:                         {"CKR_NEXT_OTP", classPIN, unavailable},
	pkcs11.CKR_EXCEEDED_MAX_ITERATIONS:          {"CKR_EXCEEDED_MAX_ITERATIONS", classRequest, internal},
	pkcs11.CKR_FIPS_SELF_TEST_FAILED:            {"CKR_FIPS_SELF_TEST_FAILED", classUnavailable, unavailable},
	pkcs11.CKR_LIBRARY_LOAD_FAILED:              {"CKR_LIBRARY_LOAD_FAILED", classUnavailable, unavailable},
	pkcs11.CKR_PIN_TOO_WEAK:                     {"CKR_PIN_TOO_WEAK", classPIN, unavailable},
	pkcs11.CKR_PUBLIC_KEY_INVALID:               {"CKR_PUBLIC_KEY_INVALID", classRequest, internal},
	pkcs11.CKR_FUNCTION_REJECTED:                {"CKR_FUNCTION_REJECTED", classRequest, fault.Forbidden},

	0x042: {"CKR_AEAD_DECRYPT_FAILED", classRequest, fault.DecryptFailed},
	0x201: {"CKR_TOKEN_RESOURCE_EXCEEDED", classUnspecific, unavailable},
	0x202: {"CKR_OPERATION_CANCEL_FAILED", classSession, unavailable},
	0x203: {"CKR_KEY_EXHAUSTED", classRequest, fault.Forbidden},
	0x204: {"CKR_PENDING", classSession, unavailable},
	0x205: {"CKR_SESSION_ASYNC_NOT_SUPPORTED", classRequest, internal},
	0x206: {"CKR_SEED_RANDOM_REQUIRED", classRequest, internal},
	0x207: {"CKR_OPERATION_NOT_VALIDATED", classRequest, fault.Forbidden},
	0x208: {"CKR_TOKEN_NOT_INITIALIZED", classUnavailable, unavailable},
	0x209: {"CKR_PARAMETER_SET_NOT_SUPPORTED", classRequest, internal},
}

const tokenResourceExceeded = 0x201

// outOfResources reports whether a call failed because the HSM or its library is full.
func outOfResources(err error) bool {
	switch code, _, _ := lookUpCKR(err); code {
	case pkcs11.CKR_DEVICE_MEMORY, pkcs11.CKR_HOST_MEMORY, pkcs11.CKR_SESSION_COUNT, tokenResourceExceeded:
		return true
	default:
		return false
	}
}

// isRefusal reports whether the HSM may answer the same call with the same error every time. That includes the generic
// codes, which many modules return for what they do not support.
func isRefusal(err error) bool {
	code, row, _ := lookUpCKR(err)
	if row.class == classUnspecific {
		return code != pkcs11.CKR_DEVICE_ERROR && !outOfResources(err)
	}
	return row.class == classRequest && row.kind != unavailable
}

// lookUpCKR returns the CKR code in err's chain and its table entry.
func lookUpCKR(err error) (code pkcs11.Error, row ckrInfo, ok bool) {
	if !errors.As(err, &code) {
		return 0, ckrInfo{class: classNone, kind: internal}, false
	}
	row, ok = ckrTable[code]
	if !ok {
		row = ckrInfo{fmt.Sprintf("vendor-defined CKR code 0x%X", uint(code)), classUnspecific, unavailable}
	}
	return code, row, true
}

func classOf(err error) errorClass {
	_, row, _ := lookUpCKR(err)
	return row.class
}

// publicDetails holds the messages shown to API callers. They reveal the fault kind but not the CKR code.
var publicDetails = map[fault.Kind]string{
	fault.HSMUnavailable: "the HSM is unavailable; retry later",
	fault.Forbidden:      "the HSM does not permit this operation with this key",
	fault.DecryptFailed:  "the HSM rejected the input",
	fault.Conflict:       "the PKCS#11 module is already in use in this process",
	fault.Internal:       "the HSM rejected the call",
}

// publicDetail returns the message that API callers see for a PKCS#11 error.
func publicDetail(err error) string {
	_, row, _ := lookUpCKR(err)
	if row.kind == unavailable && isRefusal(err) {
		return "the HSM failed the operation; if this persists, an operator must check the node's log"
	}
	return publicDetails[row.kind]
}

// toFault converts a PKCS#11 error to a *fault.Error whose cause names the CKR code. If err is already a *fault.Error,
// it is returned unchanged. Any other error without a CKR code gets the kind fault.Internal.
func toFault(op string, err error) error {
	var f *fault.Error
	if err == nil || errors.As(err, &f) {
		return err
	}
	_, row, ok := lookUpCKR(err)
	if !ok {
		return fault.Wrap(internal, op, "", err)
	}
	return fault.Wrap(row.kind, op, publicDetail(err), &ckrError{row.name, err})
}

// operatorError returns err as a *fault.Error whose detail names the failed step and its cause, including the CKR code.
// Use it only for operations that an operator starts. Other API callers must see only the generic messages in
// publicDetails.
func operatorError(op, step string, err error) *fault.Error {
	explained, _ := errors.AsType[*fault.Error](Explain(toFault(op, err)))
	if explained.Detail != "" {
		step += ": " + explained.Detail
	}
	return fault.Wrap(explained.Kind, op, step, explainedError{err})
}

// Explain adds the failed PKCS#11 call, the attribute, the return code and any remedy to err's detail message, unless
// the message already has them. The result is meant for operators.
func Explain(err error) error {
	f, isFault := errors.AsType[*fault.Error](err)
	call := failedCall(err)
	if !isFault || call == "" || errors.Is(err, ErrPIN) {
		return err
	}
	if _, done := f.Err.(explainedError); done { //nolint:errorlint // a deeper one concerns another detail
		return err
	}

	explained := *f
	explained.Err = explainedError{err}
	explained.Detail += " (" + call + ")"
	if _, generic := f.Err.(*ckrError); generic && advice(err) != "" { //nolint:errorlint // as above
		explained.Detail = describe(err)
	}
	if f.Kind == fault.Internal { // the API hides the detail of an internal error
		explained.Kind = fault.Conflict
	}
	return &explained
}

// explainedError is the cause of a fault whose detail names the failed call. It omits the message that this replaced.
type explainedError struct{ err error }

func (e explainedError) Unwrap() error { return e.err }

func (e explainedError) Error() string {
	if f, ok := e.err.(*fault.Error); ok && f.Err != nil { //nolint:errorlint // only the outermost message was replaced
		return f.Err.Error()
	}
	return e.err.Error()
}

// reason returns err as one line for an operator.
func reason(err error) string {
	if load, notLoaded := errors.AsType[*subprocess.LoadError](err); notLoaded {
		return load.Error()
	}

	if f, _ := errors.AsType[*fault.Error](Explain(toFault("", err))); f.Detail != "" {
		return f.Detail
	} else if f.Err != nil {
		err = f.Err
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// ckrError adds the name of the CKR code to a module error, because miekg/pkcs11 knows only some of the names.
type ckrError struct {
	name string
	err  error
}

func (c *ckrError) Error() string {
	if _, bare := c.err.(pkcs11.Error); bare { //nolint:errorlint // a wrapper has a message of its own
		return c.name
	}
	if _, named := errors.AsType[*callError](c.err); named {
		return c.err.Error()
	}
	return c.name + ": " + c.err.Error()
}
func (c *ckrError) Unwrap() error { return c.err }

// Sentinel errors for conditions that require operator action. They are returned wrapped in a fault.Error.
var (
	// ErrPIN means that the HSM rejected the PIN, or that login was skipped to avoid locking the PIN.
	ErrPIN = errors.New("the PIN cannot be used")
	// ErrNoToken means that no PKCS#11 token has the configured label.
	ErrNoToken = errors.New("PKCS#11 token not found")
	// ErrNotProvisioned means that the HSM lacks the appliance's keys.
	ErrNotProvisioned = errors.New("the HSM is not provisioned")
	// ErrOtherMaster means that the HSM's keys differ from the expected or previously loaded keys.
	ErrOtherMaster = errors.New("the HSM holds different keys than expected")
	// ErrClosed means that the Token was closed.
	ErrClosed = errors.New("the HSM connection is closed")
)
