package userfile

import "bytes"

// PEM trims the whitespace that copying from a web page or YAML leaves around PEM lines. Other data, such as DER, is
// returned unchanged.
func PEM(data []byte) []byte {
	text, err := Text(data)
	if err != nil || !bytes.Contains(text, []byte("-----BEGIN ")) {
		return data
	}
	lines := bytes.Split(text, []byte("\n"))
	for i, line := range lines {
		lines[i] = bytes.TrimFunc(line, isBlank)
	}
	return bytes.Join(lines, []byte("\n"))
}
