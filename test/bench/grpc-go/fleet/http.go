// Heartbeats and lists over HTTP, each on a new connection, as curl sends them.
package main

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"time"
)

// overHTTP still registers and watches over gRPC.
type overHTTP struct{ rollcall }

var httpClient = &http.Client{
	Timeout:   callTimeout,
	Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial, TLSClientConfig: tlsConfig()},
}

// dial limits a connection's lifetime, because net/http goes on connecting after a request's timeout.
func dial(_ context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Deadline: time.Now().Add(callTimeout)}
	connection, err := dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return connection, connection.SetDeadline(dialer.Deadline)
}

func send(method, path string) error {
	request := must(http.NewRequest(method, *httpURL+path, nil))
	if token := os.Getenv("BENCH_TOKEN"); token != "" {
		request.Header.Set("Authorization", token)
	}
	response, err := httpClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		_, err = io.Copy(io.Discard, response.Body)
		return err
	case http.StatusNotFound:
		return errExpired
	default:
		return errors.New(response.Status)
	}
}

func (overHTTP) heartbeats(_ context.Context, id string) (func() error, error) {
	return func() error { return send(http.MethodPut, "/v1/heartbeat/"+id) }, nil
}

func (overHTTP) call() bool {
	return send(http.MethodGet, "/v1/services/"+serviceName(rand.N(*processes))+"/instances") == nil
}
