package userfile_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"cryptoserve/engine/sys/userfile"
)

// saved returns a text in each form that systems save it in.
func saved(t *testing.T, text string) map[string][]byte {
	t.Helper()
	forms := map[string][]byte{
		"as it is":               []byte(text),
		"with a byte-order mark": []byte("\ufeff" + text),
		"CR LF":                  []byte(strings.ReplaceAll(text, "\n", "\r\n")),
		"CR":                     []byte(strings.ReplaceAll(text, "\n", "\r")),
	}
	for name, e := range map[string]interface{ Bytes([]byte) ([]byte, error) }{
		"UTF-16 LE":                unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder(),
		"UTF-16 BE":                unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder(),
		"UTF-16 LE without a mark": unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder(),
		"UTF-16 BE without a mark": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder(),
		"UTF-32 LE":                utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewEncoder(),
		"UTF-32 BE":                utf32.UTF32(utf32.BigEndian, utf32.UseBOM).NewEncoder(),
	} {
		data, err := e.Bytes([]byte(strings.ReplaceAll(text, "\n", "\r\n")))
		if err != nil {
			t.Fatal(err)
		}
		forms[name] = data
	}
	return forms
}

func TestFormsOfAFileReadAsTheCleanOne(t *testing.T) {
	frame := []byte("\x00\x10{\"v\":4}\xff\xfe\xfd")
	type settings struct {
		Name string `json:"name"`
		Rate int    `json:"rate"`
	}
	for _, c := range []struct {
		name, text string
		read       func([]byte) (any, error)
		want       any
	}{
		{"password", "grüner Käse 😀\n", func(b []byte) (any, error) { p, err := userfile.Password(b); return string(p), err }, "grüner Käse 😀"},
		{"PIN", "1234\n", func(b []byte) (any, error) { p, err := userfile.PIN(b); return string(p), err }, "1234"},
		{"token", "abc.def-_\n", func(b []byte) (any, error) { return userfile.Token(b) }, "abc.def-_"},
		{"configuration", "a: ü\nb: 1\n", func(b []byte) (any, error) { c, err := userfile.Config(b); return string(c), err }, "a: ü\nb: 1\n"},
		{"PEM", "-----BEGIN X-----\nAAAA\n-----END X-----\n", func(b []byte) (any, error) { return string(userfile.PEM(b)), nil }, "-----BEGIN X-----\nAAAA\n-----END X-----\n"},
		{"base64", base64.StdEncoding.EncodeToString(frame) + "\n", func(b []byte) (any, error) { f, err := userfile.Base64(b); return string(f), err }, string(frame)},
		{"JSON", "{\"name\": \"Zürich\",\n\"rate\": 5}\n", func(b []byte) (any, error) { var s settings; return s, userfile.JSON(b, &s) }, settings{}},
	} {
		for form, data := range saved(t, c.text) {
			got, err := c.read(data)
			if err != nil || c.name != "JSON" && got != c.want {
				t.Errorf("%s, %s: got %q, %v, want %q", c.name, form, got, err, c.want)
			}
		}
	}
	for form, data := range saved(t, "{\"name\": \"Zürich\",\n\"rate\": 5}\n") {
		var got settings
		if err := userfile.JSON(data, &got); err != nil || got != (settings{"Zürich", 5}) {
			t.Errorf("JSON, %s: got %+v, %v", form, got, err)
		}
	}
}

