package transport

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"cryptoserve/engine/fault"
)

var structureCases = map[string]struct {
	message []byte
	valid   bool
}{
	"empty":            {nested(1), true},
	"deepest":          {nested(maxDepth), true},
	"siblings":         {item(typeStructure, nested(maxDepth-1), nested(maxDepth-1), item(typeBoolean, make([]byte, 8))), true},
	"most items":       {item(typeStructure, bytes.Repeat(nested(1), maxItems-1)), true},
	"too deep":         {nested(maxDepth + 1), false},
	"too many items":   {item(typeStructure, bytes.Repeat(nested(1), maxItems)), false},
	"short integer":    {item(typeStructure, item(typeInteger, []byte{1})), false},
	"empty big number": {item(typeStructure, item(typeBigInteger)), false},
	"unknown type":     {item(typeStructure, item(0x20)), false},
	"no padding":       {item(typeStructure, item(typeTextString, []byte("a"))[:9])[:17], false},
	"beyond parent":    {item(typeStructure, item(typeStructure, textMessage("12345678")[8:16]), nested(1)), false},
}

func TestCheckStructure(t *testing.T) {
	for name, c := range structureCases {
		if err := checkStructure(c.message); (err == nil) != c.valid {
			t.Errorf("%s: got %v, want valid = %v", name, err, c.valid)
		}
	}
}

// walk is a recursive decoder that trusts its input like the library's, and panics if it is malformed.
func walk(data []byte) (depth int) {
	for len(data) > 0 {
		end := headerBytes + (int(binary.BigEndian.Uint32(data[4:]))+alignment-1)/alignment*alignment
		if data[3] == typeStructure {
			depth = max(depth, 1+walk(slices.Clip(data[headerBytes:end])))
		}
		data = data[end:]
	}
	return depth
}

func FuzzFraming(f *testing.F) {
	for _, c := range structureCases {
		f.Add(c.message[:min(len(c.message), 512)])
	}
	f.Add(append([]byte("POST /kmip HTTP/1.1\r\nContent-Type: application/octet-stream\r\nContent-Length: 8\r\n\r\n"), nested(1)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		var source io.Reader = bytes.NewReader(data)
		var message []byte
		var size int
		var err error
		if len(data) > 0 && startsHTTP(data[0]) {
			source, err = newHTTPProfile(source).readRequest(io.Discard)
		}
		if err == nil {
			message, size, err = readHeader(source, nil)
		}
		if err == nil {
			message, err = readUpTo(source, message, size)
		}
		if err == nil {
			err = checkStructure(message)
		}
		switch kind := fault.Of(err); {
		case cap(message) > 2*maxMessageBytes:
			t.Errorf("allocated %d bytes", cap(message))
		case err == nil && walk(slices.Clip(message)) > maxDepth:
			t.Error("accepted a message that is nested too deeply")
		case err != nil && kind != fault.Malformed && kind != fault.TooLarge:
			t.Errorf("unexpected error: %v", err)
		}
	})
}
