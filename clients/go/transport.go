package rollcall

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// Transport returns a RoundTripper that sends requests for http://SERVICE/ and https://SERVICE/ to
// an instance from [Service.Pick]. A drain of the instance waits until the response body is read or
// closed. Requests for other hosts go to base unchanged. Failed requests are not retried.
//
// If base is nil, instances are called without a proxy and must have the service's name in their
// certificate, and other hosts are called through [http.DefaultTransport].
func (s *Service) Transport(base http.RoundTripper) http.RoundTripper {
	if base != nil {
		return &transport{service: s, instances: base, others: base}
	}
	return &transport{service: s, others: http.DefaultTransport, instances: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSClientConfig:     &tls.Config{ServerName: s.name},
		TLSHandshakeTimeout: 10 * time.Second,
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: 100,
		// Below that of servers such as gunicorn, which could close a connection as it is reused.
		IdleConnTimeout: time.Second,
	}}
}

type transport struct {
	service           *Service
	instances, others http.RoundTripper
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if !strings.EqualFold(request.URL.Host, t.service.name) {
		return t.others.RoundTrip(request)
	}
	ctx := request.Context()
	instance, done, err := t.service.Pick(ctx)
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	routed := request.Clone(ctx)
	routed.URL.Host, routed.Host = instance.Addr(), cmp.Or(request.Host, request.URL.Host)
	response, err := t.instances.RoundTrip(routed)
	if err != nil {
		done()
		if ctx.Err() != context.Canceled {
			t.service.mu.Lock()
			defer t.service.mu.Unlock()
			t.service.dropIfLost(instance.ID)
		}
		return nil, err
	}
	response.Request = request
	if upgraded, ok := response.Body.(io.ReadWriteCloser); ok {
		response.Body = struct {
			io.ReadCloser
			io.Writer
		}{&trackedBody{upgraded, done}, upgraded}
	} else if response.Body == nil || response.Body == http.NoBody {
		done()
	} else {
		detach := context.AfterFunc(ctx, done)
		response.Body = &trackedBody{response.Body, func() { detach(); done() }}
	}
	return response, nil
}

type trackedBody struct {
	io.ReadCloser
	done func()
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.done()
	}
	return n, err
}

func (b *trackedBody) Close() error {
	defer b.done()
	return b.ReadCloser.Close()
}
