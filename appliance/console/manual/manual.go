// Package manual converts the manual's Markdown pages to HTML for the console.
package manual

import (
	"bytes"
	"html/template"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tables "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
)

// Path is the URL of the manual's index, and the prefix of its other URLs.
const Path = "/console/manual/"

// installedAt is where the package installs the whole manual, including the pages that a node does not serve.
const installedAt = "/usr/share/doc/cryptoserve/manual"

// URL returns the URL of a file or a section, such as operate/tls.md#secret-files.
func URL(target string) string {
	name, anchor, hasAnchor := strings.Cut(target, "#")
	name = strings.TrimSuffix(strings.TrimSuffix(name, "README.md"), ".md")
	if hasAnchor {
		name += "#" + anchor
	}
	return Path + name
}

// File returns the name of the file that a URL path in the manual refers to.
func File(urlPath string) string {
	name := urlPath[min(len(Path), len(urlPath)):]
	if name == "" || strings.HasSuffix(name, "/") {
		name += "README"
	}
	if path.Ext(name) == "" {
		name += ".md"
	}
	return name
}

// Title returns the heading on the first line of a page, without markup.
func Title(source []byte) string {
	line, _, _ := bytes.Cut(source, []byte("\n"))
	return strings.ReplaceAll(strings.TrimPrefix(string(line), "# "), "`", "")
}

// markup adapts goldmark's tables and code blocks to the console. Both scroll sideways, so the keyboard must be able to
// focus them. Text cannot match, because its angle brackets are escaped.
var markup = strings.NewReplacer(
	"<pre>", `<pre tabindex="0">`,
	"<table>", `<div class="scroll" tabindex="0" role="group" aria-label="Table"><table>`,
	"</table>", "</table></div>", "<th></th>", "<td></td>", "<th>", `<th scope="col">`,
)

// Render returns the HTML of a page without its title. It omits raw HTML.
func Render(files fs.FS, name string) (template.HTML, error) {
	source, err := fs.ReadFile(files, name)
	if err != nil {
		return "", err
	}
	_, source, _ = bytes.Cut(source, []byte("\n"))
	// By default, an aligned column has a style attribute, which the Content Security Policy forbids.
	table := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))
	markdown := goldmark.New(goldmark.WithExtensions(table))
	document := markdown.Parser().Parse(text.NewReader(source))
	p := &page{files: files, name: name, source: source, anchors: map[string]int{}}
	p.adapt(document)
	var out strings.Builder
	err = markdown.Renderer().Render(&out, source, document)
	return template.HTML(markup.Replace(out.String())), err // #nosec G203 -- goldmark escapes text and omits raw HTML
}

// page is a page that is being rendered.
type page struct {
	files   fs.FS
	name    string
	source  []byte
	anchors map[string]int // how often each has occurred
}

// adapt adds anchors and column labels to a node and its descendants, and rewrites their links.
func (p *page) adapt(node ast.Node) {
	for child := node.FirstChild(); child != nil; {
		next := child.NextSibling() // adapt may replace the child
		p.adapt(child)
		child = next
	}
	switch n := node.(type) {
	case *ast.Heading:
		n.SetAttributeString("id", []byte(p.anchor(p.text(n))))
	case *ast.Image:
		n.Destination = []byte(URL(path.Join(path.Dir(p.name), string(n.Destination))))
	case *ast.Link:
		p.adaptLink(n)
	case *tables.TableRow: // a narrow screen shows the column's name beside each cell
		column := n.Parent().FirstChild().FirstChild()
		for cell := n.FirstChild(); cell != nil && column != nil; cell = cell.NextSibling() {
			cell.SetAttributeString("data-label", []byte(p.text(column)))
			column = column.NextSibling()
		}
	}
}

// adaptLink points a relative link at the console. If the node does not serve the target, the link becomes text that
// names the installed file.
func (p *page) adaptLink(link *ast.Link) {
	target := string(link.Destination)
	if strings.HasPrefix(target, "#") || strings.Contains(target, ":") {
		return
	}
	target = path.Join(path.Dir(p.name), target)
	name, _, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(p.files, name); err == nil {
		link.Destination = []byte(URL(target))
		return
	}
	place := path.Join(installedAt, name) + " on a node's host"
	if !fs.ValidPath(name) {
		place = path.Join("appliance/docs", name) + " in the source code"
	}
	parent := link.Parent()
	for link.HasChildren() {
		parent.InsertBefore(parent, link, link.FirstChild())
	}
	parent.ReplaceChild(parent, link, ast.NewString([]byte(" ("+place+")")))
}

// text returns the text of a node without markup.
func (p *page) text(node ast.Node) (s string) {
	if t, ok := node.(*ast.Text); ok {
		return string(t.Value(p.source))
	}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		s += p.text(child)
	}
	return s
}

var notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)

// anchor returns the ID that GitHub gives to a heading.
func (p *page) anchor(heading string) string {
	id := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	earlier := p.anchors[id]
	p.anchors[id]++
	if earlier > 0 {
		id += "-" + strconv.Itoa(earlier)
	}
	return id
}
