package rollcall

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Host names may come from untrusted input, as in a gateway.
const maxRoutes = 1024

// Transport returns a RoundTripper for all services. It sends a request for http://SERVICE/ or
// https://SERVICE/ directly to an instance, which must have the service's name in its certificate.
// Requests for localhost, IP addresses and names with a dot go to base unchanged. Nil means
// [http.DefaultTransport] for those.
//
// Each service gets a copy of base, without its Proxy and ServerName, and with an IdleConnTimeout of
// 1 s unless base has one. A query restricts the instances of its service, or selects a named port.
//
// Requests follow the service's call policy, and avoid instances that fail. A request is retried on
// another instance if it was not sent. After a broken connection, 502, 503 or 504, it is retried
// only if it is idempotent and has no body or has GetBody. A drain of the instance waits until the
// response body is read or closed. While the last instance restarts, requests wait for its
// successor: see [WithRestartTimeout].
func (c *Client) Transport(base *http.Transport, queries ...Query) http.RoundTripper {
	t := &clientTransport{
		client: c, base: base, others: http.DefaultTransport,
		queries: map[string]Query{}, routes: map[string]*route{},
	}
	if base != nil {
		t.others = base
	}
	for _, query := range queries {
		t.queries[strings.ToLower(query.Service)] = query
	}
	return t
}

type clientTransport struct {
	client  *Client
	base    *http.Transport
	others  http.RoundTripper
	queries map[string]Query

	mu     sync.Mutex
	routes map[string]*route
}

func (t *clientTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	name := strings.ToLower(request.URL.Hostname())
	if name == "" || name == "localhost" || strings.ContainsAny(name, ".:") {
		return t.others.RoundTrip(request)
	}
	if !hasDefaultPort(request.URL) {
		closeBody(request)
		return nil, fmt.Errorf(
			"rollcall: the registry supplies the port of %s: omit it, or set Query.Port for a named port", name)
	}
	return t.routeOf(name).roundTrip(request)
}

func (t *clientTransport) routeOf(name string) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.routes[name]
	if r == nil {
		if len(t.routes) == maxRoutes {
			byUse := func(a, b *route) int { return a.used.Compare(b.used) }
			oldest := slices.MinFunc(slices.Collect(maps.Values(t.routes)), byUse)
			delete(t.routes, oldest.service.name)
			oldest.service.Close()
		}
		query := t.queries[name]
		query.Service = name
		r = &route{service: t.client.Watch(query), instances: directTransport(t.base, name)}
		t.routes[name] = r
	}
	r.used = time.Now()
	return r
}

func (t *clientTransport) CloseIdleConnections() {
	closeIdle(t.others)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.routes {
		closeIdle(r.instances)
	}
}

// Transport is like [Client.Transport] for this service alone. Requests for other hosts go to base.
//
// Prefer Client.Transport for TLS settings: a base that is not nil receives the instance's address
// in the URL, and so verifies that address instead of the service's name.
func (s *Service) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		return &serviceTransport{route{service: s, instances: directTransport(nil, s.name)}, http.DefaultTransport}
	}
	instances := base
	for inner, ok := instances.(*serviceTransport); ok; inner, ok = instances.(*serviceTransport) {
		instances = inner.others
	}
	if standard, ok := instances.(*http.Transport); ok && instances == http.DefaultTransport {
		// HTTP_PROXY is for other hosts.
		direct := cloneTransport(standard)
		direct.Proxy, instances = nil, direct
	}
	return &serviceTransport{route{service: s, instances: instances}, base}
}

type serviceTransport struct {
	route
	others http.RoundTripper
}

func (t *serviceTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.EqualFold(request.URL.Hostname(), t.service.name) && hasDefaultPort(request.URL) {
		return t.roundTrip(request)
	}
	return t.others.RoundTrip(request)
}

func (t *serviceTransport) CloseIdleConnections() {
	closeIdle(t.instances)
	closeIdle(t.others)
}

// directTransport has its own pool, because a connection is verified for one service.
func directTransport(base *http.Transport, service string) *http.Transport {
	t := cloneTransport(cmp.Or(base, &http.Transport{}))
	t.TLSClientConfig = cmp.Or(t.TLSClientConfig, &tls.Config{})
	t.Proxy, t.TLSClientConfig.ServerName = nil, service
	if t.DialContext == nil && t.Dial == nil {
		t.DialContext = (&net.Dialer{Timeout: 10 * time.Second}).DialContext
	}
	if t.DialContext != nil {
		t.DialContext = endSlowDials(t.DialContext)
	}
	t.TLSHandshakeTimeout = cmp.Or(t.TLSHandshakeTimeout, 10*time.Second)
	t.MaxIdleConnsPerHost = cmp.Or(t.MaxIdleConnsPerHost, 100)
	// Below that of servers such as gunicorn, which could close a connection as it is reused.
	t.IdleConnTimeout = cmp.Or(t.IdleConnTimeout, time.Second)
	return t
}

// cloneTransport sets up HTTP/2 again. A plain clone may offer it without speaking it, or share the
// original's connections.
func cloneTransport(base *http.Transport) *http.Transport {
	t := base.Clone()
	if t.TLSClientConfig != nil && slices.Contains(t.TLSClientConfig.NextProtos, "h2") {
		t.ForceAttemptHTTP2, t.TLSNextProto = true, nil
	}
	return t
}

func hasDefaultPort(u *url.URL) bool {
	port := u.Port()
	return port == "" || (u.Scheme == "http" && port == "80") || (u.Scheme == "https" && port == "443")
}

func closeIdle(t http.RoundTripper) { (&http.Client{Transport: t}).CloseIdleConnections() }
