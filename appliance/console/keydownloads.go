package console

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/keycert"
	"cryptoserve/api/wire"
)

// publicKeySections offers the public key of one of a key's versions. It returns nothing for a secret key.
func publicKeySections(v *request, k *wire.Key, versionID string) []section {
	i := slices.IndexFunc(k.Versions, func(ver wire.KeyVersion) bool { return ver.KeyID == versionID })
	if i < 0 || k.Versions[i].PublicKey == nil {
		return nil
	}
	ver := &k.Versions[i]

	label := fmt.Sprint("Version ", ver.Version)
	name := fmt.Sprintf("%s-v%d", k.Name, ver.Version)
	download := &code{Label: label + ", raw key in Base64", Text: base64.StdEncoding.EncodeToString(ver.PublicKey), File: name + ".b64"}

	// Some algorithms have no PEM form, and after a restore the number can refer to another version.
	public, err := v.api.PublicKey(v.ctx, k.Name, ver.Version)
	if err == nil && public.PEM != "" && public.KeyID == versionID {
		download = &code{Label: label, Text: public.PEM, File: name + ".pem"}
	}
	return []section{{Title: "Public key", Code: download}}
}

func certificateFileURL(contextName, objectID string) string {
	return pageURL("contexts", contextName, "certificates", objectID)
}

// certificateFile downloads a stored certificate.
func certificateFile(v *request) (*page, error) {
	filter := keycert.Filter
	filter.ObjectID = v.pathValue("id")

	for o, err := range v.api.AllSigningObjects(v.ctx, v.pathValue("name"), filter, &client.Page{}) {
		if err != nil {
			return nil, err
		}

		body := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: o.Certificate})
		return &page{File: &file{Name: o.ObjectID + ".pem", Type: "application/x-pem-file", Body: body}}, nil
	}
	return nil, errNotFound
}
