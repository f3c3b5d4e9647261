package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"cryptoserve/engine/fault"
)

// Limits of a request message. appliance/docs/reference/limits.md documents them.
const (
	maxMessageBytes = 1 << 20
	maxDepth        = 16 // nested structures, including the message
	maxItems        = 8192
)

// A TTLV item has a 3-byte tag, a 1-byte type, a 4-byte length, and a value that is padded to a multiple of 8 bytes
// (KMIP 1.4 section 9.1.1).
const (
	headerBytes = 8
	alignment   = 8

	// requestStart is the tag and type of a Request Message.
	requestStart = "\x42\x00\x78\x01"
)

const (
	typeStructure = 1 + iota
	typeInteger
	typeLongInteger
	typeBigInteger
	typeEnumeration
	typeBoolean
	typeTextString
	typeByteString
	typeDateTime
	typeInterval
	typeDateTimeExtended // KMIP 2.0; accepted so that the client is told that its version is not supported
)

func malformed(format string, args ...any) error {
	return fault.New(fault.Malformed, "kmip.message", fmt.Sprintf(format, args...))
}

func tooLarge(format string, args ...any) error {
	return fault.New(fault.TooLarge, "kmip.message", fmt.Sprintf(format, args...))
}

// readError returns the error for a message that could not be read completely.
func readError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return malformed("the message was not received within %v; send it without pausing", messageTimeout)
	}
	return malformed("the message is truncated; send as many bytes as its header declares")
}

// readHeader reads the header of a request and returns it with the size of the whole message. The message is appended
// to buf[:0].
func readHeader(r io.Reader, buf []byte) (header []byte, size int, err error) {
	if header, err = readUpTo(r, buf[:0], headerBytes); err != nil {
		return header, 0, err
	}
	if string(header[:len(requestStart)]) != requestStart {
		return header, 0, malformed("the data is not a KMIP request message; use the TTLV encoding")
	}
	length := binary.BigEndian.Uint32(header[4:])
	if length > maxMessageBytes-headerBytes {
		return header, maxMessageBytes, tooLarge("the message exceeds %d bytes; send less data per message", maxMessageBytes)
	}
	return header, headerBytes + int(length), nil
}

// readUpTo extends message to size bytes. On error, it returns the bytes that it has.
func readUpTo(r io.Reader, message []byte, size int) ([]byte, error) {
	if size > cap(message) {
		message = append(make([]byte, 0, size), message...)
	}
	n, err := io.ReadFull(r, message[len(message):size])
	if message = message[:len(message)+n]; err != nil {
		return message, readError(err)
	}
	return message, nil
}

// checkStructure verifies the types, lengths, nesting and number of the items in a message. The library's decoder
// trusts them, and a stack overflow cannot be recovered. Errors give offsets but no content, which may be a key.
func checkStructure(message []byte) error {
	ends := make([]int, 1, maxDepth+1) // of the message and of each open structure
	ends[0] = len(message)
	for at, items := 0, 0; at < len(message); {
		for at == ends[len(ends)-1] {
			ends = ends[:len(ends)-1]
		}
		room := ends[len(ends)-1] - at - headerBytes
		if room < 0 {
			return malformed("the item at byte %d has an incomplete header; check the client's TTLV encoding", at)
		}
		kind, length := message[at+3], int64(binary.BigEndian.Uint32(message[at+4:]))
		padded := (length + alignment - 1) / alignment * alignment
		if padded > int64(room) || !validLength(kind, length) {
			return malformed("the item at byte %d has an invalid type or length; check the client's TTLV encoding", at)
		}
		if items++; items > maxItems {
			return tooLarge("the message has more than %d fields; send smaller batches", maxItems)
		}
		at += headerBytes
		switch {
		case kind != typeStructure:
			at += int(padded)
		case len(ends) > maxDepth:
			return malformed("the message nests structures more than %d levels deep", maxDepth)
		default:
			ends = append(ends, at+int(padded))
		}
	}
	return nil
}

func validLength(kind byte, length int64) bool {
	switch kind {
	case typeStructure:
		return length%alignment == 0
	case typeBigInteger:
		return length > 0 && length%alignment == 0
	case typeInteger, typeEnumeration, typeInterval:
		return length == 4
	case typeLongInteger, typeBoolean, typeDateTime, typeDateTimeExtended:
		return length == 8
	default:
		return kind == typeTextString || kind == typeByteString
	}
}
