package cipherform

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

const message = "\x00\x07{\"v\":4}\xfb\xff\xfe!"

func readAll(t *testing.T, src io.Reader) []byte {
	t.Helper()
	r, err := NewReader(src)
	if err != nil {
		t.Fatal(err)
	}
	_, could := src.(io.Seeker)
	if _, can := r.(io.Seeker); could && !can {
		t.Error("the result cannot be rewound for a retry")
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

var spellings = map[string]Form{
	message: Binary, "AAd7InYiOjR9+//+IQ==\n": Base64, "\ufeffAAd7I\r\nnYiOjR9-__-IQ": Base64,
	` "ENC:AAd7InYiOjR9+//+IQ=="`: Column, "\r\n" + `{"ciphertext":"ENC:AAd7InYiOjR9+//+IQ==","format":4}`: Column,
}

func TestDecode(t *testing.T) {
	for input, want := range spellings {
		if got, form := Decode([]byte(input)); string(got) != message || form != want {
			t.Errorf("%q: got %q in form %d", input, got, form)
		}
	}
	for _, input := range []string{"", "junk", "ENC:", "{}", `{"ciphertext":1}`, "AAd7InYiOjR9!"} {
		if got, form := Decode([]byte(input)); string(got) != input || form != Binary {
			t.Errorf("%q was changed to %q", input, got)
		}
	}
}

// FuzzDecode checks that NewReader agrees with Decode, and that Encode restores the form.
func FuzzDecode(f *testing.F) {
	for input := range spellings {
		f.Add([]byte(input))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		want, form := Decode(input)
		for _, src := range []io.Reader{
			bytes.NewReader(input), bytes.NewBuffer(input), iotest.OneByteReader(bytes.NewReader(input)),
		} {
			if got := readAll(t, src); !bytes.Equal(got, want) {
				t.Errorf("%T: got %q, want %q", src, got, want)
			}
		}
		if got, again := Decode(form.Encode(want)); !bytes.Equal(got, want) || again != form {
			t.Errorf("form %d became %d", form, again)
		}
	})
}

func TestTextBeyondTheBuffer(t *testing.T) {
	want := []byte(message + strings.Repeat("x", maxBufferedText/4*3))
	if !bytes.Equal(readAll(t, bytes.NewBuffer(append(Column.Encode(want), '\n'))), want) {
		t.Error("the ciphertext changed")
	}
	if !NeedsStream(want, nil) || NeedsStream([]byte(message+`,"seg":`), nil) {
		t.Error("only the size and the header select a streaming request")
	}
}

func TestReadErrorIsReturned(t *testing.T) {
	r, err := NewReader(iotest.ErrReader(io.ErrClosedPipe))
	if err != nil {
		t.Fatal("a pipe was read before the request started:", err)
	}
	if _, err := io.ReadAll(r); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, want io.ErrClosedPipe", err)
	}
}
