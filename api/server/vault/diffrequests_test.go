package vault_test

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

const differentialDir = "testdata/differential/"

// requestFiles are sent in this order, to one server. Each line of a file is a request:
//
//	NAME METHOD PATH [HEADER:PERCENT-ENCODED-VALUE ...] [BODY]
//
// ${NAME.data.field} is a value from an earlier response in the same file, ${100} is that many letters, and any other
// ${name} is one of target.credentials. A request without a token header gets ${token}.
//
// A line with ${empty:FIELD,...} stands for one request for each field and each of emptyValues.
var requestFiles = []string{"system", "auth", "kv1", "kv2", "keys", "transit", "empty"}

// emptyValues are what client libraries send for an option that is not set.
var emptyValues = []string{`null`, `""`, `[]`, `{}`}

var (
	requestPattern  = regexp.MustCompile(`^(\S+) ([A-Z]+) (\S+)((?: [A-Z][\w-]+:\S*)*)(?: (.+))?$`)
	variablePattern = regexp.MustCompile(`\$\{[^}]+}`)
	emptyPattern    = regexp.MustCompile(`^(\S+)( .*)\$\{empty:([^}]+)}(.*)$`)
)

// target is a server with the mounts and credentials that the requests expect.
type target struct {
	url         string
	credentials map[string]string
	send        func(*http.Request) (status int, body []byte)
}

// observation is the part of a response that is the same in every run.
type observation struct {
	Request  string `json:"request"`  // FILE/NAME
	Checksum uint32 `json:"checksum"` // of the request's line, to detect a stale recording
	Status   int    `json:"status"`
	Shape    any    `json:"shape,omitempty"`

	errors any // explains a failure of the test
}

// probesEmpty reports whether the request comes from a line with ${empty:...}. Only its status and the presence of
// warnings are compared, and only if Vault accepts it: the appliance may be more lenient.
func (o observation) probesEmpty() bool { return strings.Contains(o.Request, "=") }

// requestLines returns the requests of a file.
func requestLines(file string) (lines []string) {
	for line := range strings.SplitSeq(string(must(os.ReadFile(differentialDir+file+".requests"))), "\n") {
		switch m := emptyPattern.FindStringSubmatch(line); {
		case line == "" || line[0] == '#':
		case m == nil:
			lines = append(lines, line)
		default:
			for field := range strings.SplitSeq(m[3], ",") {
				for _, v := range emptyValues {
					lines = append(lines, fmt.Sprintf("%s:%s=%s%s%q:%s%s", m[1], field, v, m[2], field, v, m[4]))
				}
			}
		}
	}
	return lines
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// observe sends all requests.
func (s *target) observe(t *testing.T) (all []observation) {
	for _, file := range requestFiles {
		responses := map[string]any{}
		for _, line := range requestLines(file) {
			m := requestPattern.FindStringSubmatch(s.expand(t, line, responses))
			if m == nil {
				t.Fatalf("%s: malformed request: %s", file, line)
			}
			name, method, path := m[1], m[2], m[3]
			if _, ok := responses[name]; ok {
				t.Fatalf("%s: two requests are named %s", file, name)
			}
			status, body := s.call(t, method, path, m[4], m[5])
			responses[name] = body
			o := observation{
				Request: file + "/" + name, Checksum: crc32.ChecksumIEEE([]byte(line)), Status: status,
				Shape: shapeOf(path, body), errors: []any{valueAt(body, "errors"), valueAt(body, "warnings")},
			}
			if o.probesEmpty() {
				o.Shape = map[string]any{"warnings": valueAt(o.Shape, "warnings")}
			}
			all = append(all, o)
		}
	}
	return all
}

func (s *target) expand(t *testing.T, line string, responses map[string]any) string {
	return variablePattern.ReplaceAllStringFunc(line, func(variable string) string {
		name := strings.Trim(variable, "${}")
		if n, err := strconv.Atoi(name); err == nil {
			return strings.Repeat("a", n)
		}
		if value, ok := s.credentials[name]; ok {
			return value
		}
		if request, _, _ := strings.Cut(name, "."); responses[request] == nil {
			t.Fatalf("%s is not defined", variable)
		}
		return fmt.Sprint(valueAt(responses, name))
	})
}

func (s *target) call(t *testing.T, method, path, headers, body string) (status int, decoded any) {
	q := must(http.NewRequestWithContext(t.Context(), method, s.url+"/v1/"+path, strings.NewReader(body)))
	for header := range strings.FieldsSeq(headers) {
		name, value, _ := strings.Cut(header, ":")
		q.Header.Add(name, must(url.PathUnescape(value)))
	}
	if q.Header["X-Vault-Token"] == nil && q.Header["Authorization"] == nil {
		q.Header.Set("X-Vault-Token", s.credentials["token"])
	}
	if method == http.MethodPatch && q.Header["Content-Type"] == nil {
		q.Header.Set("Content-Type", "application/merge-patch+json")
	}
	status, text := s.send(q)
	if len(text) > 0 && method != http.MethodHead && json.Unmarshal(text, &decoded) != nil {
		t.Fatalf("%s %s: the response is not JSON: %.200s", method, path, text)
	}
	return status, decoded
}

// valueAt returns the value at a path such as "auth.client_token", or nil.
func valueAt(v any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}
