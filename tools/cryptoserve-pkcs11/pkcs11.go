package main

// Constants of PKCS#11 2.40, and of 3.0 for Ed25519. The Go binding that has them needs cgo.

const (
	ckoCertificate = 1
	ckoPublicKey   = 2
	ckoPrivateKey  = 3

	ckkRSA     = 0
	ckkEC      = 3
	ckkEdwards = 0x40

	ckcX509 = 0
)

const (
	ckaClass               = 0x0
	ckaToken               = 0x1
	ckaPrivate             = 0x2
	ckaLabel               = 0x3
	ckaValue               = 0x11
	ckaCertificateType     = 0x80
	ckaIssuer              = 0x81
	ckaSerialNumber        = 0x82
	ckaTrusted             = 0x86
	ckaCertificateCategory = 0x87
	ckaJavaSecurityDomain  = 0x88
	ckaURL                 = 0x89
	ckaSubjectKeyHash      = 0x8a
	ckaIssuerKeyHash       = 0x8b
	ckaNameHashAlgorithm   = 0x8c
	ckaCheckValue          = 0x90
	ckaKeyType             = 0x100
	ckaSubject             = 0x101
	ckaID                  = 0x102
	ckaSensitive           = 0x103
	ckaEncrypt             = 0x104
	ckaDecrypt             = 0x105
	ckaWrap                = 0x106
	ckaUnwrap              = 0x107
	ckaSign                = 0x108
	ckaSignRecover         = 0x109
	ckaVerify              = 0x10a
	ckaVerifyRecover       = 0x10b
	ckaDerive              = 0x10c
	ckaStartDate           = 0x110
	ckaEndDate             = 0x111
	ckaModulus             = 0x120
	ckaModulusBits         = 0x121
	ckaPublicExponent      = 0x122
	ckaPublicKeyInfo       = 0x129
	ckaExtractable         = 0x162
	ckaLocal               = 0x163
	ckaNeverExtractable    = 0x164
	ckaAlwaysSensitive     = 0x165
	ckaKeyGenMechanism     = 0x166
	ckaModifiable          = 0x170
	ckaCopyable            = 0x171
	ckaDestroyable         = 0x172
	ckaECParams            = 0x180
	ckaECPoint             = 0x181
	ckaAlwaysAuthenticate  = 0x202
	ckaWrapWithTrusted     = 0x210
	ckaWrapTemplate        = 0x40000211
	ckaUnwrapTemplate      = 0x40000212
	ckaDeriveTemplate      = 0x40000213
	ckaAllowedMechanisms   = 0x40000600
)

const (
	ckmRSAKeyPairGen     = 0x0
	ckmRSA               = 0x1
	ckmPSS               = 0xd
	ckmSHA256RSA         = 0x40
	ckmSHA384RSA         = 0x41
	ckmSHA512RSA         = 0x42
	ckmSHA256PSS         = 0x43
	ckmSHA384PSS         = 0x44
	ckmSHA512PSS         = 0x45
	ckmSHA1              = 0x220
	ckmSHA256            = 0x250
	ckmSHA384            = 0x260
	ckmSHA512            = 0x270
	ckmECKeyPairGen      = 0x1040
	ckmECDSA             = 0x1041
	ckmSHA256ECDSA       = 0x1044
	ckmSHA384ECDSA       = 0x1045
	ckmSHA512ECDSA       = 0x1046
	ckmEdwardsKeyPairGen = 0x1055
	ckmEdDSA             = 0x1057
)

const (
	ckrOK                    = 0x0
	ckrGeneralError          = 0x5
	ckrFunctionFailed        = 0x6
	ckrAttributeReadOnly     = 0x10
	ckrAttributeTypeInvalid  = 0x12
	ckrAttributeValueInvalid = 0x13
	ckrActionProhibited      = 0x1b
	ckrDataInvalid           = 0x20
	ckrDataLenRange          = 0x21
	ckrDeviceError           = 0x30
	ckrKeyHandleInvalid      = 0x60
	ckrKeySizeRange          = 0x62
	ckrObjectHandleInvalid   = 0x82
	ckrPINIncorrect          = 0xa0
	ckrTemplateIncomplete    = 0xd0
	ckrTemplateInconsistent  = 0xd1
	ckrUserNotLoggedIn       = 0x101
	ckrCurveNotSupported     = 0x140
	ckrFunctionRejected      = 0x200
)
