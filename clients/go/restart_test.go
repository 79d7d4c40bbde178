package rollcall_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/rollcalltest"
)

func registerRestarting(client *rollcall.Client, port int, timeout time.Duration) *rollcall.Registration {
	instance := rollcall.Instance{Service: "pay", ID: "pay", Port: port}
	return must(client.Register(background, instance, rollcall.WithRestartTimeout(timeout)))
}

func inBackground[T any](run func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- run() }()
	return result
}

func holds(t *testing.T, service *rollcall.Service, count int) {
	t.Helper()
	eventually(t, func() bool { return service.Held() == count })
}

func TestSuccessorGetsNoConnectionOfItsPredecessor(t *testing.T) {
	client := rollcalltest.New(t).Client()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.RemoteAddr, string(must(io.ReadAll(r.Body))))
	}))
	defer server.Close()
	web := http.Client{Transport: client.Transport(&http.Transport{IdleConnTimeout: time.Hour})}
	old := registerRestarting(client, portOf(server.Listener), time.Hour)
	connection := textOf(web.Get("http://pay/"))
	equal(t, old.Deregister(background), nil)
	response := inBackground(func() string {
		return textOf(web.Post("http://pay/", "", io.MultiReader(strings.NewReader(" stream"))))
	})
	holds(t, client.Watch(rollcall.Query{Service: "pay"}), 1)
	registerRestarting(client, portOf(server.Listener), 0)
	other, body, _ := strings.Cut(<-response, " ")
	equal(t, []any{other == connection, body}, []any{false, "stream"})
}

func TestRefusedRequestWaitsWithoutHoldingTheDrain(t *testing.T) {
	client := rollcalltest.New(t).Client()
	server, closed := httptest.NewServer(echo), refusingPort(t)
	defer server.Close()
	service := client.Watch(rollcall.Query{Service: "pay"})
	old := registerRestarting(client, closed, time.Hour)
	var isFirst atomic.Bool
	web := http.Client{Transport: client.Transport(&http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if isFirst.CompareAndSwap(false, true) {
				_ = old.SetStatus(ctx, rollcall.Draining)
				return net.Dial(network, address)
			}
			return net.Dial(network, server.Listener.Addr().String())
		},
	})}
	response := inBackground(func() string { return textOf(web.Post("http://pay/", "", strings.NewReader("!"))) })
	holds(t, service, 1)
	equal(t, old.Deregister(background), nil)
	registerRestarting(client, closed, 0)
	equal(t, <-response, "pay!")
}

func TestHeldRequestEndsWithItsContextAndPickDoesNotWait(t *testing.T) {
	client := rollcalltest.New(t).Client()
	service := client.Watch(rollcall.Query{Service: "pay"})
	old := registerRestarting(client, 1, time.Hour)
	equal(t, service.Ready(background), nil)
	equal(t, old.Deregister(background), nil)
	_, _, err := service.Pick(background)
	equal(t, errors.Is(err, rollcall.ErrNoInstance), true)
	err = service.Do(within(t, 10*time.Millisecond), func(context.Context, rollcall.Instance) error { panic("sent") })
	equal(t, errors.Is(err, rollcall.ErrNoInstance) && errors.Is(err, context.DeadlineExceeded), true)
	equal(t, service.Held(), 0)
}

func TestRestartTimeoutIsValidated(t *testing.T) {
	client := rollcalltest.New(t).Client()
	for _, timeout := range []time.Duration{-time.Second, 10, 2 * time.Hour} {
		_, err := client.Register(background, rollcall.Instance{Service: "pay", Port: 1}, rollcall.WithRestartTimeout(timeout))
		contains(t, err, "invalid restart timeout")
	}
}

func serveRestarting(t *testing.T, client *rollcall.Client, service string, timeout time.Duration) *backend {
	return serveGRPCWith(t, client, rollcall.Instance{Service: service}, rollcall.WithRestartTimeout(timeout))
}

func TestGRPCRestartFailsNoCall(t *testing.T) {
	client := realClient(t)
	old, service := serveRestarting(t, client, "restart", time.Hour), client.Watch(rollcall.Query{Service: "restart"})
	s := dial(t, client, "restart")
	underLoad(t, s.call, func() {
		for round := range 10 {
			s.reach(t, old)
			equal(t, old.Deregister(background), nil)
			if old.Stop(); round%2 == 0 {
				holds(t, service, 4)
			}
			old = serveRestarting(t, client, "restart", time.Hour)
		}
	})
}

