package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cryptoserve/appliance/test/programs"
)

//go:embed testdata breaks.txt
var files embed.FS

// Manifest holds the recorded requests and responses that verify the data stored by a released version.
type Manifest struct {
	Program string    `json:"program"` // version string of the release
	MadeAt  time.Time `json:"made_at"` // time of recording; replay at this time so that tokens are valid
	// Tokens holds the access and session tokens, keyed by the names used in Request.As.
	Tokens   map[string]string `json:"tokens"`
	Requests []Request         `json:"requests"`
}

// Request is a recorded API request with its expected response. Requests must be replayed in order, because the last
// ones in a manifest modify the state.
type Request struct {
	Kind   string            `json:"kind"` // such as "ciphertext"
	Name   string            `json:"name"`
	As     string            `json:"as,omitempty"` // key of the token in Manifest.Tokens
	Method string            `json:"method"`
	Path   string            `json:"path"`
	Header map[string]string `json:"header,omitempty"`
	Body   []byte            `json:"body,omitempty"`
	Status int               `json:"status"`
	// Answer is the minimum that a JSON response must contain; see MissingFields. Bytes is the exact body of any other
	// response.
	Answer json.RawMessage `json:"answer,omitempty"`
	Bytes  []byte          `json:"bytes,omitempty"`

	partial bool // expect only the fields already in Answer; record no others
}

const (
	manifestFile = "manifest.json"
	nodeArchive  = "node.tar.gz"
	configFile   = "config.yaml"
	// dirMark is the placeholder for the node's directory in the archived configuration file, which uses absolute paths.
	dirMark = "@DIR@"
	// apiMark and clusterMark are the placeholders for the node's listen addresses in the archived configuration file.
	// They are replaced with free ports, because a cluster member cannot listen on port 0.
	apiMark     = "@API@"
	clusterMark = "@CLUSTER@"
)

// addresses holds a node's API and cluster listen addresses.
type addresses struct{ api, cluster string }

func freeAddresses() (addresses, error) {
	port, err := programs.FreePorts(2)
	return addresses{fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)}, err
}

// Versions returns the names of the released versions, such as v2.
func Versions() ([]string, error) {
	list, err := fs.ReadDir(files, "testdata")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names, nil
}

// File returns the contents of a file in the testdata directory of a released version.
func File(version, name string) ([]byte, error) {
	return fs.ReadFile(files, "testdata/"+version+"/"+name)
}

// Unpack extracts the archived node of a release into dir, which must not exist yet. It sets the listen addresses in
// dir/config.yaml to free ports.
func Unpack(version, dir string) (*Manifest, error) {
	raw, err := File(version, nodeArchive)
	if err != nil {
		return nil, err
	}
	return unpack(raw, dir)
}

func unpack(raw []byte, dir string) (*Manifest, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	packed, err := gzip.NewReader(bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }() // each file is closed after it is written
	m := &Manifest{}
	for r := tar.NewReader(packed); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return m, nil
		}
		if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeDir {
			if err := root.MkdirAll(h.Name, 0o700); err != nil {
				return nil, err
			}
			continue
		}
		data, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		switch h.Name {
		case manifestFile:
			if err := json.Unmarshal(data, m); err != nil {
				return nil, fmt.Errorf("%s: %w", manifestFile, err)
			}
			continue
		case configFile:
			at, err := freeAddresses()
			if err != nil {
				return nil, err
			}
			data = []byte(strings.NewReplacer(dirMark, dir, apiMark, at.api, clusterMark, at.cluster).Replace(string(data)))
		}
		if err := root.WriteFile(h.Name, data, 0o600); err != nil {
			return nil, err
		}
	}
}

// pack is the inverse of unpack.
func pack(dir string, at addresses, m *Manifest) ([]byte, error) {
	var out bytes.Buffer
	packed, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	w := tar.NewWriter(packed)
	add := func(name string, data []byte) error {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))}); err != nil {
			return err
		}
		_, err := w.Write(data)
		return err
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil || name == "." || d.Type()&(fs.ModeSocket|fs.ModeNamedPipe) != 0 {
			return err
		}
		if d.IsDir() {
			return w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o700})
		}
		data, err := os.ReadFile(path) // #nosec G122 -- the directory has no other writer
		if err != nil {
			return err
		}
		if name == configFile {
			data = []byte(strings.NewReplacer(dir, dirMark, at.api, apiMark, at.cluster, clusterMark).Replace(string(data)))
		}
		return add(name, data)
	})
	if err != nil {
		return nil, err
	}
	list, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	err = errors.Join(add(manifestFile, list), w.Close(), packed.Close())
	return out.Bytes(), err
}

// Send sends a request and returns the response status and body. If the node responds with 429 and Retry-After, Send
// waits and retries.
func (m *Manifest) Send(ctx context.Context, c *http.Client, url string, q *Request) (status int, answer []byte, err error) {
	for {
		r, err := http.NewRequestWithContext(ctx, q.Method, url+q.Path, bytes.NewReader(q.Body))
		if err != nil {
			return 0, nil, err
		}
		if len(q.Body) > 0 {
			r.Header.Set("Content-Type", "application/json")
		}
		for name, value := range q.Header {
			r.Header.Set(name, value)
		}
		if q.As != "" {
			r.Header.Set("Authorization", "Bearer "+m.Tokens[q.As])
		}
		resp, err := c.Do(r)
		if err != nil {
			return 0, nil, err
		}
		answer, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			return 0, nil, err
		}
		wait, err := strconv.Atoi(resp.Header.Get("Retry-After"))
		if resp.StatusCode != http.StatusTooManyRequests || err != nil {
			return resp.StatusCode, answer, nil
		}
		select {
		case <-time.After(time.Duration(wait) * time.Second):
		case <-ctx.Done():
			return 0, nil, ctx.Err()
		}
	}
}

// Check sends a request and returns an error if the response differs from the recorded one.
func (m *Manifest) Check(ctx context.Context, c *http.Client, url string, q *Request) error {
	status, answer, err := m.Send(ctx, c, url, q)
	switch {
	case err != nil:
		return err
	case status != q.Status:
		return fmt.Errorf("status %d, want %d: %.300s", status, q.Status, answer)
	case q.Answer == nil && !bytes.Equal(answer, q.Bytes):
		return fmt.Errorf("the response (%d bytes) differs from the recorded response (%d bytes)", len(answer), len(q.Bytes))
	case q.Answer == nil:
		return nil
	}
	lacks, err := MissingFields(answer, q.Answer, proseOf(q.Path)...)
	if err == nil && len(lacks) > 0 {
		err = errors.New(strings.Join(lacks, "; "))
	}
	return err
}
