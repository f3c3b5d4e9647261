package server_test

import (
	"encoding/json"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"cryptoserve/api"
	"cryptoserve/tools/dev/testenv"
)

// The tests in this file keep the OpenAPI documents usable with third-party tools. `make verify-openapi` runs those
// tools.

// jsonTree returns a YAML document as encoding/json would decode its JSON form.
func jsonTree(t *testing.T, text []byte) (tree any) {
	t.Helper()
	var parsed any
	if err := yaml.Unmarshal(text, &parsed); err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(parsed)
	if err == nil {
		err = json.Unmarshal(encoded, &tree)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// memberAt returns the value at a path of member names, or nil.
func memberAt(node any, path ...string) any {
	for _, name := range path {
		object, _ := node.(map[string]any)
		node = object[name]
	}
	return node
}

// eachMember calls visit with the path and value of every object member below node.
func eachMember(node any, path []string, visit func(path []string, value any)) {
	switch node := node.(type) {
	case map[string]any:
		for name, value := range node {
			below := append(slices.Clip(path), name)
			visit(below, value)
			eachMember(value, below, visit)
		}
	case []any:
		for _, item := range node {
			eachMember(item, path, visit)
		}
	}
}

func rejectAnchors(t *testing.T, file string, n *yaml.Node) {
	t.Helper()
	if n.Anchor != "" || n.Tag == "!!merge" {
		t.Errorf("%s:%d: generators fail on anchors, aliases and merge keys; use $ref or repeat the text", file, n.Line)
	}
	for _, child := range n.Content {
		rejectAnchors(t, file, child)
	}
}

func TestOpenAPIConventions(t *testing.T) {
	testenv.Convention(t)
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	for _, file := range []string{"../openapi.yaml", "../bootstrap/openapi.yaml"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var document yaml.Node
		if err := yaml.Load(text, &document); err != nil {
			t.Fatal(err)
		}
		rejectAnchors(t, file, &document)
		tree := jsonTree(t, text)
		eachMember(tree, nil, func(path []string, value any) {
			at := file + ": " + strings.Join(path, " ")
			switch {
			case value == nil:
				t.Errorf("%s has no value; quote a description that contains a comma", at)
			case memberAt(value, "type") == "array" && memberAt(value, "items") == nil:
				t.Errorf("%s is an array without items", at)
			case len(path) > 2 && path[len(path)-2] == "content" && memberAt(value, "schema") == nil:
				t.Errorf("%s has no schema", at)
			}
		})
		for _, at := range closedResponseEnums(tree) {
			t.Errorf("%s: %s is in a response; use x-extensible-enum, so that clients accept new values", file, at)
		}
	}
}

// closedResponseEnums returns the locations of the enum keywords that apply to response bodies.
func closedResponseEnums(tree any) (found []string) {
	seen := map[string]bool{}
	var visit func(path []string, value any)
	visit = func(path []string, value any) {
		switch ref, _ := value.(string); {
		case path[0] == "paths" && !slices.Contains(path, "responses"), slices.Contains(path, "headers"):
		case path[len(path)-1] == "enum":
			found = append(found, strings.Join(path, " "))
		case path[len(path)-1] == "$ref" && !seen[ref]:
			seen[ref] = true
			target := strings.Split(ref, "/")[1:]
			eachMember(memberAt(tree, target...), target, visit)
		}
	}
	eachMember(memberAt(tree, "paths"), []string{"paths"}, visit)
	return found
}

func TestDataOperationsHaveValidExamples(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	d, tree := loadDocument(t), jsonTree(t, api.Document)
	for _, op := range d.Operations() {
		if !strings.HasPrefix(op.Path, "/api/v1/crypto/") {
			continue
		}
		for _, body := range [][]string{{"requestBody"}, {"responses", "200"}} {
			media := slices.Concat([]string{"paths", op.Path, "post"}, body, []string{"content", "application/json"})
			schema, err := d.Schema(strings.TrimPrefix(
				memberAt(memberAt(tree, media...), "schema", "$ref").(string), "#/components/schemas/"))
			if err == nil {
				err = schema.Validate(memberAt(memberAt(tree, media...), "example"))
			}
			if err != nil {
				t.Errorf("%s: the example in %s is missing or invalid: %v", op.ID, body[0], err)
			}
		}
	}
}

func TestOpenAPIJSONEqualsYAML(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	closed := newClosedFixture(t, "sealed")
	for name, c := range map[string]struct{ yaml, json []byte }{
		"main":      {api.Document, newFixture(t).do(t, http.MethodGet, "/openapi.json", "").body},
		"bootstrap": {bootstrapDocument(t, closed), closed.do(http.MethodGet, "/openapi.json", "", "").Body.Bytes()},
	} {
		var served any
		if err := json.Unmarshal(c.json, &served); err != nil || !reflect.DeepEqual(served, jsonTree(t, c.yaml)) {
			t.Errorf("the %s document differs between JSON and YAML (error: %v)", name, err)
		}
	}
}
