package rollcall_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/rollcalltest"
)

// The same calls go to a server directly and through an adapter, and must have the same outcome.

func httpCases(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/partial":
		w.(http.Flusher).Flush()
		fallthrough
	case "/hang":
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	case "/redirect":
		http.SetCookie(w, &http.Cookie{Name: "a", Value: "b"})
		http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
	case "/loop":
		http.Redirect(w, r, "/loop", http.StatusFound)
	case "/large":
		w.Write(make([]byte, 8<<20))
	default:
		size, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprintln(w, r.Proto, r.Method, r.Host, r.TLS.ServerName, r.ContentLength, size, r.Header)
	}
}

func TestTransportChangesOnlyTheAddress(t *testing.T) {
	for _, isHTTP2 := range []bool{false, true} {
		registry, server := rollcalltest.New(t), httptest.NewUnstartedServer(http.HandlerFunc(httpCases))
		security := identity("pay", x509.NewCertPool())
		server.TLS, server.EnableHTTP2 = security, isHTTP2
		server.StartTLS()
		defer server.Close()
		for _, name := range []string{"pay", "other"} {
			registry.Put(rollcall.Instance{Service: name, Port: portOf(server.Listener)})
		}
		base := &http.Transport{TLSClientConfig: security, ForceAttemptHTTP2: true}
		direct := base.Clone()
		direct.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", server.Listener.Addr().String())
		}
		want := httpOutcomes(direct)
		contains(t, want["redirect"], "Cookie:[a=b]")
		contains(t, want["wrong name"], "not other")
		for name, got := range httpOutcomes(registry.Client().Transport(base)) {
			equal(t, name+": "+got, name+": "+want[name])
		}
	}
}

func httpOutcomes(transport http.RoundTripper) map[string]string {
	web := http.Client{Transport: transport, Jar: must(cookiejar.New(nil))}
	large := make([]byte, 8<<20)
	outcomes := map[string]string{
		"credentials":   textOf(web.Get("https://ann:secret@pay/?a=%2F")),
		"upload":        textOf(web.Post("https://pay/", "", bytes.NewReader(large))),
		"stream":        textOf(web.Post("https://pay/", "", io.MultiReader(bytes.NewReader(large)))),
		"download":      fmt.Sprint(len(textOf(web.Get("https://pay/large")))),
		"redirect":      textOf(web.Post("https://pay/redirect", "", strings.NewReader("x"))),
		"redirect loop": textOf(web.Get("https://pay/loop")),
		"wrong name":    textOf(web.Get("https://other/")),
	}
	ctx, cancel := context.WithCancel(background)
	response := must(web.Do(must(http.NewRequestWithContext(ctx, "GET", "https://pay/partial", nil))))
	cancel()
	outcomes["cancellation"] = textOf(response, nil)
	web.Timeout = 50 * time.Millisecond
	_, err := web.Get("https://pay/hang")
	timeout, isNetError := errors.AsType[net.Error](err)
	outcomes["timeout"] = fmt.Sprint(isNetError && timeout.Timeout())
	return outcomes
}

func TestTransportLeavesAnInstanceThatDropsPackets(t *testing.T) {
	registry, lost := rollcalltest.New(t), refusingPort(t)
	registry.Serve("pay", echo)
	registry.Put(rollcall.Instance{Service: "pay", Port: lost, Weight: 65535})
	registry.Put(rollcall.Instance{Service: "alone", Port: lost})
	var dials atomic.Int32
	ended := within(t, time.Hour)
	dialer := net.Dialer{ControlContext: func(ctx context.Context, _, address string, _ syscall.RawConn) error {
		if strings.HasSuffix(address, fmt.Sprint(":", lost)) {
			dials.Add(1)
			select {
			case <-ctx.Done():
			case <-ended.Done():
			}
		}
		return nil
	}}
	web := http.Client{Transport: registry.Client().Transport(&http.Transport{DialContext: dialer.DialContext, MaxConnsPerHost: 1})}
	for web.Timeout = time.Minute; dials.Load() < 2; {
		equal(t, textOf(web.Post("http://pay/", "", io.MultiReader(strings.NewReader("ment")))), "payment")
	}
	_, err := web.Do(must(http.NewRequestWithContext(within(t, time.Second), "GET", "http://alone/", nil)))
	equal(t, errors.Is(err, context.DeadlineExceeded), true)
}

