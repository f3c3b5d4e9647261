package userfile

import "bytes"

// PEM returns PEM without blanks around its lines, as copying from a page or from YAML leaves them. Anything else, such as DER,
// comes back as it is.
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
