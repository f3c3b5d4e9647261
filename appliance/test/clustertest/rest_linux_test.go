package clustertest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"cryptoserve/api/wire"
)

// REST implements Service with the REST API of real nodes. It cycles through three kinds of revocable access: disabling
// an application, removing a grant, and suspending a key version. Each instance has its own context and a second
// application, never revoked, that decrypts all data at the end of the run.
type REST struct {
	Caller *Caller
	// Admin is the session token of a user with all permissions in the tenant.
	Admin string
	// Vault is the token of 'dev --vault'.
	Vault string

	revocables atomic.Int64

	mu     sync.Mutex
	rights map[string]*restGrant
	made   int
}

type restGrant struct {
	kind        grantKind
	application string // application ID
	token       string // the application's access token
	keeper      string // access token of the application that is never revoked
	version     string // ID of the context's key version
}

type grantKind int

const (
	byApplication grantKind = iota
	byGrant
	byVersion
	rightKinds
)

const (
	contexts     = "/api/v1/contexts"
	applications = "/api/v1/applications"
)

func (s *REST) send(ctx context.Context, n *Node, method, path, token string, body any) Response {
	url := n.URL()
	if url == "" {
		return Response{Err: errors.New("the node is down")}
	}
	return s.Caller.Do(ctx, method, url+path, token, body)
}

// created sends a POST request as the administrator and decodes the created resource.
func created[T any](ctx context.Context, s *REST, n *Node, path string, body any) (out T, a Result) {
	reply := s.send(ctx, n, http.MethodPost, path, s.Admin, body)
	if a = reply.Result(); a.Outcome != OK {
		return out, a
	}
	out, err := Read[T](reply)
	if err != nil {
		return out, Result{Outcome: Unknown, Detail: err.Error()}
	}
	return out, a
}

// NewKey creates a context, whose key Rotate then rotates.
func (s *REST) NewKey(ctx context.Context, n *Node) (string, error) {
	name := "rotated-" + strings.ToLower(rand.Text()[:10])
	if _, a := created[wire.Context](ctx, s, n, contexts, wire.CreateContextRequest{Name: name}); a.Outcome != OK {
		return "", fmt.Errorf("create the context %s: %s %s", name, a.Outcome, a.Detail)
	}
	issued, a := created[wire.IssuedApplication](ctx, s, n, applications,
		wire.CreateApplicationRequest{Name: "of-" + name, Grants: grants(name)})
	if a.Outcome != OK {
		return "", fmt.Errorf("create an application for %s: %s %s", name, a.Outcome, a.Detail)
	}
	s.keep(name, &restGrant{application: issued.Application.ID, token: issued.AccessToken})
	return name, nil
}

// Create creates the context and both applications of a grant. The grant exists once all three do.
func (s *REST) Create(ctx context.Context, n *Node, name string) Result {
	s.mu.Lock()
	kind := grantKind(s.made) % rightKinds
	s.made++
	s.mu.Unlock()
	return s.create(ctx, n, name, kind)
}

func (s *REST) create(ctx context.Context, n *Node, name string, kind grantKind) Result {
	right := &restGrant{kind: kind}
	made, a := created[wire.Context](ctx, s, n, contexts, wire.CreateContextRequest{Name: name})
	if a.Outcome != OK {
		return a
	}
	right.version = made.KeyID
	for _, what := range []string{"used-", "keeper-"} {
		issued, a := created[wire.IssuedApplication](ctx, s, n, applications,
			wire.CreateApplicationRequest{Name: what + name, Grants: grants(name)})
		if a.Outcome != OK {
			return a
		}
		if what == "keeper-" {
			right.keeper = issued.AccessToken
		} else {
			right.application, right.token = issued.Application.ID, issued.AccessToken
		}
	}
	s.keep(name, right)
	return a
}

func (s *REST) keep(name string, right *restGrant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rights == nil {
		s.rights = map[string]*restGrant{}
	}
	s.rights[name] = right
}

func grants(context string) []wire.Grant {
	return []wire.Grant{{Context: context, Encrypt: true, Decrypt: true}}
}

func (s *REST) right(name string) *restGrant {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rights[name]; r != nil {
		return r
	}
	return &restGrant{}
}

// Missing returns the named grants whose applications do not exist on the node.
func (s *REST) Missing(ctx context.Context, n *Node, names []string) ([]string, error) {
	list, err := Read[wire.ApplicationsResponse](s.send(ctx, n, http.MethodGet, applications, s.Admin, nil))
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for _, a := range list.Applications {
		known[a.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return known[s.right(name).application] }), nil
}

// Encrypt encrypts a random plaintext using a grant.
func (s *REST) Encrypt(ctx context.Context, n *Node, right string) (Ciphertext, Result) {
	made := Ciphertext{Right: right, Plaintext: []byte("plaintext " + rand.Text())}
	reply := s.send(ctx, n, http.MethodPost, "/api/v1/crypto/encrypt", s.right(right).token,
		wire.EncryptRequest{Context: right, Plaintext: made.Plaintext})
	a := reply.Result()
	if a.Outcome == OK {
		out, err := Read[wire.EncryptResponse](reply)
		if err != nil {
			return made, Result{Outcome: Unknown, Detail: err.Error()}
		}
		made.Frame = out.Ciphertext
	}
	return made, a
}

