package sdk

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/requestid"
)

func labeled(ctx context.Context, t *testing.T, label string) context.Context {
	t.Helper()
	if label == "" {
		return ctx
	}
	ctx, err := WithLabel(ctx, label)
	if err != nil {
		t.Error(err)
	}
	return ctx
}

func TestCoalescingKeepsLabelsApart(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		for range laneRequests + 2 {
			for _, label := range []string{"alice", "", "bob"} {
				c.start(func(ctx context.Context) ([]byte, error) {
					return c.app.Decrypt(labeled(ctx, c.t, label), "/c", []byte("for "+label))
				})
			}
		}
		c.answerAll()

		batched := map[string]int{}
		for _, request := range c.seen() {
			label, _, _ := strings.Cut(request.id, ".")
			batched[label] += len(request.Items)
			for _, item := range slices.Concat(request.Items, []echoItem{request.echoItem}) {
				if item.data() != "" && item.data() != "for "+label {
					c.t.Errorf("the request %q carries the item %q", request.id, item.data())
				}
			}
		}
		if want := map[string]int{"alice": 2, "": 2, "bob": 2}; !maps.Equal(batched, want) {
			c.t.Errorf("batched calls: got %v, want %v", batched, want)
		}
	})
}

// labelCheckingSource fails the test if a label could reach the requests of a token refresh.
type labelCheckingSource struct{ t *testing.T }

func (s labelCheckingSource) Token(ctx context.Context) (string, error) {
	if !requestid.FromContext(ctx).IsZero() {
		s.t.Error("the token source received a label")
	}
	return "a", nil
}

func TestLabelStaysWithItsCall(t *testing.T) {
	node := &echoNode{}
	app, err := Open(t.Context(), Config{Client: client.Config{
		Server: "https://node.example", Token: labelCheckingSource{t}, Transport: node,
	}})
	if err != nil {
		t.Fatal(err)
	}

	alice := labeled(t.Context(), t, "alice")
	rejected, err := WithLabel(alice, "bob@example.com")
	if err == nil {
		t.Error("an email address was accepted")
	}

	for _, ctx := range []context.Context{alice, labeled(alice, t, "bob"), rejected, t.Context()} {
		if _, err := app.Encrypt(ctx, "/c", []byte("a")); err != nil {
			t.Fatal(err)
		}
	}

	var got []string
	for _, request := range node.seen() {
		got = append(got, strings.TrimRight(request.id, "0123456789"))
	}
	if want := []string{"alice.", "bob.", "", ""}; !slices.Equal(got, want) {
		t.Errorf("got IDs that start with %q, want %q", got, want)
	}
}
