package rollcall

import (
	"context"
	"net/url"
	"sync/atomic"
)

const (
	version            = "0.8.0-dev"
	maxClientNameBytes = 128
)

// firstService is the first service that this process registered, and its default client name.
var firstService atomic.Pointer[string]

// clientName declares the client to `rollcall callers`. It implements
// [google.golang.org/grpc/credentials.PerRPCCredentials].
type clientName string

func (c clientName) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	name := string(c)
	if first := firstService.Load(); name == "" && first != nil {
		name = *first
	}
	name = url.PathEscape(name[:min(len(name), maxClientNameBytes)])
	return map[string]string{"rollcall-client": name + "; go/" + version}, nil
}

func (clientName) RequireTransportSecurity() bool { return false }
