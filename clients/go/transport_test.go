package rollcall_test

import (
	"bufio"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/rollcalltest"
)

func TestTransportVerifiesEachServiceByName(t *testing.T) {
	registry, trusted := rollcalltest.New(t), x509.NewCertPool()
	own := identity("shop", trusted)
	for _, name := range []string{"pay", "ledger"} {
		server := httptest.NewUnstartedServer(echo)
		server.TLS, server.EnableHTTP2 = identity(name, trusted), true
		server.StartTLS()
		defer server.Close()
		registry.Put(rollcall.Instance{Service: name, Port: portOf(server.Listener)})
		registry.Put(rollcall.Instance{Service: "other", Port: portOf(server.Listener)})
	}
	own.ServerName = "pay"
	base := &http.Transport{TLSClientConfig: own, ForceAttemptHTTP2: true}
	web := http.Client{Transport: registry.Client().Transport(base)}
	equal(t, textOf(web.Get("https://pay/")), "pay")
	equal(t, textOf(web.Get("https://ledger:443/")), "ledger:443")
	equal(t, must(web.Head("https://pay/")).ProtoMajor, 2)
	contains(t, textOf(web.Get("https://other/")), "not other")
}

func TestOnlyOtherHostsUseTheProxy(t *testing.T) {
	registry := rollcalltest.New(t)
	registry.Serve("a", echo)
	registry.Serve("b", echo)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "proxy") }))
	defer proxy.Close()
	// net/http reads HTTP_PROXY only once, and ignores it for loopback.
	base := &http.Transport{Proxy: http.ProxyURL(must(url.Parse(proxy.URL)))}
	defer func(original http.RoundTripper) { http.DefaultTransport = original }(http.DefaultTransport)
	http.DefaultTransport = base
	client := registry.Client()
	a, b := client.Watch(rollcall.Query{Service: "a"}), client.Watch(rollcall.Query{Service: "b"})
	for _, transport := range []http.RoundTripper{
		client.Transport(nil), client.Transport(base), a.Transport(b.Transport(nil)), a.Transport(b.Transport(base)),
	} {
		web := http.Client{Transport: transport}
		equal(t, textOf(web.Get("http://a/")), "a")
		equal(t, textOf(web.Get("http://b:80/")), "b:80")
		equal(t, textOf(web.Get("http://other.invalid/")), "proxy")
	}
}

func TestQuerySelectsThePort(t *testing.T) {
	registry, server := rollcalltest.New(t), httptest.NewServer(echo)
	defer server.Close()
	ports := map[string]int{"admin": portOf(server.Listener)}
	registry.Put(rollcall.Instance{Service: "pay", Port: refusingPort(t), Ports: ports})
	web := http.Client{Transport: registry.Client().Transport(nil, rollcall.Query{Service: "pay", Port: "admin"})}
	equal(t, textOf(web.Get("http://pay/")), "pay")
	contains(t, textOf(web.Get("http://pay:8080/")), "omit it, or set Query.Port")
}

func TestStreamedBodySurvivesRefusedConnection(t *testing.T) {
	registry := rollcalltest.New(t)
	live := registry.Serve("pay", echo)
	registry.Put(rollcall.Instance{Service: "pay", Port: refusingPort(t), Weight: 10_000})
	web := http.Client{Transport: registry.Client().Transport(nil)}
	for range 5 {
		body, writer := io.Pipe()
		go func() { fmt.Fprint(writer, " x"); writer.Close() }()
		equal(t, textOf(web.Post("http://pay/", "", body)), "pay x")
	}
	registry.Remove(live)
	body, writer := io.Pipe()
	contains(t, textOf(web.Post("http://pay/", "", body)), "refused")
	_, err := fmt.Fprint(writer, "x")
	equal(t, err, io.ErrClosedPipe)
}

