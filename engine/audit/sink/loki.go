package sink

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"time"
)

// addStream appends a batch as entries of one Loki stream. Loki rejects entries that are more than an hour older than
// the newest entry in a stream, which would happen when the whole log is resent. Each process start therefore uses a
// new stream, distinguished by the "started" label.
func addStream(b []byte, e *encoder, records []record) []byte {
	return addEntries(b, e, records, "", func(i int) time.Time { return timeOf(records[i].line) })
}

// rejectsTimestamp reports whether Loki rejected a batch because an entry is too old, too new or out of order. Loki
// gives the cause only as text.
func rejectsTimestamp(err error) bool {
	return errors.As(err, new(rejectedError)) && strings.Contains(err.Error(), "timestamp")
}

// addLateStream appends a batch that Loki has rejected, with the current time as the entries' timestamps. By default
// Loki rejects entries that are more than a week old or dated in the future, which would block delivery permanently.
// The entries go to a separate stream, so that they do not make the following records look out of order.
func addLateStream(b []byte, e *encoder, records []record) []byte {
	now := time.Now()
	return addEntries(b, e, records, `"timestamp":"sent",`, func(i int) time.Time { return now.Add(time.Duration(i)) })
}

// addEntries appends a push request. labels holds additional JSON members, each followed by a comma.
func addEntries(b []byte, e *encoder, records []record, labels string, timestamp func(i int) time.Time) []byte {
	b = append(append(b, `{"streams":[{"stream":{`...), labels...)
	b = append(append(b, `"service_name":"cryptoserve","node":"`...), e.node...)
	b = append(e.started.UTC().AppendFormat(append(b, `","started":"`...), time.RFC3339), `"},"values":[`...)
	for i := range records {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, `["`...), timestamp(i).UnixNano(), 10)
		e.text = e.append(e.text[:0], &records[i])
		b = append(appendText(append(b, `",`...), string(e.text)), ']')
	}
	return append(b, "]}]}"...)
}

// acceptedByLoki checks that the response body is empty, which is how Loki reports success.
func acceptedByLoki(response []byte, records int) (int, error) {
	if len(bytes.TrimSpace(response)) > 0 {
		return 0, errors.New("the collector did not return a Loki response; check that the URL ends with " +
			"/loki/api/v1/push")
	}
	return records, nil
}
