package sdk

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// echoRequest is a single or batch request to an echoNode.
type echoRequest struct {
	Context, Usage, Algorithm string
	echoItem
	Items []echoItem

	path   string
	id     string        // X-Request-Id
	answer chan struct{} // closed to let a held request proceed
	ended  chan struct{} // closed when the request has been answered or aborted
}

type echoItem struct {
	Plaintext, Ciphertext []byte
	AssociatedData        []byte `json:"associated_data"`
}

func (i echoItem) data() string { return string(i.Plaintext) + string(i.Ciphertext) }

// echoNode is a fake node that returns each input followed by the request's options. The input "bad" fails.
type echoNode struct {
	hold   bool                                         // requests wait until their answer channel is closed
	reject func(http.ResponseWriter, *echoRequest) bool // writes an error response and returns true, or returns false

	mu       sync.Mutex
	requests []*echoRequest
}

func (n *echoNode) open(t *testing.T, coalesce bool) *App {
	t.Helper()
	app, err := Open(t.Context(), Config{Coalesce: coalesce, Client: client.Config{
		Server: "https://node.example", Token: client.StaticToken("a"), Transport: n,
	}})
	if err != nil {
		t.Fatal(err)
	}
	return app
}

func (n *echoNode) RoundTrip(r *http.Request) (*http.Response, error) {
	in := &echoRequest{path: r.URL.Path, answer: make(chan struct{}), ended: make(chan struct{})}
	in.id = r.Header.Get("X-Request-Id")
	defer close(in.ended)
	if err := json.NewDecoder(r.Body).Decode(in); err != nil {
		return nil, err
	}
	n.mu.Lock()
	n.requests = append(n.requests, in)
	hold := n.hold
	n.mu.Unlock()
	if hold {
		select {
		case <-in.answer:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	echo := func(item echoItem) map[string]any {
		if item.data() == "bad" {
			return map[string]any{"error": wire.ItemError{Code: "decrypt-failed"}}
		}
		field := "ciphertext"
		if strings.HasSuffix(in.path, "/decrypt") {
			field = "plaintext"
		}
		text := item.data() + string(item.AssociatedData) + in.Context + in.Usage + in.Algorithm
		return map[string]any{field: []byte(text)}
	}
	w := httptest.NewRecorder()
	switch {
	case n.reject != nil && n.reject(w, in):
	case in.Items != nil:
		var results []map[string]any
		for _, item := range in.Items {
			results = append(results, echo(item))
		}
		writeJSON(w, map[string]any{"results": results})
	case in.data() == "bad":
		writeProblem(w, http.StatusBadRequest, "decrypt-failed")
	default:
		writeJSON(w, echo(in.echoItem))
	}
	return w.Result(), nil
}

// seen returns the requests so far.
func (n *echoNode) seen() []*echoRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.requests)
}

// wantSizes checks the number of items in each request so far. A single request has 0.
func (n *echoNode) wantSizes(t *testing.T, want ...int) {
	t.Helper()
	var got []int
	for _, r := range n.seen() {
		got = append(got, len(r.Items))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the requests had %v items, want %v", got, want)
	}
}

func numbered(n int) []Item {
	items := make([]Item, n)
	for i := range items {
		items[i].Data = fmt.Append(nil, i)
	}
	return items
}

func TestBatchSplitting(t *testing.T) {
	large := Item{Data: make([]byte, batchBytes/3)}
	type rejecter = func(http.ResponseWriter, *echoRequest) bool
	rejectIf := func(status int, code string, when func(*echoRequest) bool) rejecter {
		return func(w http.ResponseWriter, r *echoRequest) bool {
			if when(r) {
				writeProblem(w, status, code)
			}
			return when(r)
		}
	}
	contains := func(data string) func(*echoRequest) bool {
		return func(r *echoRequest) bool {
			return slices.ContainsFunc(r.Items, func(i echoItem) bool { return i.data() == data })
		}
	}
	always := func(*echoRequest) bool { return true }
	for name, c := range map[string]struct {
		items    []Item
		reject   rejecter
		requests []int
		failed   map[int]error
		err      error
	}{
		"no items":   {},
		"item limit": {items: numbered(2001), requests: []int{1000, 1000, 1}},
		"byte limit": {items: []Item{large, large, large}, requests: []int{2, 1}},
		"bad item": {
			items: []Item{{}, {Data: []byte("bad")}, {}}, requests: []int{3},
			failed: map[int]error{1: ErrDecryptFailed},
		},
		"item over the request limit": {
			items: []Item{{}, {Data: make([]byte, maxRequestBytes)}, {}}, requests: []int{1, 1},
			failed: map[int]error{1: ErrTooLarge},
		},
		"item over a lower limit": {
			items: numbered(3), reject: rejectIf(413, "too-large", contains("1")), requests: []int{3, 1, 1, 1},
			failed: map[int]error{1: ErrTooLarge},
		},
		"small burst": {
			items: numbered(8), requests: []int{8, 4, 2, 2, 2, 2},
			reject: rejectIf(429, "rate-limited", func(r *echoRequest) bool { return len(r.Items) > 2 }),
		},
		"one request denied": {
			items: []Item{{Data: make([]byte, batchBytes)}, {Data: []byte("a")}}, requests: []int{1, 1},
			reject: rejectIf(403, "forbidden", func(r *echoRequest) bool { return !contains("a")(r) }),
			failed: map[int]error{0: ErrForbidden},
		},
		"all denied": {
			items: numbered(1), reject: rejectIf(403, "forbidden", always), requests: []int{1},
			failed: map[int]error{0: ErrForbidden}, err: ErrForbidden,
		},
		"later request fails": {
			items: numbered(1002), reject: rejectIf(500, "internal", contains("1000")), requests: []int{1000, 2},
			failed: map[int]error{1000: ErrInternal, 1001: ErrInternal}, err: ErrInternal,
		},
	} {
		t.Run(name, func(t *testing.T) {
			node := &echoNode{reject: c.reject}
			results, err := node.open(t, false).EncryptBatch(t.Context(), "/c", c.items)
			if !errors.Is(err, c.err) || len(results) != len(c.items) {
				t.Fatalf("%d results, %v", len(results), err)
			}
			node.wantSizes(t, c.requests...)
			for i, r := range results {
				if !errors.Is(r.Err, c.failed[i]) ||
					r.Err == nil && !bytes.Equal(r.Data, append(c.items[i].Data, "/c"...)) {
					t.Errorf("item %d: %.20q, %v", i, r.Data, r.Err)
				}
			}
		})
	}
}

func TestBatchOptions(t *testing.T) {
	items := []Item{{Data: []byte("a")}, {Data: []byte("b"), AssociatedData: []byte("/own")}}
	app := new(echoNode).open(t, false)
	results, err := app.EncryptBatch(t.Context(), "/c", items, Bind([]byte("/all")), Usage("/u"), Algorithm("/x"))
	if err := cmp.Or(err, results[0].Err); err != nil {
		t.Fatal(err)
	}
	if string(results[0].Data) != "a/all/c/u/x" || string(results[1].Data) != "b/own/c/u/x" ||
		items[0].AssociatedData != nil {
		t.Errorf("got %q and %q; the first item now has %q", results[0].Data, results[1].Data, items[0].AssociatedData)
	}
}