func TestSentRequestIsRetriedOnlyIfReplayableAndIdempotent(t *testing.T) {
	registry := rollcalltest.New(t)
	var received atomic.Int64
	for range 4 {
		registry.Serve("pay", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			received.Add(must(io.Copy(io.Discard, r.Body)))
			w.WriteHeader(http.StatusBadGateway)
		}))
	}
	attempts := func(method, header string, body io.Reader) int64 {
		request := must(http.NewRequest(method, "http://pay/", body))
		request.Header.Set(header, "1")
		equal(t, must(registry.Client().Transport(nil).RoundTrip(request)).StatusCode, http.StatusBadGateway)
		return received.Swap(0)
	}
	equal(t, attempts("PUT", "Other", strings.NewReader("x")), 3)
	equal(t, attempts("POST", "Idempotency-Key", strings.NewReader("x")), 3)
	equal(t, attempts("POST", "Other", strings.NewReader("x")), 1)
	equal(t, attempts("PUT", "Other", io.MultiReader(strings.NewReader("x"))), 1)
}

func TestTruncatedResponsesEjectTheInstance(t *testing.T) {
	registry := rollcalltest.New(t)
	registry.Serve("pay", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "9")
	}))
	registry.Serve("pay", echo)
	web, inARow := http.Client{Transport: registry.Client().Transport(nil)}, 0
	eventually(t, func() bool {
		if inARow++; textOf(web.Get("http://pay/")) != "pay" {
			inARow = 0
		}
		return inARow == 40
	})
}

func TestReverseProxyForwardsHalfClose(t *testing.T) {
	const upgrade = "Connection: Upgrade\r\nUpgrade: echo\r\n\r\n"
	registry := rollcalltest.New(t)
	registry.Serve("pay", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		socket, _, _ := http.NewResponseController(w).Hijack()
		defer socket.Close()
		fmt.Fprint(socket, "HTTP/1.1 101 Switching Protocols\r\n"+upgrade)
		socket.Write(must(io.ReadAll(socket)))
	}))
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse("http://pay")))
	proxy.Transport = registry.Client().Transport(nil)
	gateway := httptest.NewServer(proxy)
	defer gateway.Close()
	socket := must(net.Dial("tcp", gateway.Listener.Addr().String())).(*net.TCPConn)
	defer socket.Close()
	fmt.Fprint(socket, "GET / HTTP/1.1\r\nHost: gateway\r\n"+upgrade)
	reader := bufio.NewReader(socket)
	equal(t, must(http.ReadResponse(reader, nil)).StatusCode, 101)
	fmt.Fprint(socket, "rest")
	socket.CloseWrite()
	equal(t, string(must(io.ReadAll(reader))), "rest")
}

func TestIdleConnectionsFollowTheBase(t *testing.T) {
	registry, server := rollcalltest.New(t), httptest.NewUnstartedServer(echo)
	var states [http.StateClosed + 1]atomic.Int32
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) { states[state].Add(1) }
	server.Start()
	defer server.Close()
	registry.Put(rollcall.Instance{Service: "pay", Port: portOf(server.Listener)})
	web := http.Client{Transport: registry.Client().Transport(&http.Transport{IdleConnTimeout: time.Hour})}
	textOf(web.Get("http://pay/"))
	// A later connection with the default timeout closes first.
	textOf((&http.Client{Transport: registry.Client().Transport(nil)}).Get("http://pay/"))
	eventually(t, func() bool { return states[http.StateClosed].Load() > 0 })
	textOf(web.Get("http://pay/"))
	equal(t, states[http.StateNew].Load(), 2)
	web.CloseIdleConnections()
	eventually(t, func() bool { return states[http.StateClosed].Load() == 2 })
}

func TestDoRetriesOnlyFailedDials(t *testing.T) {
	registry := rollcalltest.New(t)
	registry.Serve("pay", echo)
	registry.Serve("pay", echo)
	registry.Put(rollcall.Instance{Service: "pay", Port: refusingPort(t), Weight: 10_000})
	pay, connections := registry.Client().Watch(rollcall.Query{Service: "pay"}), 0
	equal(t, pay.Do(background, func(_ context.Context, instance rollcall.Instance) error {
		socket, err := net.Dial("tcp", instance.Addr())
		if err != nil {
			return err
		}
		connections++
		socket.Close()
		return io.ErrUnexpectedEOF
	}), io.ErrUnexpectedEOF)
	equal(t, connections, 1)
}
