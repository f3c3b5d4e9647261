package yamlfile

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Marshal returns a value with yaml tags, or a *yaml.Node, as a document that Parse reads back. Long lines are not folded.
func Marshal(value any, options ...yaml.Option) ([]byte, error) {
	layout := yaml.Options(yaml.WithLineWidth(-1), yaml.WithQuotePreference(yaml.QuoteDouble), yaml.Options(options...))
	text, err := yaml.Dump(value, layout)
	if err != nil || !hardToSee.Match(text) {
		return text, err
	}

	var root yaml.Node
	if err := yaml.Load(text, &root); err != nil {
		return nil, err
	}
	quoteHardToSee(&root)
	text, err = yaml.Dump(&root, layout)
	return hardToSee.ReplaceAllFunc(text, escape), err
}

func quoteHardToSee(n *yaml.Node) {
	if hardToSee.MatchString(n.Value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteHardToSee(child)
	}
}

// Format returns the JSON form of a struct or map as a document in a fixed layout, so that equal values have equal
// text. An empty mapping has no text.
func Format(document any) string { return strings.TrimPrefix(format(document, 0), "{}\n") }

// FormatLine returns a value on one line, in YAML's flow style.
func FormatLine(value any) string { return strings.TrimSuffix(format(value, yaml.FlowStyle), "\n") }

// format returns the error's text for a value without a JSON form, which is a programming error.
func format(value any, style yaml.Style) string {
	text, err := json.Marshal(value, json.Deterministic(true), jsonv1.OmitEmptyWithLegacySemantics(true),
		jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err.Error()
	}
	roots, err := parse(text)
	if err != nil {
		return err.Error()
	}

	setStyle(roots[0], style)
	if text, err = Marshal(roots[0], yaml.WithCompactSeqIndent(false)); err != nil {
		return err.Error()
	}
	return string(text)
}

// escape returns the escape sequence of a character in double quotes.
func escape(character []byte) []byte {
	return []byte(strings.Trim(strconv.QuoteToASCII(string(character)), `"`))
}

var (
	// hardToSee matches characters that the library writes literally, but that mislead a reader or that Parse rejects.
	hardToSee = regexp.MustCompile(`[^\n\pL\pM\pN\pP\pS ]|\x{fffd}`)

	plainKey = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9#._-]*$`)
	pemText  = regexp.MustCompile(`^-----BEGIN [A-Z ]+-----\n([A-Za-z0-9+/=]+\n|-----[A-Z ]+-----\n)+$`)
	// plainText matches strings that are safe without quotes, unless they are keywords of YAML 1.1 or 1.2.
	plainText = regexp.MustCompile(`^[A-Za-z]([A-Za-z0-9 ._/-]*[A-Za-z0-9._/])?$`)
	keywords  = []string{"true", "false", "yes", "no", "on", "off", "y", "n", "null"}
)

// setStyle lays out a tree that was parsed from JSON. Outside flow style, mappings, lists of mappings and PEM text become
// blocks.
func setStyle(n *yaml.Node, style yaml.Style) {
	isInline := func(item *yaml.Node) bool { return item.Kind != yaml.MappingNode || len(item.Content) == 0 }
	switch {
	case n.Kind == yaml.SequenceNode && slices.ContainsFunc(n.Content, isInline):
		n.Style = yaml.FlowStyle
	case n.Kind != yaml.ScalarNode:
		n.Style = style
	case style != yaml.FlowStyle && pemText.MatchString(n.Value):
		n.Style = yaml.LiteralStyle
	case plainText.MatchString(n.Value) && !slices.Contains(keywords, strings.ToLower(n.Value)):
		n.Style = 0
	}

	for i, child := range n.Content {
		if isKey := n.Kind == yaml.MappingNode && i%2 == 0; !isKey {
			setStyle(child, n.Style)
		} else if plainKey.MatchString(child.Value) {
			child.Style = 0
		}
	}
}
