package server

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/encryption"
)

// queryParams maps the names of query parameters to their destinations.
type queryParams struct {
	limit   *int
	texts   map[string]*string
	numbers map[string]*uint64
	times   map[string]*time.Time
	flags   map[string]*bool
}

func parseQuery(raw string, q *queryParams) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return invalidQuery("valid URL-encoded parameters")
	}
	for name, values := range query {
		switch {
		case len(values) != 1:
			return codec.InvalidField(codec.TruncateName([]byte(name)), "appears more than once")
		case q.texts[name] != nil:
			*q.texts[name] = values[0]
		case q.numbers[name] != nil:
			if *q.numbers[name], err = strconv.ParseUint(values[0], 10, 62); err != nil {
				return codec.InvalidField(name, "must be a record sequence number")
			}
		case q.times[name] != nil:
			if *q.times[name], err = time.Parse(time.RFC3339, values[0]); err != nil {
				return codec.InvalidField(name, "must be an RFC 3339 time, such as 2026-12-24T18:00:00Z")
			}
		case q.flags[name] != nil:
			if *q.flags[name] = values[0] == "true"; !*q.flags[name] && values[0] != "false" {
				return codec.InvalidField(name, "must be true or false")
			}
		case name == "limit" && q.limit != nil:
			if *q.limit, err = strconv.Atoi(values[0]); err != nil || *q.limit < 1 {
				return codec.InvalidField(name, "must be between 1 and "+strconv.Itoa(auditquery.MaxLimit))
			}
		default:
			return codec.InvalidField(codec.TruncateName([]byte(name)), "is not recognized")
		}
	}
	return nil
}

func invalidQuery(takes string) error {
	return fault.New(fault.Malformed, "api.query", "invalid query string; this route accepts only "+takes)
}

func invalidHeader(name, detail string) error {
	return &fault.Error{
		Kind: fault.Malformed, Op: "api.header", Detail: "invalid request header",
		Fields: []fault.Field{{Name: name, Detail: detail}},
	}
}

// requestsRange reports whether there is a Range header that the server must not ignore. RFC 9110 section 14.2 requires
// it to ignore an unknown range unit.
func requestsRange(values []string) bool {
	return slices.ContainsFunc(values, func(value string) bool {
		unit, _, ok := strings.Cut(value, "=")
		unit = strings.TrimSpace(unit)
		return !ok || unit == "" || strings.EqualFold(unit, "bytes")
	})
}

// parseRange parses an optional Range header that has a single byte range (RFC 9110 section 14.1.2). Suffix ranges are
// rejected because resolving them requires the plaintext length, which is not known here.
func parseRange(values []string) (*encryption.ByteRange, error) {
	if !requestsRange(values) {
		return nil, nil
	}
	unit, set, ok := strings.Cut(values[0], "=")
	from, to, dash := strings.Cut(set, "-")
	switch {
	case len(values) > 1 || strings.Contains(set, ","):
		return nil, invalidHeader("Range", "must specify a single range")
	case !ok || !dash || !strings.EqualFold(unit, "bytes"):
		return nil, invalidHeader("Range", "must be bytes=FIRST-LAST or bytes=FIRST-")
	case from == "":
		return nil, invalidHeader("Range", "must specify the first byte; suffix ranges are not supported")
	}
	part := encryption.ByteRange{To: math.MaxInt64}
	first, valid := parseBytePosition(from)
	part.From = first
	if to != "" && valid {
		var last int64
		if last, valid = parseBytePosition(to); valid && last < first {
			return nil, invalidHeader("Range", "must not end before it starts")
		}
		part.To = last + 1
	}
	if !valid {
		return nil, invalidHeader("Range", "must be bytes=FIRST-LAST or bytes=FIRST-")
	}
	return &part, nil
}

// parseBytePosition parses a decimal byte offset of any length. Values that overflow are clamped to an offset beyond
// any plaintext.
func parseBytePosition(digits string) (int64, bool) {
	if strings.Trim(digits, "0123456789") != "" {
		return 0, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n == math.MaxInt64 {
		n = math.MaxInt64 - 1
	}
	return n, true
}
