package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/engine/sys/userfile"
)

// Exit codes. Scripts depend on these values, so never change them.
const (
	exitOK       = 0
	exitError    = 1
	exitUsage    = 2
	exitDenied   = 3
	exitNotReady = 4
	exitConflict = 5
)

// usageError is an invalid command line.
type usageError struct {
	err     error
	command string // command whose help is suggested; empty means the root
}

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error {
	return &usageError{err: fmt.Errorf(format, args...)}
}

// hintError attaches a specific hint to an error, overriding the default hint for its type.
type hintError struct {
	err  error
	hint string
}

func (e *hintError) Error() string { return e.err.Error() }
func (e *hintError) Unwrap() error { return e.err }

// errNotReady means that the node is reachable but not serving requests.
var errNotReady = errors.New("the node does not serve")

// exitCode maps an error to the process exit code.
func exitCode(err error) int {
	var usage *usageError
	var problem *client.Error
	var connect *client.ConnectError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, client.ErrCut):
		return exitError
	case errors.As(err, &problem):
		switch problem.Status {
		case http.StatusUnauthorized, http.StatusForbidden:
			return exitDenied
		case http.StatusServiceUnavailable:
			return exitNotReady
		case http.StatusConflict:
			return exitConflict
		}
		return exitError
	case errors.As(err, &certificate):
		return exitError // the node is reachable, so retrying will not help
	case errors.As(err, &connect), errors.Is(err, errNotReady), errors.Is(err, errUnhealthy), errors.Is(err, context.DeadlineExceeded):
		return exitNotReady
	case errors.Is(err, client.ErrNoToken):
		return exitUsage
	case errors.Is(err, errDenied), errors.Is(err, errReplayDenied):
		return exitDenied
	default:
		return exitError
	}
}

// problemHints maps API error codes to hints.
var problemHints = map[string]string{
	"unauthenticated":        "the access token is wrong, expired or revoked: run 'cryptoserve login', or replace the token file",
	"forbidden":              "see the line above. Keys are used by applications with a grant ('cryptoserve app grant'), so name the tokens of one with --token-file; people need a role for what they manage; a misspelt context or key is refused alike",
	"decrypt-failed":         "give the same --context and --aad as for encrypt, and the whole ciphertext; if they are right, 'cryptoserve key versions' shows an administrator whether its key version is suspended",
	"context-mismatch":       "give the --context that the data was encrypted in",
	"not-found":              "check the spelling of the names",
	"too-large":              "split the data, or make it smaller",
	"rate-limited":           "wait a little, then try again",
	"conflict":               "look again at what the line above names: it is not as this needs it, perhaps because something else changed it in between",
	"key-state":              "'cryptoserve key versions' shows an administrator the state; 'key resume', 'key enable' or a rotation lets it serve again",
	"algorithm-disallowed":   "choose another algorithm or context ('cryptoserve algorithms' lists them), or ask an administrator",
	"algorithm-not-approved": "choose an algorithm that 'cryptoserve algorithms' shows as allowed to protect or process",
	"hsm-unavailable":        "run 'cryptoserve status': the node cannot use its token now",
	"audit-unavailable":      "run 'cryptoserve status': the node cannot write its audit log now, often for want of disk space",
	"ledger-unavailable":     "run 'cryptoserve status': the cluster cannot agree now; a change may or may not have been made",
	"stale-replica":          "try again in a moment, or on another node: this one has lost the others",
	"not-leader":             "try again in a moment",
	"unavailable":            "run 'cryptoserve status', then try again",
	"internal":               "tell the operator the request id: the node's log says what happened",
}

// routeHints maps the error codes that originate in the HTTP layer to hints.
var routeHints = map[string]string{
	"range-not-satisfiable": "give a --range within the plaintext",
	"length-required":       "name a file in the place of a pipe",
	"authorization-pending": "approve the sign-in with 'cryptoserve approve-login', then try again",
	"slow-down":             "wait a little, then try again",
	"expired":               "begin the sign-in again",
	"access-denied":         "ask who denied it, or begin the sign-in again",
}

// hintFor returns the suggested next step for err, or "" if there is none.
func hintFor(err error) string {
	var hint *hintError
	var usage *usageError
	var problem *client.Error
	var connect *client.ConnectError
	var certificate *tls.CertificateVerificationError
	var file *userfile.Error
	switch {
	case errors.As(err, &file) && file.Hint != "":
		return file.Hint
	case errors.As(err, &hint):
		return hint.hint
	case errors.As(err, &usage):
		if usage.command != "" {
			return fmt.Sprintf("see '%s --help'", usage.command)
		}
		return "see 'cryptoserve --help'"
	case errors.As(err, &problem):
		return cmp.Or(problemHints[problem.Code], routeHints[problem.Code])
	case errors.Is(err, client.ErrCut):
		return "try again; if it ends early again, the input may be damaged or not whole, or the node's log says why"
	case errors.As(err, &certificate) && strings.Contains(err.Error(), "has expired or is not yet valid"): // x509 reports an expired CA only in the message
		return "compare the clocks of this machine and of the node; if both are right, the CA that --ca names has ended, or was made by a wrong clock: " +
			"on the node's machine 'cryptoserved cluster ca --config FILE' prints the new one"
	case errors.As(err, &certificate):
		return "name the CA of this node with --ca, and the host as its certificate does with --server"
	case errors.As(err, &connect):
		return "check --server, the network and that the node is running"
	case errors.Is(err, client.ErrAnswer):
		return "check --server: something else may answer there"
	case errors.Is(err, client.ErrNoToken):
		return "name a file with an access token with --token-file, set CRYPTOSERVE_TOKEN_FILE, or run 'cryptoserve login'"
	case errors.Is(err, context.DeadlineExceeded):
		return "check that the node is well with 'cryptoserve status', or allow more time with --timeout"
	default:
		return ""
	}
}

// printError writes err and its hint. All command errors are printed here.
func printError(w io.Writer, err error) {
	if errors.Is(err, errBrokenPipe) {
		return // exit silently, as Unix tools do when piped to head
	}
	_, _ = fmt.Fprintf(w, "cryptoserve: %v\n", err) // nowhere left to report a failure
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.ActPlan != nil {
		operationPlanText(w, refused.ActPlan)
	}
	if hint := hintFor(err); hint != "" {
		_, _ = fmt.Fprintf(w, "  next: %s\n", hint)
	}
}
