package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const (
	secretName = "chaos"
	secretURL  = "/v1/secret/data/" + secretName
)

type object = map[string]any

// writeSecrets writes the secret, and reads each acknowledged version back from a random node.
func writeSecrets(ctx context.Context, c *client) {
	for c.pause(ctx, 50*time.Millisecond, 250*time.Millisecond) {
		n := c.anyNode()
		written := c.history.Do(c.id, n.Name, WriteSecret, secretName, func() Result { return c.cluster.WriteSecret(ctx, n) })
		if written.Outcome == OK {
			c.readSecret(ctx, c.id, c.anyNode())
		}
	}
}

// readSecrets stays on one node, so that a former leader is asked while the others accept writes.
func (c *client) readSecrets(ctx context.Context, n *Node) {
	for c.pause(ctx, 20*time.Millisecond, 150*time.Millisecond) {
		c.readSecret(ctx, c.id, n)
	}
}

func (w *workload) readSecret(ctx context.Context, client int, n *Node) Result {
	return w.history.Do(client, n.Name, ReadSecret, secretName, func() Result { return w.cluster.ReadSecret(ctx, n) })
}

// readFinalSecret adds a read on each node to the history, so that the loss of the last write is noticed too.
func (w *workload) readFinalSecret(ctx context.Context) error {
	return forEach(w.cluster.Nodes(), func(n *Node) error {
		return eventually(ctx, func() error {
			if read := w.readSecret(ctx, 0, n); read.Outcome != OK {
				return fmt.Errorf("read the secret at %s: %s", n.Name, read.Detail)
			}
			return nil
		})
	})
}

// WriteSecret writes through the Vault-compatible API.
func (s *REST) WriteSecret(ctx context.Context, n *Node) Result {
	reply := s.send(ctx, n, http.MethodPost, secretURL, s.Vault, object{"data": object{"password": "example"}})
	result := reply.Result()

	if written, err := Read[struct{ Data struct{ Version uint64 } }](reply); err == nil {
		result.Value = written.Data.Version
	}
	return result
}

// ReadSecret returns version 0 if the node does not find the secret.
func (s *REST) ReadSecret(ctx context.Context, n *Node) Result {
	reply := s.send(ctx, n, http.MethodGet, secretURL, s.Vault, nil)
	result := reply.Result()
	if reply.Status == http.StatusNotFound {
		result.Outcome = OK
	}

	type secret struct{ Metadata struct{ Version uint64 } }
	if read, err := Read[struct{ Data secret }](reply); err == nil {
		result.Value = read.Data.Metadata.Version
	}
	return result
}
