package sink

import (
	"bytes"
	"errors"
	"strconv"
	"time"
)

// addStream writes a batch as a part of one stream. Loki refuses what is an hour older than the newest record of a stream, as it comes when all
// records are sent again. So each start of the program has a stream of its own, by the label started.
func addStream(b []byte, e *encoder, records []record) []byte {
	b = append(append(b, `{"streams":[{"stream":{"service_name":"cryptoserve","node":"`...), e.node...)
	b = append(e.started.UTC().AppendFormat(append(b, `","started":"`...), time.RFC3339), `"},"values":[`...)
	for i := range records {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, `["`...), timeOf(records[i].line).UnixNano(), 10)
		e.text = e.append(e.text[:0], &records[i])
		b = append(appendText(append(b, `",`...), string(e.text)), ']')
	}
	return append(b, "]}]}"...)
}

// acceptedByLoki checks for Loki's empty response.
func acceptedByLoki(response []byte, records int) (int, error) {
	if len(bytes.TrimSpace(response)) > 0 {
		return 0, errors.New("the collector's answer is not that of Loki: check the url, which ends with /loki/api/v1/push")
	}
	return records, nil
}
