package vault

import (
	"errors"
	"net/http"
	"regexp"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/service/secrets"
)

// noErrors is the body of a 404 response for a resource that does not exist. Clients take a 404 response with a message
// for a wrong path.
const noErrors = `{"errors":[]}`

// statusError overrides the HTTP status of an error.
type statusError struct {
	error
	status int
}

func (e *statusError) Unwrap() error { return e.error }

// WithStatus returns an error that is reported with the given status and always with its message.
func WithStatus(status int, err error) error { return &statusError{err, status} }

// AppendError appends the response body for an error and returns it with the HTTP status. The action is that of the
// request's route. Metrics, logs and audit records use the error's kind, not this status.
func AppendError(out []byte, q *http.Request, action rbac.Action, err error) (body []byte, status int) {
	p := problem.Of(err)
	method := methodOf(q)
	reads := method == http.MethodGet || method == MethodList
	switch override, ok := errors.AsType[*statusError](err); {
	case errors.Is(err, ErrDisabled) && !reads: // this may be a KV write
		status = http.StatusServiceUnavailable
	case ok:
		status = override.status
	case p.Status == http.StatusUnauthorized:
		status = http.StatusForbidden
	case action == rbac.WriteSecret, action == rbac.DeleteSecret, action == rbac.DestroySecret:
		status = failedWriteStatus(q, &p, err)
	case p.Status == http.StatusNotFound && reads:
		return append(out, noErrors...), p.Status
	case p.Status == http.StatusNotFound, p.Status == http.StatusConflict:
		status = http.StatusBadRequest
	default:
		status = p.Status
	}
	if status < http.StatusInternalServerError && status != http.StatusForbidden && mayBeCastellan(q, action, err) {
		status = http.StatusInternalServerError
	}
	out = codec.AppendQuoted(append(out, `{"errors":[`...), message(&p))
	if errors.Is(err, errKVPath) {
		out = codec.AppendQuoted(append(out, `],"warnings":[`...), warningKVPath)
	}
	return append(out, "]}"...), status
}

// castellanPath matches the paths that castellan chooses, which end in a random UUID without hyphens.
var castellanPath = regexp.MustCompile(`/[0-9a-f]{12}4[0-9a-f]{3}[89ab][0-9a-f]{15}$`)

// mayBeCastellan reports whether a failed request could be castellan storing or deleting a key, perhaps at the wrong
// mount. It would take Vault's status for success and lose the key. No header identifies castellan, and it never sends
// a check-and-set version.
func mayBeCastellan(q *http.Request, action rbac.Action, err error) bool {
	return (q.Method == http.MethodPost || q.Method == http.MethodDelete) &&
		(action == rbac.WriteSecret || action == rbac.Request) &&
		!errors.Is(err, secrets.ErrCAS) && castellanPath.MatchString(q.URL.Path)
}

// failedWriteStatus returns the status for a KV write or deletion that failed. OpenStack's castellan takes every status
// except 403, 408, 412, 500, 503 and 504 for success, so 400 is reserved for mistakes that Vault also reports with it.
// Everything else is a storage failure to the client.
func failedWriteStatus(q *http.Request, p *wire.Problem, err error) int {
	switch {
	case p.Status == http.StatusForbidden:
		return p.Status
	case p.Status == http.StatusTooManyRequests, p.Status == http.StatusServiceUnavailable:
		return http.StatusServiceUnavailable
	case errors.Is(err, errCAS), errors.Is(err, secrets.ErrCAS), errors.Is(err, secrets.ErrCASRequired):
		return http.StatusBadRequest
	case p.Status != http.StatusBadRequest, len(p.Errors) == 0, errors.Is(err, errPatchDepth):
		return http.StatusInternalServerError
	case p.Errors[0].Field == "path" && !strings.HasSuffix(q.URL.Path, "/"): // Vault allows more paths
		return http.StatusInternalServerError
	default:
		return http.StatusBadRequest
	}
}

// message returns a problem as one line. Clients recognize the phrases "permission denied" and "invalid token".
func message(p *wire.Problem) string {
	text := p.Detail
	if text == "" {
		text = p.Title
	}
	if len(p.Errors) > 0 {
		fields := make([]string, len(p.Errors))
		for i, f := range p.Errors {
			fields[i] = f.Field + " " + f.Detail
		}
		text += ": " + strings.Join(fields, "; ")
	}
	switch {
	case p.Status == http.StatusUnauthorized:
		return "permission denied: invalid token: " + text
	case p.Status == http.StatusForbidden && !strings.HasPrefix(text, "permission denied"):
		return "permission denied: " + text
	default:
		return text
	}
}
