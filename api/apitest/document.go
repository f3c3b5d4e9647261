// Package apitest validates requests and responses against the API's OpenAPI document, for tests that use a real server.
//
// Document provides the operations and schemas. Transport wraps a client's transport to validate every response
// automatically.
package apitest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"cryptoserve/api"
)

// base is the document's URI in the schema compiler. It is never fetched.
const base = "urn:cryptoserve:openapi"

// Operation is one operation of the document.
type Operation struct {
	ID     string
	Method string
	Path   string // as in the document: /api/v1/contexts/{context}/rotate
	Tag    string // the operation's OpenAPI tag
	Roles  []string
	States []string
	// GeneratesKey is x-generates-key, and LongRunning is x-long-running.
	GeneratesKey, LongRunning bool
	// Anonymous operations need no credential.
	Anonymous bool
	HasBody   bool
	Statuses  []int // documented response statuses, sorted
}

// Document is the API's OpenAPI document. It is not safe for concurrent use, because schemas are compiled on first use.
type Document struct {
	root       map[string]any
	operations []Operation
	compiler   *jsonschema.Compiler
	schemas    map[string]*jsonschema.Schema // compiled schemas, by path
}

// Load reads the OpenAPI document that the API server publishes.
func Load() (*Document, error) {
	var tree any
	if err := yaml.Load(api.Document, &tree, yaml.WithKnownFields()); err != nil {
		return nil, fmt.Errorf("read openapi.yaml: %w", err)
	}
	text, err := json.Marshal(tree)
	if err != nil {
		return nil, fmt.Errorf("read openapi.yaml: %w", err)
	}
	tree, err = jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("read openapi.yaml: %w", err)
	}
	root, ok := tree.(map[string]any)
	if !ok {
		return nil, errors.New("invalid openapi.yaml: the top-level value is not an object")
	}
	closeEnums(root)
	d := &Document{root: root, compiler: jsonschema.NewCompiler(), schemas: map[string]*jsonschema.Schema{}}
	d.compiler.DefaultDraft(jsonschema.Draft2020)
	d.compiler.AssertFormat()
	d.compiler.AssertContent()
	d.compiler.UseRegexpEngine(pattern)
	if err := d.compiler.AddResource(base, root); err != nil {
		return nil, fmt.Errorf("read openapi.yaml: %w", err)
	}
	d.collect()
	return d, nil
}

// closeEnums turns each x-extensible-enum into an enum. Clients must accept values that later versions add, but this
// version must use only the listed ones.
func closeEnums(node any) {
	switch node := node.(type) {
	case map[string]any:
		if values, ok := node["x-extensible-enum"]; ok {
			node["enum"] = values
		}
		for _, member := range node {
			closeEnums(member)
		}
	case []any:
		for _, item := range node {
			closeEnums(item)
		}
	}
}

// base64Pattern is the document's pattern for byte strings. Under the race detector, package regexp takes seconds to
// match it against a few megabytes.
const base64Pattern = "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$"

// base64Text is a fast matcher for base64Pattern.
type base64Text struct{}

func (base64Text) String() string { return base64Pattern }

