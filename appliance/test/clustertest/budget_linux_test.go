package clustertest

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestBudgetOverTheCluster exhausts an application's decryption budget on one node and checks that another node soon
// enforces it.
func TestBudgetOverTheCluster(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const budget, name = 40, "bounded"
	c := startCluster(t, 2)
	ctx := context.Background()
	if a := c.Create(ctx, c.nodes[0], name); a.Outcome != OK {
		t.Fatalf("create the context: got %+v, want OK", a)
	}
	sealed, a := c.Encrypt(ctx, c.nodes[0], name)
	if a.Outcome != OK {
		t.Fatalf("encrypt: got %+v, want OK", a)
	}
	bounded := grants(name)
	bounded[0].Budget = &wire.GrantBudget{Records: budget, Seconds: 3600}
	path := applications + "/" + c.right(name).application
	if a := c.send(ctx, c.nodes[0], http.MethodPut, path, c.Admin, wire.ChangeApplicationRequest{Grants: bounded}).Result(); a.Outcome != OK {
		t.Fatalf("change the grants: got %+v, want OK", a)
	}
	spend := func(n *Node, pause time.Duration) (passed int) {
		for {
			switch a := c.Decrypt(ctx, n, name, sealed); {
			case a.Outcome == OK && passed < budget:
				passed++
			case a.Outcome == Refused && strings.Contains(a.Detail, "rate-limited"):
				return passed
			default:
				t.Fatalf("%s, after %d: %+v", n.Name, passed, a)
			}
			time.Sleep(pause)
		}
	}
	if n := spend(c.nodes[0], 0); n != budget {
		t.Errorf("the first node let %d pass, want %d", n, budget)
	}
	// Usage propagates after 100 ms, or later on a busy host. Without propagation, the second node would allow the full
	// budget again.
	n := spend(c.nodes[1], 250*time.Millisecond)
	t.Logf("beyond the budget the second node let %d pass", n)
	if n == budget {
		t.Error("the second node counted for itself")
	}
}
