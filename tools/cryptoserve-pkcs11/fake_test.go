package main

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/tools/dev/testkeys"
)

const testPIN = "cst_0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKL"

// fake implements the routes that the helper uses, in memory. Its nodes share one state.
type fake struct {
	mu       sync.Mutex
	objects  []wire.SigningObject
	keys     map[string]crypto.Signer
	pairs    map[string]wire.SigningKeyPair // by nonce
	nodes    []string
	requests int
	pin      string
	expiry   string // of the PIN; empty for none
	// before runs first in each request, without the lock. It returns a status to fail with, or 0.
	before func(*http.Request) int
}

func newFake() *fake {
	return &fake{pin: testPIN, keys: map[string]crypto.Signer{}, pairs: map[string]wire.SigningKeyPair{}}
}

func (f *fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fake) intercept(before func(*http.Request) int) { f.locked(func() { f.before = before }) }

// count returns the number of requests that a function causes.
func (f *fake) count(do func()) (n int) {
	f.locked(func() { f.requests = 0 })
	do()
	f.locked(func() { n = f.requests })
	return n
}

func (f *fake) startNode(t *testing.T) *httptest.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("/health/", func(http.ResponseWriter, *http.Request) {})
	route(f, mux, "GET /api/v1/contexts/{context}/signing-objects", f.list)
	route(f, mux, "POST /api/v1/contexts/{context}/signing-objects", f.store)
	route(f, mux, "POST /api/v1/contexts/{context}/signing-keys", f.generate)
	route(f, mux, "PUT /api/v1/signing-objects/{object}", f.label)
	route(f, mux, "DELETE /api/v1/signing-objects/{object}", f.remove)
	route(f, mux, "POST /api/v1/crypto/sign", f.sign)
	route(f, mux, "POST /api/v1/auth/verify", f.verifyToken)
	node := httptest.NewUnstartedServer(mux)
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	t.Cleanup(node.Close)
	f.locked(func() { f.nodes = append(f.nodes, node.URL) })
	return node
}

// route registers a handler, which returns a response or an HTTP status.
func route[T any](f *fake, mux *http.ServeMux, pattern string, handle func(*http.Request, T) any) {
	mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		var in T
		var out any
		_ = json.NewDecoder(r.Body).Decode(&in) // some routes have no body
		var before func(*http.Request) int
		f.locked(func() { before = f.before })
		if before != nil {
			if status := before(r); status != 0 {
				out = status
			}
		}
		f.locked(func() {
			f.requests++
			w.Header().Set(wire.ServersHeader, strings.Join(f.nodes, ","))
			if r.Header.Get("Authorization") != "Bearer "+f.pin {
				out = http.StatusUnauthorized
			} else if out == nil {
				out = handle(r, in)
			}
		})
		w.Header().Set("Content-Type", "application/json")
		if status, failed := out.(int); failed {
			w.Header().Set("Content-Type", client.ProblemType)
			w.WriteHeader(status)
			out = wire.Problem{Detail: http.StatusText(status), RequestID: "req_fake"}
		}
		_ = json.NewEncoder(w).Encode(out)
	})
}

func (f *fake) verifyToken(*http.Request, wire.TokenVerifyRequest) any {
	return wire.TokenVerifyResponse{Valid: true, Contexts: []string{"general"}, ExpiresAt: cmp.Or(f.expiry, "9999-12-31T00:00:00Z")}
}

func (f *fake) list(r *http.Request, _ struct{}) any {
	q, out := r.URL.Query(), wire.SigningObjectsResponse{Objects: []wire.SigningObject{}}
	limit, _ := strconv.Atoi(q.Get("limit"))
	after, _ := strconv.Atoi(q.Get("after"))
	matches := func(name, value string) bool { return !q.Has(name) || q.Get(name) == value }
	for i, o := range f.objects[after:] {
		var subject [32]byte
		if o.Class == classCertificate {
			subject = sha256.Sum256(must(certfile.ParseOutline(o.Certificate)).Subject)
		}
		if !matches("class", o.Class) || !matches("label", o.Label) || !matches("id", hex.EncodeToString(o.ID)) ||
			!matches("subject", hex.EncodeToString(subject[:])) {
			continue
		}
		if limit > 0 && len(out.Objects) == limit {
			out.Next = strconv.Itoa(after + i)
			break
		}
		out.Objects = append(out.Objects, o)
	}
	return out
}

