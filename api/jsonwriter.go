package api

import "strconv"

// objectWriter appends the members of a JSON object, for answers that hold secrets: their bytes go straight to where they are
// sent from, and to no buffer of a library. Tests hold each answer equal to what its wire type encodes to.
type objectWriter []byte

// secret appends a byte string and overwrites it.
func (w *objectWriter) secret(name string, b []byte) {
	w.binary(name, b)
	clear(b)
}

func (w *objectWriter) binary(name string, b []byte) {
	w.name(name)
	*w = append(*w, '"')
	*w = appendBase64(*w, b)
	*w = append(*w, '"')
}

func (w *objectWriter) text(name, s string) {
	w.name(name)
	*w = appendQuoted(*w, s)
}

func (w *objectWriter) warnings(list []string) {
	w.name("warnings")
	*w = appendTexts(*w, list)
}

func (w *objectWriter) number(name string, n int) {
	w.name(name)
	*w = strconv.AppendInt(*w, int64(n), 10)
}

func (w *objectWriter) name(name string) {
	if last := (*w)[len(*w)-1]; last != '{' {
		*w = append(*w, ',')
	}
	*w = append(*w, '"')
	*w = append(*w, name...)
	*w = append(*w, `":`...)
}

// end returns the whole object.
func (w objectWriter) end() []byte { return append(w, '}') }

// appendTexts appends a list of strings.
func appendTexts(b []byte, list []string) []byte {
	b = append(b, '[')
	for i, s := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendQuoted(b, s)
	}
	return append(b, ']')
}