func (s *REST) Decrypt(ctx context.Context, n *Node, right string, c Ciphertext) Result {
	return s.open(ctx, n, s.right(right).token, c)
}

func (s *REST) open(ctx context.Context, n *Node, token string, c Ciphertext) Result {
	reply := s.send(ctx, n, http.MethodPost, "/api/v1/crypto/decrypt", token, wire.DecryptRequest{Context: c.Right, Ciphertext: c.Frame})
	a := reply.Result()
	if a.Outcome == OK {
		if out, err := Read[wire.DecryptResponse](reply); err != nil || !bytes.Equal(out.Plaintext, c.Plaintext) {
			a.Detail = WrongPlaintext
		}
	}
	return a
}

// maxBatchItems is the number of ciphertexts per batch request, well below the API limit.
const maxBatchItems = 100

// Unreadable decrypts with the applications that are never revoked. It resumes any key version that was left suspended.
func (s *REST) Unreadable(ctx context.Context, n *Node, list []Ciphertext) (unreadable []Ciphertext, err error) {
	of := map[string][]Ciphertext{}
	for _, c := range list {
		of[c.Right] = append(of[c.Right], c)
	}
	for name, all := range of {
		right := s.right(name)
		for batch := range slices.Chunk(all, maxBatchItems) {
			request := wire.BatchDecryptRequest{Context: name}
			for _, c := range batch {
				request.Items = append(request.Items, wire.BatchDecryptItem{Ciphertext: c.Frame})
			}
			send := func() (wire.BatchDecryptResponse, error) {
				return Read[wire.BatchDecryptResponse](s.send(ctx, n, http.MethodPost, "/api/v1/crypto/batch/decrypt", right.keeper, request))
			}
			out, err := send()
			if right.kind == byVersion && (err != nil || out.Failed > 0) {
				// The version may be suspended, so resume it and retry.
				s.Grant(ctx, n, name)
				out, err = send()
			}
			if err != nil {
				return unreadable, err
			}
			if len(out.Results) != len(batch) {
				return unreadable, fmt.Errorf("%d results for %d ciphertexts", len(out.Results), len(batch))
			}
			for i, result := range out.Results {
				if result.Error != nil || !bytes.Equal(result.Plaintext, batch[i].Plaintext) {
					unreadable = append(unreadable, batch[i])
				}
			}
		}
	}
	return unreadable, nil
}

func (s *REST) Revoke(ctx context.Context, n *Node, right string) Result {
	return s.change(ctx, n, right, false)
}

// Grant restores revoked access.
func (s *REST) Grant(ctx context.Context, n *Node, right string) Result {
	return s.change(ctx, n, right, true)
}

func (s *REST) change(ctx context.Context, n *Node, name string, give bool) Result {
	right := s.right(name)
	method, path, act := http.MethodPost, applications+"/"+right.application, "/disable"
	var body any
	switch right.kind {
	case byGrant:
		method, act = http.MethodPut, ""
		change := wire.ChangeApplicationRequest{Grants: []wire.Grant{}}
		if give {
			change.Grants = grants(name)
		}
		body = change
	case byVersion:
		path, act = "/api/v1/key-versions/"+right.version, "/suspend"
		if give {
			act = "/resume"
		}
		body = wire.VersionChangeRequest{Reason: "chaos"}
	default:
		if give {
			act = "/enable"
		}
	}
	return s.send(ctx, n, method, path+act, s.Admin, body).Result()
}

// Rotate rotates the key of a context.
func (s *REST) Rotate(ctx context.Context, n *Node, key string) Result {
	out, a := created[wire.RotateResponse](ctx, s, n, contexts+"/"+key+"/rotate", nil)
	a.Value = uint64(out.Version)
	return a
}

// ReadGrant reads the record of a grant.
func (s *REST) ReadGrant(ctx context.Context, n *Node, name string) Result {
	right := s.right(name)
	if right.kind == byVersion {
		return Result{Outcome: Refused, Detail: "not read"}
	}
	reply := s.send(ctx, n, http.MethodGet, applications+"/"+right.application, s.Admin, nil)
	a := reply.Result()
	if app, err := Read[wire.Application](reply); err == nil && app.Status == "active" && len(app.Grants) > 0 {
		a.Value = 1
	}
	return a
}

// ReadVersion returns the active version of a key.
func (s *REST) ReadVersion(ctx context.Context, n *Node, key string) Result {
	reply := s.send(ctx, n, http.MethodGet, contexts, s.Admin, nil)
	a := reply.Result()
	if list, err := Read[wire.ContextsResponse](reply); err == nil {
		i := slices.IndexFunc(list.Contexts, func(c wire.Context) bool { return c.Name == key })
		if i < 0 {
			return Result{Outcome: Unknown, Detail: "the context is not listed"}
		}
		a.Value = uint64(list.Contexts[i].Version)
	}
	return a
}
