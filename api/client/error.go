package client

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"cryptoserve/api/wire"
)

// ProblemType is the media type of an error answer, RFC 9457 section 3.
const ProblemType = "application/problem+json"

// maxDetailBytes bounds what an Error keeps of a text that the server chose.
const maxDetailBytes = 1024

// ErrAnswer marks an answer that is not what the API promises: a wrong media type, bad JSON, or more bytes than allowed.
var ErrAnswer = errors.New("the answer is not one of the CryptoServe API")

var errBatchLength = fmt.Errorf("client: %w: it has not one result for each item", ErrAnswer)

// Error is a request that the server refused or could not serve.
type Error struct {
	Status    int    // HTTP status, never 200
	Code      string // stable name of the kind of problem, such as "forbidden"; empty if the answer was no problem document
	Title     string // the kind of problem in words
	Detail    string // what was wrong with this request
	State     string // life-cycle state of the node, such as "operational"
	RequestID string // the id under which the server logged and audited the request
	Retryable bool   // the same request may succeed later
	Fields    []wire.ProblemField
	// RetryAfter is how long the server asked to wait before the next try; 0 when it did not say.
	RetryAfter time.Duration
	// Plan is what an act about an incident would do by now, when it was refused because that is not what the caller had seen.
	Plan *wire.IncidentPlan
	// ActPlan is the same for an act with the plan of WithPlan.
	ActPlan *wire.ActPlan

	// credential is the SHA-256 of what a request authenticated with that was refused for it.
	credential [sha256.Size]byte
}

// withRejectedCredential notes in an error which credential was refused.
func withRejectedCredential(err error, req *http.Request) error {
	if apiErr, ok := errors.AsType[*Error](err); ok && apiErr.Status == http.StatusUnauthorized {
		apiErr.credential = credentialDigest(req.Header.Get("Authorization"))
	}
	return err
}

func credentialDigest(authorization string) [sha256.Size]byte {
	return sha256.Sum256([]byte(authorization))
}

// Error gives one line: title or status, code, detail, bad fields and request id.
func (e *Error) Error() string {
	var b strings.Builder
	switch {
	case e.Detail != "":
		b.WriteString(e.Detail)
	case e.Title != "":
		b.WriteString(e.Title)
	default:
		b.WriteString(strings.ToLower(http.StatusText(e.Status)))
	}
	for i, f := range e.Fields {
		sep := "; "
		if i == 0 {
			sep = ": "
		}
		fmt.Fprintf(&b, "%s%s: %s", sep, f.Field, f.Detail)
	}
	b.WriteString(" (")
	if e.Code != "" {
		b.WriteString(e.Code + ", ")
	}
	b.WriteString("HTTP " + strconv.Itoa(e.Status))
	if e.RequestID != "" {
		b.WriteString(", request " + e.RequestID)
	}
	b.WriteByte(')')
	return b.String()
}

// ConnectError is a server that could not be reached, or a connection that broke before the answer was complete.
type ConnectError struct {
	Server string // base URL
	// Sent means that the request may have reached the server: it may or may not have been carried out.
	Sent bool
	Err  error
}

func (e *ConnectError) Error() string {
	if e.Sent {
		return fmt.Sprintf("the connection to %s broke before the answer was complete: %v", e.Server, e.Err)
	}
	return fmt.Sprintf("cannot reach %s: %v", e.Server, e.Err)
}

func (e *ConnectError) Unwrap() error { return e.Err }

// parseProblem converts an error response to an Error. One that is not a problem document, such as that of a proxy,
// yields an Error with only its status, which is retryable for 502, 503 and 504.
func parseProblem(status int, header http.Header, body []byte, now time.Time) *Error {
	e := &Error{
		Status:     status,
		RequestID:  sanitize(header.Get(requestIDHeader)),
		RetryAfter: retryAfter(header.Get("Retry-After"), now),
	}
	var p wire.Problem
	if media, _, _ := mime.ParseMediaType(header.Get("Content-Type")); media != ProblemType || json.Unmarshal(body, &p) != nil {
		switch status {
		case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			e.Retryable = true
		}
		return e
	}
	e.Code, e.Title, e.Detail, e.State = sanitize(p.Code), sanitize(p.Title), sanitize(p.Detail), sanitize(p.State)
	e.Retryable, e.Plan, e.ActPlan = p.Retryable, p.Plan, p.ActPlan
	if p.RequestID != "" {
		e.RequestID = sanitize(p.RequestID)
	}
	for _, f := range p.Errors {
		e.Fields = append(e.Fields, wire.ProblemField{Field: sanitize(f.Field), Detail: sanitize(f.Detail)})
	}
	return e
}

// sanitize truncates a text from the server and removes control characters.
func sanitize(s string) string {
	if len(s) > maxDetailBytes {
		s = s[:maxDetailBytes]
	}
	return strings.Map(func(r rune) rune {
		if r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, s)
}

// retryAfter reads both forms of Retry-After: seconds or an HTTP date. Anything else counts as absent.
func retryAfter(value string, now time.Time) time.Duration {
	if value == "" {
		return 0
	}
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}
