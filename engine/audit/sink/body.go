package sink

import (
	"fmt"
	"net/http"
)

// Body is how a batch looks to a collector that takes it by HTTPS. The zero value is Lines.
type Body uint8

// The bodies.
const (
	Lines         Body = iota // a record a line
	Elasticsearch             // its bulk API, also that of OpenSearch
	Splunk                    // its HTTP Event Collector
	Loki                      // its push API
)

const (
	mediaTypeJSON   = "application/json"
	mediaTypeNDJSON = "application/x-ndjson"
)

// bodies has a row for each Body.
var bodies = [...]struct {
	name, mediaType string
	// add adds a whole batch to b.
	add func(b []byte, e *encoder, records []record) []byte
	// taken returns how many records of a batch, from the first on, the collector has by its answer, whose status was 2xx. If nil, that is all of
	// them. What is no answer of such a collector comes from something else, such as the sign-in page of a proxy.
	taken func(response []byte, records int) (int, error)
}{
	Lines:         {"lines", mediaTypeNDJSON, addLines, nil},
	Elasticsearch: {"elasticsearch", mediaTypeNDJSON, addBulk, acceptedByBulk},
	Splunk:        {"splunk", mediaTypeJSON, addEvents, acceptedBySplunk},
	Loki:          {"loki", mediaTypeJSON, addStream, acceptedByLoki},
}

// ParseBody returns the body of a name; an empty one is Lines.
func ParseBody(name string) (Body, error) {
	names := make([]string, 0, len(bodies))
	for body := range bodies {
		if known := bodies[body].name; name == known || name == "" {
			return Body(body), nil // #nosec G115 -- there are four
		}
		names = append(names, bodies[body].name)
	}
	return Lines, fmt.Errorf("%q is none of %q", name, names)
}

func addLines(b []byte, e *encoder, records []record) []byte {
	for i := range records {
		b = append(e.append(b, &records[i]), '\n')
	}
	return b
}

// isRejection reports whether a status says that a collector does not want what it got. All others are about the collector or its settings: they are
// the same for each record, and end some day.
func isRejection(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity
}
