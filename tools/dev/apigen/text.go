package main

import (
	"go/token"
	"slices"
	"strings"
)

const commentWidth = 116

// initialisms are the words that Go names spell in capitals.
var initialisms = strings.Fields("api ca csr fips id jwk jwks jws kcv kdf kmip mac ms oaep pci pem phi pii pin tls uri url us")

// exportedName converts a snake_case or camelCase name to an exported Go name: key_id becomes KeyID.
func exportedName(name string) string {
	var b strings.Builder
	for _, word := range strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '-' }) {
		if slices.Contains(initialisms, word) {
			word = strings.ToUpper(word)
		}
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// argumentName converts a snake_case name to a Go parameter name: key_id becomes keyID.
func argumentName(name string) string {
	first, rest, _ := strings.Cut(name, "_")
	name = first + exportedName(rest)
	if token.IsKeyword(name) || slices.Contains([]string{"c", "context", "ctx", "http", "req", "wire"}, name) {
		return name + "Name"
	}
	return name
}

// sentence appends a period to text, unless text is empty or already ends with one.
func sentence(text string) string {
	if text = strings.TrimSpace(text); text == "" || strings.HasSuffix(text, ".") {
		return text
	}
	return text + "."
}

// comment formats the paragraphs that are not empty as a Go comment.
func comment(paragraphs ...string) string {
	var lines []string
	for _, paragraph := range paragraphs {
		words := strings.Fields(strings.ReplaceAll(paragraph, "`", ""))
		if len(words) == 0 {
			continue
		}
		if lines != nil {
			lines = append(lines, "//\n")
		}
		line := "//"
		for _, word := range words {
			if len(line)+1+len(word) > commentWidth && line != "//" {
				lines, line = append(lines, line+"\n"), "//"
			}
			line += " " + word
		}
		lines = append(lines, line+"\n")
	}
	return strings.Join(lines, "")
}
