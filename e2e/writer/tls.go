package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
)

// tlsFrom returns a client configuration for a directory with tls.crt, tls.key and ca.crt, such as a mounted Secret. It
// reloads the files on each handshake because certificates are rotated.
func tlsFrom(folder string) *tls.Config {
	pair := func() (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(filepath.Join(folder, "tls.crt"), filepath.Join(folder, "tls.key"))
		return &pair, err
	}
	return &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair() },
		InsecureSkipVerify:   true, // VerifyConnection verifies against the current CAs
		VerifyConnection: func(state tls.ConnectionState) error {
			text, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
			if err != nil {
				return err
			}
			roots := x509.NewCertPool()
			if !roots.AppendCertsFromPEM(text) {
				return fmt.Errorf("%s has no certificate", folder)
			}
			_, err = state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: state.ServerName})
			return err
		},
	}
}
