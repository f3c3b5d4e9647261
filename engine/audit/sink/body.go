package sink

import (
	"fmt"
	"net/http"
)

// Body is the request body format for a log collector that receives records over HTTPS. The zero value is Lines.
type Body uint8

// Supported body formats.
const (
	Lines         Body = iota // one record per line
	Elasticsearch             // Elasticsearch or OpenSearch bulk API
	Splunk                    // Splunk HTTP Event Collector
	Loki                      // Loki push API
)

const (
	mediaTypeJSON   = "application/json"
	mediaTypeNDJSON = "application/x-ndjson"
)

// bodies describes each Body.
var bodies = [...]struct {
	name, mediaType string
	// add appends the encoded batch to b.
	add func(b []byte, e *encoder, records []record) []byte
	// taken parses the body of a 2xx response and returns how many records at the start of the batch the collector
	// accepted. It fails on an unexpected body, such as a proxy's login page. If this function is nil, all records
	// count as accepted.
	taken func(response []byte, records int) (int, error)
}{
	Lines:         {"lines", mediaTypeNDJSON, addLines, nil},
	Elasticsearch: {"elasticsearch", mediaTypeNDJSON, addBulk, acceptedByBulk},
	Splunk:        {"splunk", mediaTypeJSON, addEvents, acceptedBySplunk},
	Loki:          {"loki", mediaTypeJSON, addStream, acceptedByLoki},
}

// ParseBody returns the Body with the given name. The empty name means Lines.
func ParseBody(name string) (Body, error) {
	names := make([]string, 0, len(bodies))
	for body := range bodies {
		if known := bodies[body].name; name == known || name == "" {
			return Body(body), nil // #nosec G115 -- an index into four formats
		}
		names = append(names, bodies[body].name)
	}
	return Lines, fmt.Errorf("%q is not supported; use one of %q", name, names)
}

func addLines(b []byte, e *encoder, records []record) []byte {
	for i := range records {
		b = append(e.append(b, &records[i]), '\n')
	}
	return b
}

// isRejection reports whether an HTTP status means that the collector rejected the records in a request. Other error
// statuses indicate a problem with the collector or its configuration. They are not caused by a particular record and
// are treated as temporary.
func isRejection(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity
}
