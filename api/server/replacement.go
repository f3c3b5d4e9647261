package server

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"

	"cryptoserve/api/omission"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
)

// withReplacement is like withBody for a request that replaces a record of type R. The engine rejects the request if a
// member that it omits would weaken the stored record. The function show returns the members of a record.
func withReplacement[In, R, W any](handle func(*Server, *exchange, *In) error, show func(R) W) handler {
	decode := withBody(handle)

	return func(s *Server, x *exchange) error {
		body := bytes.Clone(x.body) // decoding modifies it
		x.call.CheckReplacement = func(stored, result any) error {
			return checkOmissions(body, show(stored.(R)), show(result.(R)))
		}
		return decode(s, x)
	}
}

func checkOmissions(body []byte, stored, result any) error {
	request, requestErr := omission.Parse(body)
	before, storedErr := omission.Of(stored)
	after, resultErr := omission.Of(result)
	if err := errors.Join(requestErr, storedErr, resultErr); err != nil {
		return err
	}

	omitted := omission.Find(request, before, after)
	if len(omitted) == 0 {
		return nil
	}

	rejection := fault.BadField(omitted[0].Path, omitted[0].Detail())
	for _, m := range omitted[1:] {
		rejection.Fields = append(rejection.Fields, fault.Field{Name: m.Path, Detail: m.Detail()})
	}
	return rejection
}

// applicationRevision returns a nonzero digest of the members that an update of an application replaces.
func applicationRevision(a *wire.Application) uint32 {
	members := []any{a.Team, a.Description, a.Grants, a.PrefixGrants, a.SecretGrants, a.SigningGrants}
	text, _ := json.Marshal(members) //nolint:errchkjson // wire types always encode
	sum := sha256.Sum256(text)
	return max(binary.BigEndian.Uint32(sum[:]), 1)
}
