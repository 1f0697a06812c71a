package config

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
)

// Certificate is a certificate in use, with its origin.
type Certificate struct {
	*x509.Certificate
	Kind string // server, client or ca
	File string
}

// chainOf returns the certificates of a key pair, including intermediate ones.
func chainOf(kind, file string, pair tls.Certificate) (list []Certificate) {
	for _, der := range pair.Certificate {
		if cert, err := x509.ParseCertificate(der); err == nil { // peers reject the others
			list = append(list, Certificate{cert, kind, file})
		}
	}
	return list
}

// authoritiesIn returns the certificates of a PEM file. Like x509.CertPool, it skips all other blocks.
func authoritiesIn(file string, text []byte) (list []Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			list = append(list, Certificate{cert, "ca", file})
		}
	}
	return list
}

// firstToExpire returns, of each list, the certificate that expires first. It ignores a certificate if the list also
// has its renewal: a later certificate with the same subject and key.
func firstToExpire(lists ...[]Certificate) (first []Certificate) {
	for _, list := range lists {
		current := slices.DeleteFunc(slices.Clone(list), func(c Certificate) bool {
			return slices.ContainsFunc(list, func(other Certificate) bool {
				return other.NotAfter.After(c.NotAfter) && bytes.Equal(other.RawSubject, c.RawSubject) &&
					bytes.Equal(other.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
			})
		})
		if len(current) > 0 {
			first = append(first, slices.MinFunc(current, func(a, b Certificate) int {
				return a.NotAfter.Compare(b.NotAfter)
			}))
		}
	}
	return first
}
