package sqlcolumn

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var errConstraint = errors.New("the row violates a constraint of the table; if the index is unique, look for a duplicate value")

// constraintMessage matches the drivers for SQLite and MySQL, whose errors have no SQLState method.
var constraintMessage = regexp.MustCompile(`^(constraint failed: )?[A-Z ]+ constraint failed|^Error \d+ \(23000\)`)

// sqlState returns the SQLSTATE of a PostgreSQL error, or "".
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// isDataException reports whether PostgreSQL rejected a value (SQLSTATE class 22). SQLite and MySQL accept any key in a
// comparison.
func isDataException(err error) bool { return strings.HasPrefix(sqlState(err), "22") }

func violatesConstraint(err error) bool {
	return err != nil && (strings.HasPrefix(sqlState(err), "23") || constraintMessage.MatchString(err.Error()))
}

// redactedError omits the message of a database error, which can quote a parameter or the row.
type redactedError struct{ cause error }

func (e redactedError) Unwrap() error { return e.cause }

func (e redactedError) Error() string {
	kind := strings.TrimSpace(fmt.Sprintf("%T %s", e.cause, sqlState(e.cause)))
	return "the database returned " + kind + ", whose message may quote a plaintext; to read it, use errors.As"
}

// redact hides the message of an error from a statement that may involve plaintext.
func (t *table) redact(err error) error {
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if err == nil || interrupted || !t.holdsPlaintext {
		return err
	}
	return redactedError{err}
}