func TestLegacyCodePageIsRefusedWithItsPlace(t *testing.T) {
	data, err := charmap.Windows1252.NewEncoder().Bytes([]byte("a: 1\r\nname: Zürich\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = userfile.Text(data)
	var e *userfile.Error
	if !errors.As(err, &e) || e.Line != 2 || e.Byte != 8 || !strings.Contains(e.Hint, "UTF-8") {
		t.Errorf("got %v, want an error at line 2, byte 8 with a UTF-8 hint", err)
	}
}

func TestDoubtfulPINIsRefused(t *testing.T) {
	for _, pin := range []string{
		"", "\n", "1234 ", " 1234", "1234\u00a0", "\u00a01234", "12\u200b34", "12\u202e34", "1234\n5678", "\"1234\"", "'1234'", "12\t34", "12\x0034",
		"12\ufffd34", "K\xe4se", "1234\t\r\n",
	} {
		if got, err := userfile.PIN([]byte(pin)); err == nil {
			t.Errorf("%q is taken as %q", pin, got)
		} else if strings.Contains(err.Error(), "1234") {
			t.Errorf("%q: the error quotes it: %v", pin, err)
		}
	}
	for _, pin := range []string{"1234", "12 34", "Käse", "1234\n\n", `"`} {
		if got, err := userfile.PIN([]byte(pin)); err != nil || string(got) != strings.TrimRight(pin, "\n") {
			t.Errorf("%q: got %q, %v, want the PIN without trailing newlines", pin, got, err)
		}
	}
}

func TestTokenIsOneWord(t *testing.T) {
	for _, text := range []string{"t0k.en", " t0k.en\u00a0\n", "\"t0k.en\"", "Bearer t0k.en\r\n", "bearer  t0k.en"} {
		if got, err := userfile.Token([]byte(text)); err != nil || got != "t0k.en" {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, "t0k.en")
		}
	}
	for _, text := range []string{"", " \n", "one two", "one\ntwo", "t0k\u200ben"} {
		if got, err := userfile.Token([]byte(text)); err == nil {
			t.Errorf("%q is taken as %q", text, got)
		}
	}
}

func TestConfigTakesNoBreakSpacesOnlyWhereYAMLWantsSpaces(t *testing.T) {
	for text, want := range map[string]string{
		"version:\u00a01\n":                       "version: 1\n",
		"\u00a0\u00a0a: 1\u00a0\n":                "  a: 1 \n",
		"a: [x,\u00a0y\u00a0]\n":                  "a: [x, y ]\n",
		"a:\u00a0\"b:\u00a0c\"\n":                 "a: \"b:\u00a0c\"\n",
		"a: 'it''s\u00a0'\u00a0# Team\u00a0A\n":   "a: 'it''s\u00a0' # Team\u00a0A\n",
		"groups:\n-\u00a0Team\u00a0A\u00a0# x\n":  "groups:\n- Team\u00a0A # x\n",
		"a: \"x\\\"\u00a0\"\n# it's\nb:\u00a0c\n": "a: \"x\\\"\u00a0\"\n# it's\nb: c\n",
	} {
		if got, err := userfile.Config([]byte(text)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestJSONRefusesWhatWouldBeLost(t *testing.T) {
	type rate struct {
		PerSecond uint32 `json:"per_second"`
	}
	type settings struct {
		Name  string  `json:"name"`
		Rate  rate    `json:"rate"`
		Extra *string `json:"extra"`
		Data  []byte  `json:"data"`
	}
	for text, want := range map[string]string{
		"{\n \"rate\": {\"per_secnd\": 1}}":     `line 2, byte 11: unknown field "per_secnd"`,
		"{\"name\": \"x\",\n\n\"rate\": null}":  `line 3, byte 9: "rate": must not be null`,
		"{\"name\":\n 5}":                       `line 2, byte 2: "name" must be a string`,
		"{\"rate\": {\"per_second\": -1}}":      `"rate.per_second" must be a non-negative integer`,
		"{\"rate\": {\"per_second\": \"10\"}}":  `"rate.per_second" must be a non-negative integer`,
		"{\"data\": \"%%\"}":                    `"data" must be a standard base64`,
		"{\"name\": \"x\",\n\"name\": \"y\"}":   `line 2, byte 1: duplicate field "name"`,
		"{\"name\": \"x\",\n}":                  `line 1, byte 13: unexpected comma`,
		"{\"name\": \"x\"":                      `unexpected end`,
		"{\n\u201cname\u201d: \"x\"}":           `line 2, byte 1: JSON requires the plain quotation mark " here`,
		"{} {}":                                 `line 1, byte 4`,
		"nonsense":                              `line 1, byte 2: invalid JSON`,
		"null":                                  `value must not be null`,
		"[]":                                    `value must be an object`,
		"  \n":                                  `is empty`,
		"{\"name\": \"secret\" # comment\n}":    `comments`,
		"{\"name\": \"x\", \"id\": \"secret\"}": `unknown field "id"`,
	} {
		var s settings
		err := userfile.JSON([]byte(text), &s)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	var s settings
	if err := userfile.JSON([]byte("{\u00a0\"Name\": \"a\u00a0b\",\ufeff\"extra\": null}"), &s); err != nil || s.Name != "a\u00a0b" {
		t.Errorf("got %+v, %v, want the no-break space in Name preserved", s, err)
	}
}

func TestBase64OfEachForm(t *testing.T) {
	data := []byte("\xff\xfe\xfd\x00 any bytes\xfb\xff")
	standard := base64.StdEncoding.EncodeToString(data)
	for _, text := range []string{
		standard, base64.RawStdEncoding.EncodeToString(data), base64.URLEncoding.EncodeToString(data), base64.RawURLEncoding.EncodeToString(data),
		" " + standard[:7] + "\r\n\t" + standard[7:] + "\u00a0\n", `"` + standard + `"`,
		`{"key_id": "x", "ciphertext": "` + standard + `", "warnings": []}`,
	} {
		if got, err := userfile.Base64([]byte(text), "ciphertext"); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: got %q, %v, want %q", text, got, err, data)
		}
	}
	for text, want := range map[string]string{
		"":                     "empty",
		"QUJD\nQU*D":           "line 2, byte 3: the input is not base64",
		"QUJDQ":                "truncated",
		"\xff\xff":             "not base64",
		`{"plaintext":"QUJD"}`: "no field ciphertext",
		`{"ciphertext":"QU`:    "not valid JSON",
	} {
		if got, err := userfile.Base64([]byte(text), "ciphertext"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want %s", text, got, err, want)
		}
	}
}

// oneByte gives one byte at a time.
type oneByte struct{ r io.Reader }

func (o oneByte) Read(p []byte) (int, error) { return o.r.Read(p[:min(1, len(p))]) }

func TestLinesOfEachSystem(t *testing.T) {
	for form, data := range saved(t, "one\n\ntwö\nthree") {
		r, err := userfile.Reader(oneByte{bytes.NewReader(data)})
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(r)
		lines.Split(userfile.SplitLines)
		var got []string
		for lines.Scan() {
			got = append(got, lines.Text())
		}
		if strings.Join(got, "|") != "one||twö|three" || lines.Err() != nil {
			t.Errorf("%s: got %q, %v, want %q", form, got, lines.Err(), []string{"one", "", "twö", "three"})
		}
	}
}
