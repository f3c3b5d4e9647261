package main

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
)

// keyEncoding is the --encoding flag of a command that reads a key from a file. It is empty if the flag is absent.
type keyEncoding string

func (e *keyEncoding) register(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(e), "encoding", "", "`format` of the key file: hex, base64 or pem to decode it, or "+
		"raw for its exact bytes")
}

var (
	hexText    = regexp.MustCompile(`^[\s"]*(?:0[xX])?((?:[[:xdigit:]]{2}[:\s]*)+)[\s"]*$`)
	base64Text = regexp.MustCompile(`^[\s"]*(?:[\w+/-]{16,}\s+)*[\w+/-]*={0,2}[\s"]*$`)
	asciiText  = regexp.MustCompile(`^[ -~\s]+$`)
)

// guessEncoding returns the text encoding that data appears to have, or "". A random key matches none in practice.
func guessEncoding(data []byte) keyEncoding {
	text, _ := userfile.Text(data) // nil for binary data
	switch {
	case bytes.Contains(userfile.PEM(data), []byte("-----BEGIN ")):
		return "pem"
	case hexText.Match(text):
		return "hex"
	case !base64Text.Match(text):
		return ""
	}
	key, err := userfile.Base64(text)
	if clear(key); err != nil {
		return ""
	}
	return "base64"
}

// decode returns the key in data, in a new slice. Its errors quote nothing from data.
func (e keyEncoding) decode(data []byte) ([]byte, error) {
	switch e {
	case "hex":
		text, _ := userfile.Text(data) // nil for binary data
		if m := hexText.FindSubmatch(text); m != nil {
			digits := slices.DeleteFunc(bytes.Clone(m[1]), func(c byte) bool { return c == ':' || c <= ' ' })
			defer clear(digits)
			return hex.AppendDecode(nil, digits)
		}
	case "base64":
		if key, err := userfile.Base64(data); err == nil {
			return key, nil
		}
	case "pem":
		block, rest := pem.Decode(userfile.PEM(data))
		if block != nil && len(block.Headers) == 0 && !bytes.Contains(rest, []byte(block.Type+"-----")) {
			return block.Bytes, nil
		}
	case "", "raw":
		return bytes.Clone(data), nil
	default:
		return nil, usagef("--encoding must be raw, hex, base64 or pem")
	}
	return nil, fmt.Errorf("the file does not contain exactly one key in %s; check that it is complete", e)
}

// rawKey returns the secret key in data, in a new slice. Without an encoding, that is data itself, whatever it looks
// like: decoding it would change the MACs and derived keys of existing scripts.
func (a *app) rawKey(data []byte, e keyEncoding) ([]byte, error) {
	if a.warnOfContainer(data, e) {
		return e.decode(data)
	}

	text, _ := userfile.Text(data) // nil for binary data
	switch guess, format := guessEncoding(data), userfile.FormatWarning(data); {
	case e != "":
	case guess != "":
		a.note("warning: the key file looks like %s text, but its %d bytes are used without decoding; add "+
			"--encoding %s to decode it, or --encoding raw to confirm", guess, len(data), guess)
	case format != "" && asciiText.Match(text):
		a.note("warning: the key file is text that %s, and its exact bytes are used; add --encoding raw to confirm", format)
	}
	return e.decode(data)
}

// warnOfContainer warns if a file that is used as a raw key is a key or certificate container, and reports whether it
// did. The encodings raw and pem confirm that this is intended.
func (a *app) warnOfContainer(data []byte, e keyEncoding) bool {
	if e == "raw" || e == "pem" {
		return false
	}

	decoded, _ := cmp.Or(e, guessEncoding(data)).decode(data) // the caller reports an error
	defer clear(decoded)

	format := cmp.Or(certfile.Detect(data), certfile.Detect(decoded))
	if format == nil {
		return false
	}

	advice := "check the file and the algorithm"
	if e == "" { // replacing another encoding would change the key
		advice += ", or use --encoding raw to confirm that its exact bytes are the key"
	}
	a.note("warning: the key file is %s, not a raw key, and no key is extracted from it; %s", format.Name, advice)
	return true
}
