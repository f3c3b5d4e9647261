package main

import (
	"strings"
	"testing"
)

func TestCiphertextTableLayouts(t *testing.T) {
	const value = "vault:v1:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	for text, want := range map[string]string{
		"1,V\n2,V\n1,V\n":                    "1 2",
		"id,ssn\r\n1,V\r\n\r\nid,ssn\r\n2,V": "1 2",
		"id\tssn\tnote\n1\tV\tNULL\n":        "1",
		"ann;V\nbob;\n":                      "ann bob",
		"ann,\\N\nbob,V\n":                   "ann bob",
		"1,V\nann,damaged\n":                 "1 ann",
		"1,V\n(1 row)\n":                     "line 2 has only one value",
		"1,V\n,V\n":                          "line 2 has no row ID",
		"1,{\"ciphertext\":\"V\"}\n":         "save the file as CSV",
		"ssn,id\nV,1\n":                      "line 2 starts with a ciphertext",
		"id,ssn\n":                           "the file has no rows",
	} {
		table, err := parseCiphertextTable(strings.NewReader(strings.ReplaceAll(text, "V", value)))
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: want %q, got %v", text, want, err)
			}
			continue
		}

		ids := strings.Fields(want)
		for _, id := range ids {
			if !table.Has(id) || table.Len() != len(ids) {
				t.Errorf("%q: want the rows %s, got %d rows", text, want, table.Len())
			}
		}
	}
}
