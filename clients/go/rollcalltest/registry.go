// Package rollcalltest is an in-memory registry for the tests of applications.
//
// Real clients connect to it on loopback. It supports registration, statuses, reported checks,
// queries and drains. Other checks always pass, instances never expire, input is not validated, and
// there is one namespace. The default restart timeout is 0, so that no test waits unexpectedly.
package rollcalltest

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/internal"
)

// A Registry lasts until the end of its test. A change returns once every watch has applied it.
type Registry struct {
	t       testing.TB
	address string
	own     *rollcall.Client

	mu       sync.Mutex
	changed  sync.Cond
	revision uint64
	records  map[string]*record
	watchers map[*watcher]bool
}

// New starts an empty registry.
func New(t testing.TB) *Registry {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &Registry{
		t: t, address: listener.Addr().String(), revision: 1,
		records: map[string]*record{}, watchers: map[*watcher]bool{},
	}
	r.changed.L = &r.mu
	server := grpc.NewServer(grpc.UnknownServiceHandler(r.handle))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	r.own = r.Client()
	return r
}

// Config is the configuration for an application that creates its own client.
func (r *Registry) Config() rollcall.Config {
	config := rollcall.Config{Endpoints: []string{r.address}, IgnoreEnvironment: true}
	internal.DisableDefaultWait(&config)
	return config
}

// Client returns a new client, which is closed at the end of the test.
func (r *Registry) Client() *rollcall.Client {
	r.t.Helper()
	client, err := rollcall.New(r.Config())
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = client.Close() })
	return client
}

// Put adds or replaces a healthy instance, and returns its ID. Host defaults to 127.0.0.1.
func (r *Registry) Put(instance rollcall.Instance) string {
	r.t.Helper()
	registration, err := r.own.Register(context.Background(), instance)
	if err != nil {
		r.t.Fatal(err)
	}
	return registration.ID()
}

// Serve starts an HTTP server as an instance of service, and returns its ID.
func (r *Registry) Serve(service string, handler http.Handler) string {
	r.t.Helper()
	server := httptest.NewServer(handler)
	r.t.Cleanup(server.Close)
	return r.Put(rollcall.Instance{Service: service, Port: server.Listener.Addr().(*net.TCPAddr).Port})
}

// Remove removes an instance, without waiting for its requests.
func (r *Registry) Remove(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.records, id)
	r.publish()
}

// Instances returns the healthy instances of a service, sorted by ID.
func (r *Registry) Instances(service string) []rollcall.Instance {
	r.t.Helper()
	instances, err := r.own.Watch(rollcall.Query{Service: service}).Instances(context.Background())
	if err != nil {
		r.t.Fatal(err)
	}
	return instances
}
