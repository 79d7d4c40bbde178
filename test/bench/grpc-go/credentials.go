// The credentials of all load programs. The environment has the content of the TLS files.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"sync"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// tlsConfig is nil without TLS. It has no session cache, like a grpc-go client by default.
var tlsConfig = sync.OnceValue(func() *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM([]byte(os.Getenv("BENCH_CA"))) {
		return nil
	}
	if cert := os.Getenv("BENCH_CERT"); cert != "" {
		pair := must(tls.X509KeyPair([]byte(cert), []byte(os.Getenv("BENCH_KEY"))))
		config.Certificates = []tls.Certificate{pair}
	}
	return config
})

func transport() credentials.TransportCredentials {
	if tlsConfig() == nil {
		return insecure.NewCredentials()
	}
	return credentials.NewTLS(tlsConfig())
}

func withToken(ctx context.Context) context.Context {
	if token := os.Getenv("BENCH_TOKEN"); token != "" {
		return metadata.AppendToOutgoingContext(ctx, "authorization", token)
	}
	return ctx
}