func (f *fake) add(o wire.SigningObject) wire.SigningObject {
	o.ObjectID, o.Modifiable = rand.Text(), true
	f.objects = append(f.objects, o)
	return o
}

func (f *fake) store(_ *http.Request, in wire.StoreCertificateRequest) any {
	return f.add(wire.SigningObject{Class: classCertificate, Label: in.Label, ID: in.ID, Certificate: in.Certificate})
}

func (f *fake) generate(_ *http.Request, in wire.CreateSigningKeyRequest) any {
	if pair, repeated := f.pairs[string(in.Nonce)]; repeated {
		return pair
	}
	var key crypto.Signer
	curves := map[string]elliptic.Curve{"P256": elliptic.P256(), "P384": elliptic.P384(), "P521": elliptic.P521()}
	switch family, size, _ := strings.Cut(in.Algorithm, "-"); {
	case family == "RSA":
		size = size[strings.LastIndex(size, "-")+1:] // after the padding, if any
		key = testkeys.RSA(must(strconv.Atoi(size)), 0)
	case family == "ECDSA":
		key = must(ecdsa.GenerateKey(curves[size], rand.Reader))
	case in.Protection == "host":
		_, key, _ = ed25519.GenerateKey(rand.Reader)
	default:
		return http.StatusForbidden
	}
	name := fmt.Sprint("key-", len(f.keys))
	f.keys[name] = key
	add := func(class string, label *wire.ObjectLabel) wire.SigningObject {
		return f.add(wire.SigningObject{
			Class: class, Label: label.Label, ID: label.ID, Key: name, KeyID: "id-" + name, Version: 7,
			Algorithm: in.Algorithm, Protection: in.Protection,
			PublicKey: must(x509.MarshalPKIXPublicKey(key.Public())),
		})
	}
	pair := wire.SigningKeyPair{PrivateKey: add(classPrivate, in.PrivateKey), PublicKey: add(classPublic, in.PublicKey)}
	f.pairs[string(in.Nonce)] = pair
	return pair
}

func (f *fake) index(r *http.Request) int {
	return slices.IndexFunc(f.objects, func(o wire.SigningObject) bool { return o.ObjectID == r.PathValue("object") })
}

func (f *fake) label(r *http.Request, in wire.LabelSigningObjectRequest) any {
	i := f.index(r)
	if i < 0 {
		return http.StatusNotFound
	}
	o := &f.objects[i]
	o.Label, o.ID = *cmp.Or(in.Label, &o.Label), *cmp.Or(in.ID, &o.ID)
	return *o
}

func (f *fake) remove(r *http.Request, _ struct{}) any {
	i := f.index(r)
	if i < 0 {
		return http.StatusNotFound
	}
	if f.objects[i].Class == classPrivate {
		delete(f.keys, f.objects[i].Key)
		f.keys[rand.Text()] = nil // keeps the names of later keys unique
	}
	f.objects = slices.Delete(f.objects, i, i+1)
	return struct{}{}
}

func (f *fake) sign(_ *http.Request, in wire.SignRequest) any {
	hashes := map[string]crypto.Hash{"SHA-256": crypto.SHA256, "SHA-384": crypto.SHA384, "SHA-512": crypto.SHA512}
	hash := hashes[in.Hash]
	out := wire.SignResponse{KeyID: "id-" + in.Key} // ignores in.KeyID, so that the module must check it
	if f.keys[in.Key] == nil {
		return http.StatusConflict
	}
	_, isECDSA := f.keys[in.Key].(*ecdsa.PrivateKey)
	if in.KeyID == "" || in.Prehashed != (hash != 0) || (in.SignatureFormat == "raw") != isECDSA {
		return http.StatusBadRequest
	}
	switch key := f.keys[in.Key].(type) {
	case *rsa.PrivateKey:
		options := map[string]crypto.SignerOpts{
			"pkcs1": hash, "pss": &rsa.PSSOptions{Hash: hash, SaltLength: rsa.PSSSaltLengthEqualsHash},
		}
		out.Signature = must(key.Sign(rand.Reader, in.Message, options[in.Padding]))
	case *ecdsa.PrivateKey:
		r, s, _ := ecdsa.Sign(rand.Reader, key, in.Message)
		size := (key.Params().BitSize + 7) / 8
		out.Signature = append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
	case ed25519.PrivateKey:
		out.Signature = ed25519.Sign(key, in.Message)
	}
	return out
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
