package rollcall

import (
	"context"
	"log/slog"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"rollcall.local/rollcall/internal/wire"
)

const (
	connectTimeout = 2 * time.Second
	// Long enough for the resolver to try its second name server.
	lookupTimeout = 10 * time.Second
)

// A conn is a connection to one node. It closes when its last user has released it.
type conn struct {
	*grpc.ClientConn
	address    string
	users      atomic.Int32
	hasWorked  atomic.Bool
	membership atomic.Uint64 // The last index that the node reported.
}

func (c *conn) release() {
	if c.users.Add(-1) == 0 {
		_ = c.Close()
	}
}

// nodes keeps one connection for new calls, and replaces it with one to the next node when a call
// fails. gRPC's own balancing would stay with a frozen or partitioned node, which remains connected.
type nodes struct {
	endpoints []string
	tls       TLS
	options   []grpc.DialOption
	log       *slog.Logger

	addresses atomic.Int32 // The most that one endpoint has resolved to.

	dialing  chan struct{} // A cancellable lock for the fields of this group.
	next     int
	endpoint string
	untried  []string // The remaining addresses of endpoint.
	last     *conn
	failures int // The endpoints tried since a connection worked or the members were tried.

	mu      sync.Mutex
	current *conn
	cluster *wire.StatusResponse // The source of the members; nil if unknown.
	closed  bool
}

func newNodes(config Config) (*nodes, error) {
	if _, err := config.TLS.load(); err != nil {
		return nil, err
	}
	options := []grpc.DialOption{
		grpc.WithNoProxy(),
		grpc.WithIdleTimeout(0), // See heartbeatConn.
		grpc.WithPerRPCCredentials(clientName(config.env("CLIENT_NAME"))),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.DefaultConfig,
			MinConnectTimeout: connectTimeout,
		}),
	}
	if config.Token != "" {
		token := &tokenSource{source: config.Token}
		if err := token.reload(); err != nil {
			return nil, err
		}
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	return &nodes{
		endpoints: config.Endpoints,
		tls:       config.TLS,
		options:   options,
		log:       config.Logger,
		dialing:   make(chan struct{}, 1),
	}, nil
}

// count is the number of attempts that reach every node.
func (n *nodes) count() int { return len(n.endpoints) * max(1, int(n.addresses.Load())) }

// acquire returns the current connection, which the caller must release.
func (n *nodes) acquire(ctx context.Context) (*conn, error) {
	select {
	case n.dialing <- struct{}{}:
		defer func() { <-n.dialing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := n.share(); c != nil {
		return c, nil
	}
	c, err := n.dialNext(ctx)
	n.last = c
	if err != nil {
		return nil, err
	}
	c.users.Add(1)
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		c.users.Add(1)
		n.current = c
	}
	return c, nil
}

func (n *nodes) share() *conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.current != nil {
		n.current.users.Add(1)
	}
	return n.current
}

func (n *nodes) dialNext(ctx context.Context) (*conn, error) {
	if n.last != nil && n.last.hasWorked.Load() {
		n.failures = 0
	}
	if len(n.untried) == 0 {
		if n.failures >= len(n.endpoints) {
			n.failures = 0
			if c := n.dialMember(ctx); c != nil {
				return c, nil
			}
		}
		n.failures++
		n.endpoint = n.endpoints[n.next]
		n.next = (n.next + 1) % len(n.endpoints)
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		host, port, _ := net.SplitHostPort(n.endpoint)
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			return nil, err
		}
		for _, ip := range ips {
			n.untried = append(n.untried, net.JoinHostPort(ip, port))
		}
		shuffle(n.untried)
		n.addresses.Store(max(n.addresses.Load(), int32(len(ips))))
	}
	address := n.untried[0]
	n.untried = n.untried[1:]
	return n.dial(address, n.endpoint)
}

func (n *nodes) dial(address, authority string, options ...grpc.DialOption) (*conn, error) {
	security, err := n.tls.load()
	if err != nil {
		return nil, err
	}
	options = append(options, grpc.WithAuthority(authority), grpc.WithTransportCredentials(security))
	channel, err := grpc.NewClient("passthrough:///"+url.PathEscape(address), append(options, n.options...)...)
	if err != nil {
		return nil, err
	}
	return &conn{ClientConn: channel, address: address}, nil
}

// failOver sends new calls to the next node, unless they have left c already. Open calls continue.
func (n *nodes) failOver(c *conn) {
	n.mu.Lock()
	isCurrent := c != nil && n.current == c
	if isCurrent {
		n.current = nil
	}
	n.mu.Unlock()
	if isCurrent {
		c.release()
	}
}

func (n *nodes) close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.leaveCurrent()
}

func (n *nodes) leaveCurrent() {
	n.mu.Lock()
	c := n.current
	n.mu.Unlock()
	n.failOver(c)
}
