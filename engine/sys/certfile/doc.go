// Package certfile reads certificates, signing requests and private keys in the formats that CAs and appliances export,
// and validates certificate chains as a TLS peer would. It also generates client keys with their signing requests.
//
// The format is detected from the content, never from a file name or a PEM label: Active Directory Certificate
// Services, for example, labels PKCS#7 as CERTIFICATE. The supported formats are X.509, PKCS#7, PKCS#10, PKCS#12 and
// private keys (PKCS#8, SEC 1 and PKCS#1), each as DER, PEM or bare base64. A private key may be encrypted with PBES2
// or as in RFC 1423. OpenSSH private keys and public keys in the formats of OpenSSL and SSH are also read.
//
// Detect recognizes these and other containers, which formats.go declares with their converting commands. Errors never
// quote file contents other than certificate names.
package certfile
