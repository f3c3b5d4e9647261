package transport

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
	"time"
)

// FuzzFrame parses arbitrary input as frames and checks that valid ones survive a round trip.
func FuzzFrame(f *testing.F) {
	seeds := [][]byte{
		append(requestHeader(7, 1500*time.Millisecond, "propose", 3), "abc"...),
		append(responseHeader(8, timing{wall: time.Unix(1, 2), elapsed: 3}, 2), "xy"...),
		errorFrame(9, timing{wall: time.Unix(1, 2)}, &RemoteError{Code: "conflict", Detail: "why"}),
		appendHeader(nil, kindCancel, 10, 0),
		appendHeader(nil, kindPing, 0, 0),
		timing{wall: time.Unix(5, 0)}.append(appendHeader(nil, kindPong, 0, clockBytes)),
	}
	for _, s := range seeds {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bufio.NewReader(bytes.NewReader(data))
		rest := data
		for {
			got, err := readFrame(r)
			if err != nil {
				return
			}
			n := frameHeaderBytes + len(got.body)
			if again := append(appendHeader(nil, got.kind, got.id, len(got.body)), got.body...); !bytes.Equal(again, rest[:n]) {
				t.Fatalf("% x became % x", rest[:n], again)
			}
			rest = rest[n:]
			switch got.kind {
			case kindRequest:
				limit, method, payload, err := parseRequest(got.body)
				if err != nil || limit > 1<<31*time.Millisecond {
					continue
				}
				if again := append(requestHeader(got.id, limit, method, len(payload)), payload...); !bytes.Equal(again[frameHeaderBytes:], got.body) {
					t.Fatalf("request % x became % x", got.body, again)
				}
			case kindResponse, kindPong, kindError:
				c, body, err := parseTiming(got.body)
				if err != nil || c.elapsed < 0 {
					continue
				}
				if e, err := parseErrorFrame(body); got.kind == kindError && err == nil && len(e.Detail) <= maxDetailBytes {
					if again := errorFrame(got.id, c, e); !bytes.Equal(again[frameHeaderBytes:], got.body) {
						t.Fatalf("refusal % x became % x", got.body, again)
					}
				}
			}
		}
	})
}

func TestPeer(t *testing.T) {
	for _, s := range []string{"node_1@host:8444", "n@[::1]:1"} {
		if p, err := ParsePeer(s); err != nil || p.String() != s {
			t.Errorf("ParsePeer(%q): got %v, %v, want a peer that formats as the input", s, p, err)
		}
	}
	for _, s := range []string{"", "host:8444", "@host:8444", "node_1@", "a/b@host:1", strings.Repeat("n", maxNodeIDBytes+1) + "@host:1"} {
		if p, err := ParsePeer(s); err == nil {
			t.Errorf("%q is accepted as %v", s, p)
		}
	}
}
