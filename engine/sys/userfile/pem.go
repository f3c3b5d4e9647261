package userfile

import "bytes"

// PEM normalizes the whitespace that copying from a web page or YAML leaves in PEM lines. Other data, such as DER, is
// returned unchanged.
func PEM(data []byte) []byte {
	text, err := Text(data)
	if err != nil || !bytes.Contains(text, []byte("-----BEGIN")) {
		return data
	}
	lines := bytes.Split(text, []byte("\n"))
	for i, line := range lines {
		lines[i] = bytes.Join(bytes.FieldsFunc(line, isBlank), []byte(" "))
	}
	return bytes.Join(lines, []byte("\n"))
}
