package wire

// The values of WhoAmIResponse.Features.
const (
	FeatureKeyStores = "key-stores"
	FeatureKMIP      = "kmip"
	FeatureSecrets   = "secrets"
)