const applicationConfig = `{"methodConfig": [
	{"name": [{}], "timeout": "7200s"},
	{"name": [{"service": "slow"}], "timeout": "0.05s"},
	{"name": [{"service": "test", "method": "Small"}], "maxRequestMessageBytes": 4},
	{"name": [{"service": "retried"}], "retryPolicy": {"maxAttempts": 5, "retryableStatusCodes": ["UNAVAILABLE"],
		"initialBackoff": "0.001s", "maxBackoff": "0.001s", "backoffMultiplier": 1}}]}`

func grpcCases(_ any, stream grpc.ServerStream) error {
	ctx, request := stream.Context(), &wrapperspb.StringValue{}
	for stream.RecvMsg(request) == nil {
		if request.Value == "hang" {
			<-ctx.Done()
			return status.Error(codes.DeadlineExceeded, "")
		}
		if request.Value == "flaky" && fmt.Sprint(metadata.ValueFromIncomingContext(ctx, "grpc-previous-rpc-attempts")) != "[4]" {
			return status.Error(codes.Unavailable, "")
		}
		deadline, _ := ctx.Deadline()
		hours := max(0, time.Until(deadline)).Round(time.Hour).Hours()
		stream.SendMsg(wrapperspb.String(fmt.Sprint(metadata.ValueFromIncomingContext(ctx, ":authority"), len(request.Value), hours)))
	}
	return nil
}

func invoke(ctx context.Context, channel *grpc.ClientConn, method, request string) string {
	var response wrapperspb.StringValue
	err := channel.Invoke(ctx, method, wrapperspb.String(request), &response)
	return fmt.Sprint(status.Code(err), response.Value)
}

// grpcChannels returns a direct channel and two through the client, with the same options.
func grpcChannels(t *testing.T, client *rollcall.Client, service string) []*grpc.ClientConn {
	security, listener := credentials.NewTLS(identity(service, x509.NewCertPool())), listen(t)
	server := grpc.NewServer(grpc.Creds(security), grpc.UnknownServiceHandler(grpcCases))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	must(client.Register(background, rollcall.Instance{Service: service}, rollcall.WithListener(listener)))
	secure, config := grpc.WithTransportCredentials(security), grpc.WithDefaultServiceConfig(applicationConfig)
	channels := []*grpc.ClientConn{
		must(grpc.NewClient(listener.Addr().String(), secure, config, grpc.WithAuthority(service))),
		must(grpc.NewClient("rollcall:///"+service, client.DialOptions(secure, config)...)),
		must(grpc.NewClient("rollcall:///"+service, append(client.DialOptions(config), secure)...)),
	}
	for _, channel := range channels {
		t.Cleanup(func() { channel.Close() })
	}
	return channels
}

func TestGRPCChangesOnlyTheAddress(t *testing.T) {
	for _, channel := range grpcChannels(t, rollcalltest.New(t).Client(), "pay") {
		for range 20 {
			equal(t, invoke(background, channel, "/retried/Call", "flaky"), "OK[pay] 5 0")
		}
		equal(t, invoke(background, channel, "/test/Call", "flaky"), "Unavailable")
		equal(t, invoke(background, channel, "/test/Call", strings.Repeat("x", 3_000_000)), "OK[pay] 3000000 2")
		equal(t, invoke(background, channel, "/test/Small", "large"), "ResourceExhausted")
		equal(t, invoke(background, channel, "/slow/Call", "hang"), "DeadlineExceeded")
		equal(t, invoke(within(t, 50*time.Millisecond), channel, "/test/Call", "hang"), "DeadlineExceeded")

		ctx, cancel := context.WithCancel(background)
		stream := must(channel.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test/Stream"))
		var response wrapperspb.StringValue
		for range 3 {
			equal(t, errors.Join(stream.SendMsg(wrapperspb.String("x")), stream.RecvMsg(&response)), nil)
			equal(t, response.Value, "[pay] 1 2")
		}
		cancel()
		equal(t, status.Code(stream.RecvMsg(&response)), codes.Canceled)
	}
}

func TestGRPCMergesCallPolicyAndServiceConfig(t *testing.T) {
	channel := grpcChannels(t, realClient(t), "merged")[1]
	cli(t, "policy merged --call-timeout-ms 1h --max-attempts 2")
	eventually(t, func() bool { return invoke(background, channel, "/test/Call", "") == "OK[merged] 0 1" })
	equal(t, invoke(background, channel, "/retried/Call", "flaky"), "OK[merged] 5 1")
	equal(t, invoke(background, channel, "/slow/Call", "hang"), "DeadlineExceeded")
	cli(t, "policy merged --off")
	eventually(t, func() bool { return invoke(background, channel, "/test/Call", "") == "OK[merged] 0 2" })
}
