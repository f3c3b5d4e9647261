package vault

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/usecase"
)

func transitRoutes() []Route {
	use := func(name, args string, action rbac.Action, handle func(*Adapter, *Request) error) Route {
		return Route{
			Method: http.MethodPost, Path: "{transit}/" + name + args, Action: action, Class: ClassData,
			Operation: "transit/" + name, Handle: handle,
		}
	}
	key := func(method, path string, action rbac.Action, class Class, handle func(*Adapter, *Request) error) Route {
		return Route{Method: method, Path: "{transit}/keys" + path, Action: action, Class: class, Handle: handle}
	}
	other := func(method, path string, action rbac.Action, handle func(*Adapter, *Request) error) Route {
		return Route{Method: method, Path: "{transit}/" + path, Action: action, Handle: handle}
	}
	return []Route{
		use("encrypt", "/{name}", rbac.Encrypt, (*Adapter).encrypt),
		use("decrypt", "/{name}", rbac.Decrypt, (*Adapter).decrypt),
		use("rewrap", "/{name}", rbac.Rewrap, (*Adapter).rewrap),
		use("datakey/plaintext", "/{name}", rbac.DataKey, func(a *Adapter, r *Request) error { return a.dataKey(r, true) }),
		use("datakey/wrapped", "/{name}", rbac.DataKeyWrapped, func(a *Adapter, r *Request) error { return a.dataKey(r, false) }),
		use("sign", "/{name}/{path...}", rbac.Sign, (*Adapter).sign),
		use("verify", "/{name}/{path...}", rbac.Verify, (*Adapter).verify),
		use("hmac", "/{name}/{path...}", rbac.MAC, (*Adapter).hmac),
		use("random", "/{path...}", rbac.Random, (*Adapter).random),
		use("hash", "/{path...}", rbac.Hash, (*Adapter).hash),
		other(http.MethodGet, "export/public-key/{name}/{path...}", rbac.ReadTransitKey, (*Adapter).exportPublicKey),
		other(http.MethodGet, "cache-config", rbac.ListTransitKeys, (*Adapter).cacheConfig),
		other(http.MethodPost, "cache-config", rbac.ListTransitKeys, (*Adapter).cacheConfig),
		other(http.MethodGet, "config/keys", rbac.ListTransitKeys, (*Adapter).keysConfig),
		other(http.MethodPost, "config/keys", rbac.ListTransitKeys, (*Adapter).keysConfig),
		key(MethodList, "", rbac.ListTransitKeys, ClassRecord, (*Adapter).listKeys),
		key(http.MethodGet, "/{name}", rbac.ReadTransitKey, ClassRecord, (*Adapter).readKey),
		key(http.MethodPost, "/{name}", rbac.CreateTransitKey, ClassKey, (*Adapter).createKey),
		key(http.MethodDelete, "/{name}", rbac.DeleteTransitKey, ClassRecord, (*Adapter).deleteKey),
		key(http.MethodPost, "/{name}/rotate", rbac.RotateTransitKey, ClassKey, (*Adapter).rotateKey),
		key(http.MethodPost, "/{name}/config", rbac.ConfigureTransitKey, ClassRecord, (*Adapter).configureKey),
		key(http.MethodPost, "/{name}/trim", rbac.TrimTransitKey, ClassRecord, (*Adapter).trimKey),
	}
}

// version returns a key version number.
func (f *Fields) version(name string) uint32 {
	return uint32(f.Int(name)) // #nosec G115 -- Int returns at most 31 bits
}

// token returns the content of a string that the engine parses, such as a ciphertext, without surrounding white space.
func (f *Fields) token(name string) []byte {
	v := f.scalar(name, "a string")
	for len(v) > 0 && strings.IndexByte(" \t\r\n", v[len(v)-1]) >= 0 {
		v = v[:len(v)-1]
	}
	if len(v) == 0 {
		f.Fail(name, "is required")
	}
	return v
}

// requiredBytes is like Bytes for a field that must be present, but may be empty. Go clients encode empty bytes as null.
func (f *Fields) requiredBytes(name string) []byte {
	v := f.Bytes(name)
	if v == nil && !slices.ContainsFunc(f.members, func(m member) bool { return m.is(name) }) {
		f.Fail(name, "is required")
	}
	return v
}

// nextCall prepares the request for another engine operation, which is authorized and audited separately.
func (r *Request) nextCall() {
	c := r.Call
	*c = usecase.Call{
		Subject: c.Subject, RequestID: c.RequestID, Source: c.Source, UserAgent: c.UserAgent, Start: c.Start,
		FenceWait: c.FenceWait, Recheck: c.Recheck,
	}
}

// The following methods write the responses of cryptographic operations by hand, because they are the hot path and so
// that no library keeps a copy of a plaintext.

// beginData starts a response whose data is an object with about size bytes of values.
func (r *Request) beginData(size int) {
	r.beginEnvelope(size)
	r.write("{")
}

func (r *Request) endData(warnings []string) {
	r.Warn(warnings...)
	r.write("}")
	r.endEnvelope()
}

// beginMember writes the name of a member, and reserves size bytes for its value.
func (r *Request) beginMember(name string, size int) []byte {
	out := codec.Extend(r.Out, len(name)+size+len(`,"":""`))
	if out[len(out)-1] != '{' {
		out = append(out, ',')
	}
	return append(append(append(out, '"'), name...), `":`...)
}

// writeToken writes a member whose value needs no escaping, such as a ciphertext.
func (r *Request) writeToken(name string, text []byte) {
	r.Out = append(append(append(r.beginMember(name, len(text)), '"'), text...), '"')
}

func (r *Request) writeBase64(name string, data []byte) {
	r.Out = append(codec.AppendBase64(append(r.beginMember(name, codec.Base64.EncodedLen(len(data))), '"'), data), '"')
}

func (r *Request) writeText(name, text string) {
	if out := r.beginMember(name, escapedBytes(text)); text == "" {
		r.Out = append(out, `""`...)
	} else {
		r.Out = codec.AppendQuoted(out, text)
	}
}

// escapedBytes returns an upper bound for the length of valid UTF-8 text in a JSON string.
func escapedBytes(text string) int {
	n := len(text)
	for i := range len(text) {
		switch text[i] {
		case '"', '\\', '\b', '\f', '\n', '\r', '\t':
			n++
		default:
			if text[i] < ' ' {
				n += len(`\u0000`) - 1
			}
		}
	}
	return n
}

func (r *Request) writeVersion(version uint32) {
	r.Out = strconv.AppendUint(r.beginMember("key_version", 10), uint64(version), 10)
}

func (r *Request) writeValid(valid bool) {
	r.Out = strconv.AppendBool(r.beginMember("valid", 5), valid)
	if !valid {
		r.Invalid++
	}
}
