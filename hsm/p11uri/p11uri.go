// Package p11uri parses the PKCS#11 URIs (RFC 7512) that select a token or a key pair. It rejects every attribute that
// names a module or a PIN, so a URI can neither load code nor read a file.
package p11uri

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Scheme starts every PKCS#11 URI.
const Scheme = "pkcs11:"

// maxLength is the maximum length of a URI in bytes. It fits a label and an ID of 256 percent-encoded bytes each.
const maxLength = 2048

// Object selects a key pair by CKA_LABEL, CKA_ID or both. An empty field matches any value.
type Object struct {
	Label string
	ID    []byte
	Token Token // the token that must hold the key pair; not part of the canonical URI
}

// ParseObject parses a URI with the attributes "object", "id" and "type", and those of ParseToken.
func ParseObject(uri string) (Object, error) {
	values, err := parse(uri, append([]string{"object", "id", "type"}, tokenAttributes...)...)
	if err != nil {
		return Object{}, err
	}
	// All three types name parts of one key pair, and tools print a URI for each.
	if t, ok := values["type"]; ok && t != "private" && t != "public" && t != "cert" {
		return Object{}, errors.New(`attribute "type" must be private, public or cert, because only key pairs are supported`)
	}
	if values["object"] == "" && values["id"] == "" {
		return Object{}, errors.New(`the URI selects no key; add the attribute "object" or "id"`)
	}
	token, err := tokenOf(values)
	return Object{Label: values["object"], ID: []byte(values["id"]), Token: token}, err
}

// String returns the canonical URI, in which the whole ID is percent-encoded (RFC 7512 section 2.3).
func (o Object) String() string {
	var attributes []string
	if o.Label != "" {
		attributes = append(attributes, "object="+url.PathEscape(o.Label))
	}
	if len(o.ID) > 0 {
		id := []byte("id=")
		for _, b := range o.ID {
			id = fmt.Appendf(id, "%%%02X", b)
		}
		attributes = append(attributes, string(id))
	}
	return Scheme + strings.Join(attributes, ";")
}

// Token selects a PKCS#11 token. An empty field matches any value.
type Token struct {
	Label        string
	Serial       string
	Slot         *uint
	Manufacturer string
	Model        string
}

var tokenAttributes = []string{"token", "serial", "slot-id", "manufacturer", "model"}

// ParseToken parses a URI with the attributes "token", "serial", "slot-id", "manufacturer" and "model". Text that does
// not start with the URI scheme is a token label.
func ParseToken(text string) (Token, error) {
	values := map[string]string{"token": text}
	if hasScheme(text) {
		var err error
		if values, err = parse(text, tokenAttributes...); err != nil {
			return Token{}, err
		}
	}
	if values["token"]+values["serial"]+values["slot-id"] == "" {
		return Token{}, errors.New(`set a token label, or a URI with the attribute "token", "serial" or "slot-id"`)
	}
	return tokenOf(values)
}

func tokenOf(values map[string]string) (Token, error) {
	t := Token{Label: values["token"], Serial: values["serial"], Manufacturer: values["manufacturer"], Model: values["model"]}
	if id, ok := values["slot-id"]; ok {
		n, err := strconv.ParseUint(id, 10, strconv.IntSize-1)
		if err != nil {
			return Token{}, errors.New(`attribute "slot-id" must be a decimal number`)
		}
		t.Slot = new(uint(n))
	}
	return t, nil
}

func hasScheme(text string) bool {
	return len(text) >= len(Scheme) && strings.EqualFold(text[:len(Scheme)], Scheme)
}

// parse returns the decoded path attributes of a URI. Its errors never contain a value, which could be a PIN.
func parse(uri string, allowed ...string) (map[string]string, error) {
	if !hasScheme(uri) || len(uri) > maxLength {
		return nil, fmt.Errorf("the URI must start with %q and have at most %d characters", Scheme, maxLength)
	}
	path, query, _ := strings.Cut(uri[len(Scheme):], "?")
	values := map[string]string{}
	for i, attributes := range [][]string{strings.Split(path, ";"), strings.Split(query, "&")} {
		for _, attribute := range attributes {
			if attribute == "" {
				continue
			}
			name, encoded, ok := strings.Cut(attribute, "=")
			value, err := url.PathUnescape(encoded)
			switch {
			case !ok:
				return nil, errors.New("each URI attribute must have the form NAME=VALUE")
			case !slices.Contains(allowed, name):
				return nil, fmt.Errorf("attribute %.32q is not allowed; use only %s", name, strings.Join(allowed, ", "))
			case i > 0:
				return nil, fmt.Errorf("attribute %q must come before the question mark", name)
			case values[name] != "":
				return nil, fmt.Errorf("attribute %q occurs twice", name)
			case err != nil:
				return nil, fmt.Errorf("attribute %q has invalid percent-encoding; write a percent sign as %%25", name)
			case value == "":
				return nil, fmt.Errorf("attribute %q is empty; remove it or give it a value", name)
			}
			values[name] = value
		}
	}
	return values, nil
}
