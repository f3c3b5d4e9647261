package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestGeneratedFilesAreCurrent(t *testing.T) {
	testenv.Convention(t)
	const dir = "../../../api"
	files, err := generate(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("api/%s is stale (read error: %v): run 'make generate'", name, err)
		}
	}
}

const widgetDocument = `
paths:
  /api/v1/widgets:
    get:
      operationId: listWidgets
      summary: Lists the widgets
      parameters: [{ name: limit, in: query }, { name: after, in: query }]
      responses:
        "200": { content: { application/json: { schema: { $ref: "#/components/schemas/Widgets" } } } }
  /api/v1/widgets/{widget}/paint:
    post:
      operationId: paintWidget
      summary: Paints a widget
      requestBody: { content: { application/json: { schema: { $ref: "#/components/schemas/Widget" } } } }
      responses:
        "200": { content: { application/json: { schema: { type: object } } } }
components:
  schemas:
    Next: { type: string }
    Widgets:
      type: object
      required: [widgets]
      properties:
        widgets: { type: array, items: { $ref: "#/components/schemas/Widget" } }
        next: { $ref: "#/components/schemas/Next" }
    Widget:
      type: object
      required: [key_id, image]
      properties:
        key_id: { type: string, maxLength: 9, description: The key }
        image: { type: string, contentEncoding: base64 }
        size: { type: object, properties: { width: { type: integer, format: uint32 } } }
`

// generateWidgets runs the generator on widgetDocument, with some files replaced, and returns all of its output with
// single spaces between words.
func generateWidgets(t *testing.T, replaced map[string]string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		documentFiles[0]: widgetDocument, documentFiles[1]: "{}", typeOverrides: "{}", methodOverrides: "{}",
	} {
		if other, ok := replaced[name]; ok {
			text = other
		}
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, err := generate(dir)
	return strings.Join(strings.Fields(string(files[typesFile])+string(files[methodsFile])), " "), err
}

func TestNewOperationNeedsNoOverride(t *testing.T) {
	got, err := generateWidgets(t, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"type Widgets struct { Widgets []Widget `json:\"widgets\"` More }",
		"// The key. KeyID string `json:\"key_id\"` Image []byte `json:\"image\"` Size *WidgetSize `json:\"size,omitempty\"` }",
		"type WidgetSize struct { Width uint32 `json:\"width,omitempty\"` }",
		"// Widgets lists the widgets.",
		"Widgets(ctx context.Context) ([]wire.Widget, error)",
		"AllWidgets(ctx context.Context, p *Page) iter.Seq2[wire.Widget, error]",
		"PaintWidget(ctx context.Context, widget string, req wire.Widget) error { req.Image = nonNil(req.Image)",
		`method: http.MethodPost, endpoint: apiPath("widgets", widget, "paint"), body: req, authenticated: true, })`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the output lacks %s", want)
		}
	}
}

func TestMistakesAreReported(t *testing.T) {
	edited := func(old, replacement string) string { return strings.Replace(widgetDocument, old, replacement, 1) }
	for _, c := range []struct{ file, text, want string }{
		{documentFiles[0], edited("name: limit", "name: color"), "query parameter color"},
		{documentFiles[0], edited("/paint", "/{part}"), "several parameters"},
		{documentFiles[0], edited(`schemas/Widget" } }`+"\n        next", `schemas/Gone" } }`+"\n        next"), "Gone does not exist"},
		{documentFiles[0], edited("application/json: { schema: { type: object } }", "text/plain: {}"), "not a JSON object"},
		{documentFiles[0], edited("maxLength: 9, ", ""), "Widget.key_id is a string in a request"},
		{documentFiles[0], edited("integer, format: uint32", "array, items: { type: string }"), "WidgetSize.width is a string"},
		{documentFiles[0], edited("integer, format: uint32", "object, additionalProperties: { type: string }"), "cannot limit"},
		{documentFiles[1], "components: {schemas: {Widget: {properties: {a: {}}}}}", "both named Widget"},
		{typeOverrides, "names: {Gone: Other}", "no schema Gone"},
		{typeOverrides, "names: {Widget.size: Widget}", "lacks the property width"},
		{typeOverrides, "layouts: {Widget: [gone]}", "lists gone"},
		{typeOverrides, "fields: {Widget: {gone: int}}", "no property Widget.gone"},
		{methodOverrides, "skip: [gone]", "unknown operation gone"},
		{methodOverrides, "methods: {paintWidget: {arguments: [gone]}}", "request body lacks gone"},
		{methodOverrides, "methods: {paintWidget: {result: gone}}", "response lacks gone"},
		{methodOverrides, "misspelled: 1", "field misspelled not found"},
	} {
		_, err := generateWidgets(t, map[string]string{c.file: c.text})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
	}
}
