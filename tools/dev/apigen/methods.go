package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	apiPrefix = "/api/v1/"
	jsonType  = "application/json"
)

// methodConfig holds the contents of client/overrides.yaml. That file documents the fields.
type methodConfig struct {
	Skip          []string                  `yaml:"skip"`
	Repeatable    []string                  `yaml:"repeatable"`
	PathArguments map[string]string         `yaml:"pathArguments"`
	Methods       map[string]methodOverride `yaml:"methods"`
}

type methodOverride struct {
	Name      string   `yaml:"name"`
	Arguments []string `yaml:"arguments"`
	Result    string   `yaml:"result"`
	PagedOnly bool     `yaml:"pagedOnly"`
	NullBytes bool     `yaml:"nullBytes"`
	Note      string   `yaml:"note"`
}

// operation is an OpenAPI operation (one HTTP method on one path), with the data needed to generate its Go methods.
type operation struct {
	*node
	methodOverride
	id, verb, path    string
	request, response *structType // nil unless the body is a JSON object with properties

	parameters []string // parameters of the Go method, excluding ctx
	endpoint   string   // Go expression for the request path
}

// methodSet builds the methods of client.Client.
type methodSet struct {
	problems
	config methodConfig
	types  *typeSet
	ids    []string
	out    strings.Builder
}

func (s *methodSet) addOperations(doc *node) {
	for path, item := range doc.get("paths").all() {
		for verb, n := range item.all() {
			op := &operation{node: n, id: n.str("operationId"), verb: strings.ToUpper(verb), path: path}
			op.methodOverride = s.config.Methods[op.id]
			op.request = s.bodyType(op, op.get("requestBody"), "Request", "the request body")
			op.response = s.bodyType(op, op.success(), "Response", "the response")
			s.ids = append(s.ids, op.id)
			if slices.Contains(s.config.Skip, op.id) {
				continue
			}
			if err := s.addMethods(op); err != nil {
				s.errorf("%s: %w; write its method by hand and add it to 'skip' in %s", op.id, err, methodOverrides)
			}
		}
	}
}

func (op *operation) success() *node {
	response, _ := cmp.Or(op.get("responses", "200"), op.get("responses", "201")).resolve()
	return response
}

// bodyType returns the struct type of a request or response body. It records which operation uses the type, for the
// type's doc comment.
func (s *methodSet) bodyType(op *operation, body *node, suffix, role string) *structType {
	body, _ = body.resolve()
	t := s.types.structOf(body.get("content", jsonType, "schema"), exportedName(op.id)+suffix)
	if t != nil {
		t.roles = append(t.roles, fmt.Sprintf("%s of %s %s", role, op.verb, op.path))
	}
	return t
}

var namePrefix = regexp.MustCompile(`^(?:list|read)([A-Z])`)

func (s *methodSet) addMethods(op *operation) error {
	op.Name = cmp.Or(op.Name, exportedName(namePrefix.ReplaceAllString(op.id, "$1")))
	body, _ := op.get("requestBody").resolve()
	if !isJSONObject(op.success()) || body != nil && !isJSONObject(body) {
		return errors.New("its request body or response is not a JSON object")
	}
	paged, err := op.paged()
	if err != nil {
		return err
	}
	if err := s.bindPath(op); err != nil {
		return err
	}
	result, err := op.resultField(paged)
	if err != nil {
		return err
	}
	if !op.PagedOnly {
		if err := s.addCall(op, result, paged); err != nil {
			return err
		}
	}
	if paged {
		s.addIterator(op, result)
	}
	return nil
}

func isJSONObject(body *node) bool {
	schema, _ := body.get("content", jsonType, "schema").resolve()
	return schema.str("type") == "object"
}

// pageParameters are the query parameters that client.Page can set, the last four through its Filter field.
var pageParameters = []string{"limit", "after", "prefix", "total", "contains", "sort", "team", "environment", "status", "context"}