func TestGRPCHoldsCallsUntilTheyAreCancelledOrTheClientCloses(t *testing.T) {
	client := rollcalltest.New(t).Client()
	old, service := serveRestarting(t, client, "pay", time.Hour), client.Watch(rollcall.Query{Service: "pay"})
	s := dial(t, client, "pay")
	s.reach(t, old)
	equal(t, old.Deregister(background), nil) // The idle connection does not delay the drain.
	ctx, cancel := context.WithCancel(background)
	cancelled := inBackground(func() error {
		_, err := s.Check(ctx, &healthpb.HealthCheckRequest{})
		return err
	})
	ofNewChannel := inBackground(dial(t, client, "pay").call)
	holds(t, service, 2)
	cancel()
	equal(t, status.Code(<-cancelled), codes.Canceled)
	holds(t, service, 1)
	next := serveRestarting(t, client, "pay", time.Hour)
	equal(t, <-ofNewChannel, nil)
	equal(t, []int32{old.calls.Load(), next.calls.Load()}, []int32{0, 1})

	equal(t, next.Deregister(background), nil)
	closed := inBackground(s.call)
	holds(t, service, 1)
	client.Close()
	contains(t, <-closed, "rollcall: closed")
}

func TestGRPCBridgesTheFirstRefusal(t *testing.T) {
	client := rollcalltest.New(t).Client()
	old, service := serveRestarting(t, client, "pay", time.Hour), client.Watch(rollcall.Query{Service: "pay"})
	s := dial(t, client, "pay")
	s.reach(t, old)
	old.Stop()
	// A call on the closed connection may fail first.
	held := inBackground(func() error {
		for {
			if err := s.call(); err == nil || strings.Contains(err.Error(), "refused") {
				return err
			}
		}
	})
	holds(t, service, 1)
	next := serveRestarting(t, client, "pay", time.Hour)
	equal(t, <-held, nil)

	next.Stop()
	eventually(t, func() bool { return strings.Contains(fmt.Sprint(s.call()), "refused") })
}

func TestGRPCHoldsCallsUntilAListedSuccessorListens(t *testing.T) {
	client := rollcalltest.New(t).Client()
	old, next := serveRestarting(t, client, "pay", time.Hour), listen(t)
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go server.Serve(next)
	defer server.Stop()
	var refusals atomic.Int32
	// Only the library can retry in time with this backoff.
	s := dial(t, client, "pay",
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: time.Hour, MaxDelay: time.Hour}, MinConnectTimeout: time.Minute,
		}),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			if address == next.Addr().String() && refusals.Add(1) <= 3 {
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}))
	s.reach(t, old)
	equal(t, old.Deregister(background), nil)
	held := inBackground(s.call)
	holds(t, client.Watch(rollcall.Query{Service: "pay"}), 1)
	must(client.Register(background, rollcall.Instance{Service: "pay", Host: "127.0.0.1", Port: portOf(next)}))
	equal(t, <-held, nil)
	equal(t, refusals.Load() > 3, true)
}

func TestGRPCFailsAfterTheRestartTimeout(t *testing.T) {
	client := rollcalltest.New(t).Client()
	old, s := serveRestarting(t, client, "pay", 200*time.Millisecond), dial(t, client, "pay")
	s.reach(t, old)
	began := time.Now()
	equal(t, old.Deregister(background), nil)
	err := s.call()
	contains(t, err, "no healthy instance of pay")
	equal(t, status.Code(err) == codes.Unavailable && time.Since(began) >= 200*time.Millisecond, true)
}

func TestWaitHealthyWaitsForChecksButNotForAnOperator(t *testing.T) {
	client := realClient(t)
	registration := must(client.Register(background, rollcall.Instance{Service: "ready", Port: 1},
		rollcall.WithCheck(rollcall.Check{Reported: &rollcall.ReportedCheck{TTL: time.Hour}})))
	equal(t, errors.Is(registration.WaitHealthy(within(t, 300*time.Millisecond)), context.DeadlineExceeded), true)
	healthy := inBackground(func() error { return registration.WaitHealthy(background) })
	equal(t, registration.Report(background, "reported", rollcall.Passing, ""), nil)
	equal(t, <-healthy, nil)
	equal(t, registration.SetStatus(background, rollcall.Draining), nil)
	contains(t, registration.WaitHealthy(background), "is not healthy: see `rollcall explain --service ready`")
}
