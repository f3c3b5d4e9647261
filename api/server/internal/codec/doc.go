// Package codec decodes request bodies and encodes responses for package server.
//
// Decoding is strict: unknown or duplicate members, invalid UTF-8 and trailing data are errors of kind fault.Malformed
// that name the field but never its value. Byte strings and passwords are decoded into reusable buffers that
// Decoder.Wipe zeroizes. Responses that hold secrets are appended directly to the caller's buffer, so that no library
// keeps a copy.
package codec
