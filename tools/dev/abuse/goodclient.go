package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// callInterval is the pause between two requests of the well-behaved client.
const callInterval = 20 * time.Millisecond

// callStats records the latencies and failures of the well-behaved client's requests.
type callStats struct {
	latencies []time.Duration
	failed    int
	lastErr   error // most recent failure
}

// percentile returns the request latency at the given percentile, or 0 if there were no requests.
func (c *callStats) percentile(percent int) time.Duration {
	if len(c.latencies) == 0 {
		return 0
	}
	slices.Sort(c.latencies)
	return c.latencies[min(len(c.latencies)-1, len(c.latencies)*percent/100)].Round(100 * time.Microsecond)
}

// runGoodClient acts as the well-behaved client. It sends encrypt requests until ctx is canceled, and opens a new
// connection for every tenth request.
func runGoodClient(ctx context.Context, n *node) *callStats {
	var c callStats
	transport := &http.Transport{TLSClientConfig: n.tls.Clone()}
	client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
	for i := 0; ctx.Err() == nil; i++ {
		if i%10 == 0 {
			transport.CloseIdleConnections()
		}
		began := time.Now()
		if err := encrypt(client, n); err != nil {
			c.failed++
			c.lastErr = err
		}
		c.latencies = append(c.latencies, time.Since(began))
		time.Sleep(callInterval)
	}
	return &c
}

func encrypt(client *http.Client, n *node) error {
	r, err := http.NewRequest(http.MethodPost, "https://"+n.address+"/api/v1/crypto/encrypt",
		strings.NewReader(`{"context":"user-pii","plaintext":"aGVsbG8="}`))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+n.token)
	r.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(r)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = errors.Join(err, fmt.Errorf("%s: %s", resp.Status, body))
	}
	return errors.Join(err, resp.Body.Close())
}
