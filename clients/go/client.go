// Package rollcall registers and discovers services in a Rollcall registry.
//
// [Client.Register] keeps an instance registered, and [Client.Watch] keeps a local list of a
// service's healthy instances. Both fail over between nodes and outlast an outage of the registry.
// [Client.Transport] and [Client.DialOptions] call services by name over HTTP and gRPC.
//
// All methods are safe for concurrent use. Use [google.golang.org/grpc/status.Code] to classify an
// error that the registry returned.
package rollcall

import (
	"context"
	"errors"
	"log/slog"
	"sync"
)

var (
	// ErrClosed is returned by a Client, Service or Registration that was shut down.
	ErrClosed = errors.New("rollcall: closed")
	// ErrFenced means that another process has registered the instance's ID.
	ErrFenced = errors.New("rollcall: another process has registered this instance id")
	// ErrNoInstance means that a service has no instance that may receive traffic.
	ErrNoInstance = errors.New("rollcall: no healthy instance")
	// ErrOutcomeUnknown means that a write got no definite response, and may have been applied.
	ErrOutcomeUnknown = errors.New("rollcall: outcome unknown")
	// ErrDrainIncomplete means that an instance is deregistered, but may still receive requests.
	ErrDrainIncomplete = errors.New("rollcall: watchers may still use the instance")
)

// A Client is a connection to a cluster. One is enough for a process.
type Client struct {
	namespace     string
	healthyOnly   bool
	noDefaultWait bool
	log           *slog.Logger
	nodes         *nodes
	cache         *cache
	watchCtx      context.Context
	stopWatch     context.CancelFunc
	watches       sync.WaitGroup // The goroutines that Close waits for.
	close         func() error

	mu            sync.Mutex
	closed        bool
	registrations map[*Registration]struct{}
	views         map[string]*view
}

// New returns a client. It fails only for an invalid configuration, and connects on first use.
func New(config Config) (*Client, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	nodes, err := newNodes(config)
	if err != nil {
		return nil, err
	}
	c := &Client{
		namespace:     config.Namespace,
		healthyOnly:   config.DisableProbation,
		noDefaultWait: config.noDefaultWait,
		log:           config.Logger,
		nodes:         nodes,
		registrations: map[*Registration]struct{}{},
		views:         map[string]*view{},
	}
	c.watchCtx, c.stopWatch = context.WithCancel(context.Background())
	c.close = sync.OnceValue(c.shutdown)
	if config.CacheFile != "" {
		c.cache = &cache{path: config.CacheFile, log: c.log, wake: make(chan struct{}, 1), pending: map[string]*view{}}
		c.watches.Go(func() { c.cache.run(c.watchCtx) })
	}
	return c, nil
}

// Close deregisters and drains the remaining instances, for at most 15 s, and ends all watches.
// It also logs its error, because a deferred call discards it.
func (c *Client) Close() error { return c.close() }

func (c *Client) shutdown() error {
	c.mu.Lock()
	c.closed = true
	results := make(chan error, len(c.registrations))
	for r := range c.registrations {
		go func() { results <- r.Deregister(context.Background()) }()
	}
	c.mu.Unlock()
	var err error
	for range cap(results) {
		err = errors.Join(err, <-results)
	}
	if err != nil {
		c.log.Warn("rollcall: graceful shutdown was incomplete", "error", err)
	}
	// Watches end last, because the requests that are served during a drain may need them.
	c.mu.Lock()
	c.stopWatch()
	c.mu.Unlock()
	c.watches.Wait()
	c.nodes.close()
	return err
}
