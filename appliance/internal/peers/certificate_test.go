package peers

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func TestCertificateOfAnOlderNode(t *testing.T) {
	unknown := errors.New(`the method "certificate-read" is not known`)
	err := new(certificateResponse).problem(methodReadCertificate.name, unknown)
	if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "older version") {
		t.Errorf("got %v, want a conflict that names the older version", err)
	}
}