func (base64Text) MatchString(s string) bool {
	digits := strings.TrimSuffix(strings.TrimSuffix(s, "="), "=")
	return len(s)%4 == 0 && strings.TrimLeft(digits, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") == ""
}

func pattern(text string) (jsonschema.Regexp, error) {
	if text == base64Pattern {
		return base64Text{}, nil
	}
	return regexp.Compile(text)
}

// Operations returns the operations, sorted by path and method.
func (d *Document) Operations() []Operation { return slices.Clone(d.operations) }

// SchemaNames returns the sorted names of the document's component schemas.
func (d *Document) SchemaNames() []string {
	return slices.Sorted(maps.Keys(object(object(d.root["components"])["schemas"])))
}

// Schema returns the named schema from the components section of the OpenAPI document.
func (d *Document) Schema(name string) (*jsonschema.Schema, error) {
	return d.schema("components", "schemas", name)
}

func (d *Document) collect() {
	for path, item := range object(d.root["paths"]) {
		for method, node := range object(item) {
			op := object(node)
			security, overridden := op["security"].([]any)
			d.operations = append(d.operations, Operation{
				ID: text(op["operationId"]), Method: strings.ToUpper(method), Path: path,
				Tag: strings.Join(texts(op["tags"]), " "), Roles: texts(op["x-roles"]), States: texts(op["x-states"]),
				GeneratesKey: op["x-generates-key"] == true, LongRunning: op["x-long-running"] == true,
				Anonymous: overridden && len(security) == 0,
				HasBody:   op["requestBody"] != nil,
				Statuses:  statuses(op),
			})
		}
	}
	slices.SortFunc(d.operations, func(a, b Operation) int {
		return strings.Compare(a.Path+" "+a.Method, b.Path+" "+b.Method)
	})
}

func statuses(operation map[string]any) []int {
	var list []int
	for name := range object(operation["responses"]) {
		status, err := strconv.Atoi(name)
		if err != nil {
			panic("openapi.yaml has a response key that is not a status code: " + name)
		}
		list = append(list, status)
	}
	slices.Sort(list)
	return list
}

// Find returns the operation that matches a request's method and path.
func (d *Document) Find(method, path string) (*Operation, bool) {
	for i, op := range d.operations {
		if op.Method == method && matches(op.Path, path) {
			return &d.operations[i], true
		}
	}
	return nil, false
}

func matches(template, path string) bool {
	want, got := strings.Split(template, "/"), strings.Split(path, "/")
	return slices.EqualFunc(want, got, func(w, g string) bool {
		return w == g || (strings.HasPrefix(w, "{") && g != "")
	})
}

// RequestSchema returns the schema of the JSON body of a request.
func (d *Document) RequestSchema(method, path string) (*jsonschema.Schema, error) {
	op, ok := d.Find(method, path)
	if !ok {
		return nil, fmt.Errorf("%s %s is not in the OpenAPI document", method, path)
	}
	return d.schema("paths", op.Path, strings.ToLower(op.Method), "requestBody", "content", "application/json", "schema")
}

// BodyMayBeAbsent reports whether an operation's request body is optional.
func (d *Document) BodyMayBeAbsent(method, path string) bool {
	op, ok := d.Find(method, path)
	if !ok {
		return false
	}
	_, body, err := d.resolve([]string{"paths", op.Path, strings.ToLower(op.Method), "requestBody"})
	return err != nil || body["required"] != true
}

// CheckRequest validates a request body against the document.
func (d *Document) CheckRequest(method, path string, body []byte) error {
	s, err := d.RequestSchema(method, path)
	if err != nil {
		return err
	}
	return validate(s, body)
}

// CheckAnswer validates a response's status, headers (including trailers), media type and body against the document.
// The response to an undocumented operation must be a problem document.
func (d *Document) CheckAnswer(method, path string, status int, h http.Header, body []byte) error {
	place := []string{"components", "responses", "NotFound"}
	if op, ok := d.Find(method, path); ok {
		place = []string{"paths", op.Path, strings.ToLower(op.Method), "responses", strconv.Itoa(status)}
	} else if status != http.StatusNotFound && status != http.StatusMethodNotAllowed && status != http.StatusServiceUnavailable {
		return fmt.Errorf("%s %s is not in the OpenAPI document but returned status %d", method, path, status)
	}
	if err := d.checkResponse(place, h, body); err != nil {
		return fmt.Errorf("%s %s, status %d: %w", method, path, status, err)
	}
	if isProblem(h) {
		var p struct{ Status int }
		if err := json.Unmarshal(body, &p); err != nil || p.Status != status {
			return fmt.Errorf("%s %s: the problem document has status %d, but the response has %d", method, path, p.Status, status)
		}
	}
	return nil
}

func isProblem(h http.Header) bool { return h.Get("Content-Type") == "application/problem+json" }

func (d *Document) checkResponse(place []string, h http.Header, body []byte) error {
	place, response, err := d.resolve(place)
	if err != nil {
		return err
	}
	for name := range object(response["headers"]) {
		header := append(slices.Clone(place), "headers", name)
		if err := d.checkHeader(header, h.Values(name)); err != nil {
			return fmt.Errorf("header %s: %w", name, err)
		}
	}
	if response["content"] == nil && len(body) == 0 && h.Get("Content-Type") == "" {
		return nil
	}
	mediaType, _, err := mime.ParseMediaType(h.Get("Content-Type"))
	if err != nil {
		return fmt.Errorf("Content-Type: %w", err)
	}
	media, ok := object(response["content"])[mediaType]
	if !ok {
		return fmt.Errorf("media type %s is not in the OpenAPI document", mediaType)
	}
	if object(media)["schema"] == nil || !strings.HasSuffix(mediaType, "json") || mediaType == "application/x-ndjson" {
		return nil
	}
	s, err := d.schema(append(place, "content", mediaType, "schema")...)
	if err != nil {
		return err
	}
	return validate(s, body)
}

func (d *Document) checkHeader(place []string, values []string) error {
	place, header, err := d.resolve(place)
	if err != nil {
		return err
	}
	if len(values) == 0 && header["required"] != true {
		return nil
	}
	s, err := d.schema(append(place, "schema")...)
	if err != nil {
		return err
	}
	if text(object(header["schema"])["type"]) == "array" { // one header line per element
		list := make([]any, len(values))
		for i, v := range values {
			list[i] = v
		}
		return s.Validate(list)
	}
	if len(values) != 1 {
		return fmt.Errorf("%d values, want one", len(values))
	}
	return s.Validate(values[0])
}

// resolve looks up a path in the OpenAPI document, following any $ref. It returns the resolved path and the object.
func (d *Document) resolve(place []string) ([]string, map[string]any, error) {
	node := any(d.root)
	for i, name := range place {
		next, ok := object(node)[name]
		if !ok {
			return nil, nil, fmt.Errorf("the OpenAPI document has no entry for %s", strings.Join(place[:i+1], " "))
		}
		node = next
	}
	if ref := text(object(node)["$ref"]); ref != "" {
		return d.resolve(strings.Split(strings.TrimPrefix(ref, "#/"), "/"))
	}
	return place, object(node), nil
}

// inPointer escapes a name for a JSON pointer.
var inPointer = strings.NewReplacer("~", "~0", "/", "~1")

// schema returns the compiled schema at a path in the document.
func (d *Document) schema(place ...string) (*jsonschema.Schema, error) {
	key := strings.Join(place, "\x00")
	if s, ok := d.schemas[key]; ok {
		return s, nil
	}
	pointer := ""
	for _, name := range place {
		pointer += "/" + url.PathEscape(inPointer.Replace(name))
	}
	s, err := d.compiler.Compile(base + "#" + pointer)
	if err == nil {
		d.schemas[key] = s
	}
	return s, err
}

func validate(s *jsonschema.Schema, body []byte) error {
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("the body is not JSON: %w", err)
	}
	return s.Validate(v)
}

func object(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}

func text(v any) string {
	s, _ := v.(string)
	return s
}

func texts(v any) []string {
	list, _ := v.([]any)
	out := make([]string, 0, len(list))
	for _, e := range list {
		out = append(out, text(e))
	}
	return out
}
