package access

import (
	"crypto/x509"
	"fmt"

	"github.com/laurocaetano/foxtail/resp/textfile"
)

// Trust changes which certificates the node may present. If isInsecure is true, any certificate is accepted. Otherwise
// the CAs in caFile, unless that name is empty, replace those of --cacert. Trust has no effect without TLS.
func (n *Node) Trust(caFile string, isInsecure bool) error {
	switch {
	case n.secure == nil:
	case isInsecure:
		n.secure.InsecureSkipVerify = true
	case caFile != "":
		authorities, err := readAuthorities(caFile)
		if err != nil {
			return err
		}
		n.secure.RootCAs = authorities
	}
	return nil
}

func readAuthorities(path string) (*x509.CertPool, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}

	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("%s has no certificate", path)
	}
	return authorities, nil
}
