package vault

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"strings"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
)

// maxFormBytes limits a form, because the memory for its conversion is not charged to the caller.
const maxFormBytes = 16 << 10

var errForm = codec.Malformed("the request body must be a valid JSON object, or a form of at most 16 KiB with " +
	"percent-encoded UTF-8 NAME=VALUE pairs")

// isForm reports whether a body is an HTML form. The media type is not enough, because curl also sends JSON with it.
func isForm(h http.Header, body []byte) bool {
	body = bytes.TrimSpace(body)
	return len(body) > 0 && body[0] != '{' && body[0] != '[' && string(body) != "null" &&
		strings.HasPrefix(h.Get("Content-Type"), "application/x-www-form-urlencoded")
}

// formToJSON converts a form to a JSON object of strings. Package url would leave copies that cannot be zeroized.
func (p *parser) formToJSON(form []byte) ([]byte, error) {
	pairs := bytes.Count(form, []byte("&")) + 1
	if len(form) > maxFormBytes || pairs > maxMembers {
		return nil, errForm
	}
	// Text at most doubles: %00 becomes \u0000.
	scratch, out := p.allocate(len(form))[:0], p.allocate(2*len(form) + pairs*len(`{"":""}`))[:0]
	separator := byte('{')
	for pair := range bytes.SplitSeq(form, []byte("&")) {
		name, value, ok := bytes.Cut(pair, []byte("="))
		if ok {
			out, ok = appendFormText(append(out, separator), scratch, name)
		}
		if ok {
			out, ok = appendFormText(append(out, ':'), scratch, value)
		}
		if !ok {
			return nil, errForm
		}
		separator = ','
	}
	return append(out, '}'), nil
}

// appendFormText decodes a name or value into scratch, and appends it to out as a JSON string.
func appendFormText(out, scratch, text []byte) (_ []byte, ok bool) {
	var err error
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c < ' ', c == '%' && i+3 > len(text):
			return nil, false
		case c == '%':
			if scratch, err = hex.AppendDecode(scratch, text[i+1:i+3]); err != nil {
				return nil, false
			}
			i += 2
		case c == '+':
			scratch = append(scratch, ' ')
		default:
			scratch = append(scratch, c)
		}
	}
	out, err = jsontext.AppendQuote(out, scratch)
	return out, err == nil
}