// paged reports whether the operation takes a page cursor. Any other query parameter is an error.
func (op *operation) paged() (paged bool, err error) {
	for _, parameter := range op.list("parameters") {
		parameter, _ = parameter.resolve()
		name := parameter.str("name")
		// If an operation also accepts a binary stream, its query parameters apply only to that streaming form. The
		// generated method sends JSON and does not need them.
		if parameter.str("in") != "query" || op.get("requestBody", "content", "application/octet-stream") != nil {
			continue
		}
		if !slices.Contains(pageParameters, name) {
			return false, fmt.Errorf("it has the query parameter %s", name)
		}
		paged = paged || name == "after"
	}
	return paged, nil
}

var pathForm = regexp.MustCompile(`^` + apiPrefix + `([^{]+?)(?:/\{(\w+)\}(?:/([^{]+))?)?$`)

// bindPath sets op.endpoint. If the path has a parameter, it adds a matching parameter to the Go method.
func (s *methodSet) bindPath(op *operation) error {
	m := pathForm.FindStringSubmatch(op.path)
	if m == nil {
		return errors.New("its path is not under " + apiPrefix + " or has several parameters")
	}
	collection, parameter, suffix := m[1], m[2], m[3]
	parts := []string{strconv.Quote(collection)}
	if parameter != "" {
		argument := cmp.Or(s.config.PathArguments[parameter], argumentName(parameter))
		parts, op.parameters = append(parts, argument), append(op.parameters, argument+" string")
	}
	if suffix != "" {
		parts = append(parts, strconv.Quote(suffix))
	}
	op.endpoint = "apiPath(" + strings.Join(parts, ", ") + ")"
	return nil
}

// resultField returns the response field that the generated method returns, or nil if the method returns the whole
// response.
func (op *operation) resultField(paged bool) (*field, error) {
	if op.Result == "" && !paged {
		return nil, nil
	}
	if op.response != nil {
		for _, f := range op.response.flatFields() {
			if f.property == op.Result || op.Result == "" && strings.HasPrefix(f.goType, "[]") {
				return &f, nil
			}
		}
	}
	return nil, fmt.Errorf("its response lacks %s", cmp.Or(op.Result, "a list"))
}

// bindBody returns the Go source that builds the request body: the method's parameters, any statements that prepare the
// body, and the expression for the body itself.
func (op *operation) bindBody() (parameters []string, prologue, body string, err error) {
	if op.request == nil {
		return nil, "", "", nil
	}
	fields, goType := op.request.flatFields(), qualified(op.request.name)
	if op.Arguments == nil {
		for _, f := range fields {
			if f.goType == "[]byte" && f.omit == "" && !op.NullBytes {
				prologue += fmt.Sprintf("req.%[1]s = nonNil(req.%[1]s)\n", f.name)
			}
		}
		return []string{"req " + goType}, prologue, "req", nil
	}
	var values []string
	for _, property := range op.Arguments {
		i := slices.IndexFunc(fields, func(f field) bool { return f.property == property })
		if i < 0 {
			return nil, "", "", fmt.Errorf("its request body lacks %s", property)
		}
		parameters = append(parameters, argumentName(property)+" "+qualified(fields[i].goType))
		values = append(values, fields[i].name+": "+argumentName(property))
	}
	return parameters, "", goType + "{" + strings.Join(values, ", ") + "}", nil
}

