package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cryptoserve/api/client"
)

// rereadInterval is the minimum time between attempts to read an unusable CA file that has not changed.
const rereadInterval = time.Second

// cluster holds the API client, and replaces it when the CA file changes.
type cluster struct {
	learned atomic.Pointer[string] // the cluster's addresses, separated by commas
	warning atomic.Pointer[string] // for the next response

	mu       sync.Mutex
	settings settings // with the roots that client trusts
	client   *client.Client
	file     os.FileInfo // the CA file before the latest read; nil if there was none
	problem  string      // why that read failed
	readAt   time.Time
}

func newCluster(s settings, learned string) (*cluster, error) {
	c := new(cluster)
	c.learned.Store(&learned)
	return c, c.connect(s)
}

// connect starts with new connections, so that a removed CA is no longer trusted. Requests in progress finish.
func (c *cluster) connect(s settings) error {
	cfg := s.clientConfig()
	cfg.Learned = strings.FieldsFunc(*c.learned.Load(), func(r rune) bool { return r == ',' })
	cfg.OnDiscovery = func(a client.Addresses) { c.learned.Store(new(strings.Join(a.Servers, ","))) }
	cfg.OnWarning = func(warning string) { c.warning.Store(&warning) }

	next, err := client.New(cfg)
	if err != nil {
		return err
	}

	if c.client != nil {
		c.client.CloseIdleConnections()
	}
	c.settings = s
	c.client = next
	return nil
}

// current returns a client that trusts the latest usable content of the CA file.
func (c *cluster) current(ctx context.Context) *client.Client {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.settings.CA == "" {
		return c.client
	}

	file, err := os.Stat(c.settings.CA)
	retryDue := c.problem != "" && time.Since(c.readAt) > rereadInterval
	if err == nil && unchanged(c.file, file) && !retryDue {
		return c.client
	}

	c.file = file
	c.readAt = time.Now()
	if err == nil {
		err = c.reread(ctx)
	}
	c.report(err)
	return c.client
}

func unchanged(before, now os.FileInfo) bool {
	if before == nil || !os.SameFile(before, now) {
		return false
	}

	// Unlike the modification time, the change time also reveals a copy that preserves timestamps.
	sameTime := before.Sys().(*syscall.Stat_t).Ctim == now.Sys().(*syscall.Stat_t).Ctim
	return sameTime && before.Size() == now.Size()
}

func (c *cluster) reread(ctx context.Context) error {
	if !c.file.Mode().IsRegular() { // a pipe would block all requests
		return errors.New("it is not a regular file")
	}

	s := c.settings
	if err := s.readRoots(ctx); err != nil {
		return err
	}

	if bytes.Equal(s.Roots, c.settings.Roots) {
		return nil
	}
	return c.connect(s)
}

// report warns once about each problem with the CA file.
func (c *cluster) report(err error) {
	var problem string
	if err != nil {
		problem = fmt.Sprintf("cannot reread the CA file %s, so the previous CAs stay trusted: %v", c.settings.CA, err)
	}

	if problem != "" && problem != c.problem {
		c.warning.Store(&problem)
	}
	c.problem = problem
}
