package testbed

import (
	"strings"

	"cryptoserve/engine/applications"
)

var PinnedCertificate = applications.ApplicationKey{Certificate: []byte(strings.Repeat("c", 32))}