// addCall generates the client method that sends a single request for op.
func (s *methodSet) addCall(op *operation, result *field, paged bool) error {
	parameters, prologue, body, err := op.bindBody()
	if err != nil {
		return err
	}
	notes := []string{"It calls " + op.verb + " " + op.path + "."}
	literal := "method: http.Method" + exportedName(strings.ToLower(op.verb)) + ",\nendpoint: " + op.endpoint + ",\n"
	if body != "" {
		literal += "body: " + body + ",\n"
	}
	if security := op.get("security"); security == nil || len(security.items) > 0 {
		literal += "authenticated: true,\n"
	} else {
		notes = append(notes, "It needs no token.")
	}
	if op.verb == "GET" || strings.HasPrefix(op.path, apiPrefix+"crypto/") || slices.Contains(s.config.Repeatable, op.id) {
		literal += "repeatable: true,\n"
	} else {
		notes = append(notes, "It is not retried if the outcome of an attempt is unknown.")
	}
	if op.get("x-generates-key") != nil {
		literal += "generatesKey: true,\n"
		notes = append(notes, "It may take minutes; see Config.KeygenTimeout.")
	}
	if op.get("x-long-running") != nil {
		literal += "longRunning: true,\n"
		notes = append(notes, "It has no timeout unless Config.Timeout is set.")
	}
	if op.get("responses", "204") != nil {
		literal += "acceptNoContent: true,\n"
		notes = append(notes, "It returns the zero value and no error for status 204.")
	}
	if paged {
		notes = append(notes, "All"+op.Name+" reads the list page by page.")
	}

	response := "struct{}"
	if op.response != nil {
		response = qualified(op.response.name)
	}
	call := "[" + response + "](ctx, c, operation{\n" + literal + "})"
	var results, statements string
	switch accepted := op.get("responses", "202"); {
	case accepted != nil:
		if _, ref := accepted.get("content", jsonType, "schema").resolve(); ref != "Approval" || result != nil {
			return errors.New("its 202 response is not a plain Approval object")
		}
		results, statements = "(Changed["+response+"], error)", "return callApprovable"+call
	case result != nil:
		results = "(" + qualified(result.goType) + ", error)"
		statements = "resp, err := call" + call + "\nreturn resp." + result.name + ", err"
	case op.response == nil:
		results, statements = "error", "_, err := call"+call+"\nreturn err"
	default:
		results, statements = "("+response+", error)", "return call"+call
	}
	doc := comment(op.summary(op.Name), sentence(op.str("description")), op.Note, strings.Join(notes, " "))
	s.write(doc, op.Name, slices.Concat(op.parameters, parameters), results, prologue+statements)
	return nil
}

// addIterator generates the client method that iterates over a paginated list.
func (s *methodSet) addIterator(op *operation, items *field) {
	name, list := "All"+op.Name, qualified(items.goType)
	doc := comment(op.summary(name), "It calls "+op.verb+" "+op.path+" for each page, as the caller iterates.")
	s.write(doc, name, append(op.parameters, "p *Page"), "iter.Seq2["+strings.TrimPrefix(list, "[]")+", error]", fmt.Sprintf(
		"return paginate(ctx, c, %s, p, func(r *%s) (%s, string, *wire.PagePosition) {\nreturn r.%s, r.Next, r.Page\n})",
		op.endpoint, qualified(op.response.name), list, items.name))
}

// summary returns the first sentence of the doc comment for the named method. It relies on the OpenAPI summary starting
// with a verb, such as "Lists".
func (op *operation) summary(name string) string {
	text := cmp.Or(op.str("summary"), "calls the API")
	return sentence(name + " " + strings.ToLower(text[:1]) + text[1:])
}

func (s *methodSet) write(doc, name string, parameters []string, results, statements string) {
	list := strings.Join(append([]string{"ctx context.Context"}, parameters...), ", ")
	fmt.Fprintf(&s.out, "\n%sfunc (c *Client) %s(%s) %s {\n%s\n}\n", doc, name, list, results, statements)
}

var typeName = regexp.MustCompile(`\b[A-Z]\w*`)

// qualified adds the "wire." prefix to the type names in goType, for use in package client.
func qualified(goType string) string { return typeName.ReplaceAllString(goType, "wire.$0") }

// check returns the errors collected so far, plus an error for each override that names an unknown operation.
func (s *methodSet) check() error {
	for _, id := range slices.Concat(s.config.Skip, s.config.Repeatable, slices.Sorted(maps.Keys(s.config.Methods))) {
		if !slices.Contains(s.ids, id) {
			s.errorf("%s: unknown operation %s", methodOverrides, id)
		}
	}
	return errors.Join(s.list...)
}

func (s *methodSet) source() string {
	return "package client\n\nimport (\n\"context\"\n\"iter\"\n\"net/http\"\n\n\"cryptoserve/api/wire\"\n)\n" + s.out.String()
}
