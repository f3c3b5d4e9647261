package userfile_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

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
		"UTF-16 LE": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder(),
		"UTF-16 BE": unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder(),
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
	encoded := base64.StdEncoding.EncodeToString(frame)
	const certificate = "-----BEGIN X-----\nAAAA\n-----END X-----\n"
	readPEM := func(b []byte) ([]byte, error) { return userfile.PEM(b), nil }
	readBase64 := func(b []byte) ([]byte, error) { return userfile.Base64(b, "ciphertext") }
	readToken := func(b []byte) ([]byte, error) {
		token, err := userfile.Token(b)
		return []byte(token), err
	}
	readJSON := func(b []byte) ([]byte, error) {
		var file struct{ Name string }
		err := userfile.JSON(b, &file)
		return []byte(file.Name), err
	}

	for _, c := range []struct {
		name, text, want string
		read             func([]byte) ([]byte, error)
	}{
		{"password", "grüner-Käse-😀\n", "grüner-Käse-😀", userfile.Password},
		{"PIN", "12 34\n", "12 34", userfile.PIN},
		{"token", "Bearer abc.def-_ \n", "abc.def-_", readToken},
		{"PEM", certificate, certificate, readPEM},
		{"base64", " " + encoded + "\n", string(frame), readBase64},
		{"base64 in JSON", `{"ciphertext": "` + encoded + "\"}\n", string(frame), readBase64},
		{"JSON", "{\n  \"name\": \"Zürich\"\n}\n", "Zürich", readJSON},
	} {
		forms := saved(t, c.text)
		forms["no-break spaces"] = []byte(strings.ReplaceAll(c.text, " ", "\u00a0"))

		for form, data := range forms {
			got, err := c.read(data)
			named := form == "no-break spaces" && err != nil && strings.Contains(err.Error(), "no-break space")
			if !named && (err != nil || string(got) != c.want) {
				t.Errorf("%s, %s: got %q, %v, want %q", c.name, form, got, err, c.want)
			}
		}
	}
}

func TestOtherEncodingsAreRejectedWithTheirPosition(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"Windows-1252":          {"a: 1\r\nname: Z\xfcrich\r\n", "line 2, byte 8"},
		"UTF-16 without a mark": {"a\x00b\x00", "line 1, byte 2"},
		"truncated UTF-16":      {"\xff\xfea\x00b", "line 1, byte 2"},
		"unpaired surrogate":    {"\xff\xfe\x00\xd8a\x00", "line 1, byte 1"},
		"UTF-32":                {"\xff\xfe\x00\x00a\x00\x00\x00", "line 1, byte 1"},
		"U+FFFD":                {"Z\ufffdrich", "line 1, byte 2"},
	} {
		_, err := userfile.Text([]byte(c.data))
		e, ok := errors.AsType[*userfile.Error](err)
		if !ok || !strings.HasPrefix(e.Error(), c.want) || e.Hint != "save the file as UTF-8" {
			t.Errorf("%s: got %v, want an error at %s with a UTF-8 hint", name, err, c.want)
		}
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
	if err := userfile.JSON([]byte("{\"Name\": \"a\u00a0b\", \"extra\": null}"), &s); err != nil || s.Name != "a\u00a0b" {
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
		lines := bufio.NewScanner(userfile.Reader(oneByte{bytes.NewReader(data)}))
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
