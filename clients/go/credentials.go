package rollcall

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// TLS holds paths or PEM text. Files are read for every new connection, so they can be rotated.
type TLS struct {
	// CA verifies the nodes, and enables TLS.
	CA string
	// Cert and Key are the client's certificate for mTLS.
	Cert, Key string
}

func (t TLS) load() (credentials.TransportCredentials, error) {
	if t == (TLS{}) {
		return insecure.NewCredentials(), nil
	}
	ca, err := readPEM("TLS.CA (ROLLCALL_TLS_CA)", t.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, errors.New("rollcall: TLS.CA (ROLLCALL_TLS_CA): must contain a PEM certificate")
	}
	if t.Cert != "" || t.Key != "" {
		cert, certErr := readPEM("TLS.Cert (ROLLCALL_TLS_CERT)", t.Cert)
		key, keyErr := readPEM("TLS.Key (ROLLCALL_TLS_KEY)", t.Key)
		if err := errors.Join(certErr, keyErr); err != nil {
			return nil, err
		}
		pair, err := tls.X509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("rollcall: TLS.Cert and TLS.Key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return credentials.NewTLS(config), nil
}

func readPEM(setting, source string) ([]byte, error) {
	if source == "" {
		return nil, fmt.Errorf("rollcall: %s: must be set with the other TLS settings", setting)
	}
	if strings.Contains(source, "-----BEGIN") {
		return []byte(source), nil
	}
	return readSecret(setting, source)
}

// readSecret keeps the path out of its error, because it may be a malformed secret instead.
func readSecret(setting, path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf(
			"rollcall: %s: must be a complete value or a readable file: %w", setting, errors.Unwrap(err))
	}
	return content, nil
}

// A token that was adopted from Consul is a UUID.
var tokenPattern = regexp.MustCompile(
	`(?i)^[^\w/]*(?:bearer\s+)?(rct_[\w-]{43}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\W*$`)

// tokenSource implements [credentials.PerRPCCredentials].
type tokenSource struct {
	source string
	last   atomic.Pointer[string]
}

func (t *tokenSource) reload() error {
	const setting = "Token (ROLLCALL_TOKEN, ROLLCALL_TOKEN_FILE)"
	match := tokenPattern.FindStringSubmatch(t.source)
	if match == nil {
		content, err := readSecret(setting, t.source)
		if err != nil {
			return err
		}
		if match = tokenPattern.FindStringSubmatch(string(content)); match == nil {
			return fmt.Errorf("rollcall: %s: %s must contain one token and nothing else", setting, t.source)
		}
	}
	t.last.Store(&match[1])
	return nil
}

// anonymousKey marks the context of a call that must not carry the token.
type anonymousKey struct{}

func (t *tokenSource) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if ctx.Value(anonymousKey{}) != nil {
		return nil, nil
	}
	_ = t.reload() // The file may be partly written; the last token then stays in use.
	return map[string]string{"authorization": "Bearer " + *t.last.Load()}, nil
}

func (*tokenSource) RequireTransportSecurity() bool { return false }
